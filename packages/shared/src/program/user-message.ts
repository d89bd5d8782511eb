/**
 * Messages that name options. The options stay data until a message is printed, so that the command
 * line says `--backend wasm`, and `fit` says `lockstep: { backend: 'wasm' }`.
 */

/** Text, the name of an option, or options with their values. Names are in camel case. */
export type MessagePart =
  | string
  | { readonly option: string }
  | {
      readonly options: OptionValues;
      /** How the command line has them, if a shell needs quotes. */
      readonly flags?: string;
    };
export type OptionValues = Readonly<Record<string, string | number>>;

/** How a program's users write options. */
export interface OptionSyntax {
  name(option: string): string;
  values(options: OptionValues): string;
}

/** The flag of an option: `--batch-size` for `batchSize`. */
export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

const commandLineSyntax: OptionSyntax = {
  name: flagOf,
  values: (options) =>
    Object.entries(options)
      .map(([name, value]) => `${flagOf(name)} ${value}`)
      .join(' '),
};

export class UserMessage {
  readonly parts: readonly MessagePart[];

  constructor(parts: readonly MessagePart[]) {
    this.parts = parts;
  }

  /** Writes the message out, by default with the flags of the command line. */
  print(syntax = commandLineSyntax): string {
    const printed = this.parts.map((part) => {
      if (typeof part === 'string') return part;
      if ('option' in part) return syntax.name(part.option);
      return (syntax === commandLineSyntax && part.flags) || syntax.values(part.options);
    });
    return printed.join('');
  }
}

/** Names an option in a message, or options with their values. */
export function option(named: string | OptionValues): UserMessage {
  return new UserMessage([typeof named === 'string' ? { option: named } : { options: named }]);
}

/** Makes a message from a template: msg`Use ${option({ backend: 'wasm' })}.` */
export function msg(
  texts: TemplateStringsArray,
  ...values: readonly (UserMessage | string | number)[]
): UserMessage {
  return new UserMessage(
    texts
      .flatMap((text, index) => {
        const value = values[index] ?? '';
        return [text, ...(value instanceof UserMessage ? value.parts : [String(value)])];
      })
      .filter((part) => part !== ''),
  );
}

export const printed = (message: UserMessage | string, syntax?: OptionSyntax): string =>
  typeof message === 'string' ? message : message.print(syntax);
