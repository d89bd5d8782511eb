export const byId = (id: string): HTMLElement => document.getElementById(id)!;

/** Sets the line that tells what the page is doing. */
export const say = (text: string): void => void (byId('state').textContent = text);

export const sayError = (error: unknown): void =>
  say(error instanceof Error ? error.message : String(error));
