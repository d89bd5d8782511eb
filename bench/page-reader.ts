/** Reads web pages for a benchmark where they can be reached: on another host. */
async function answer({ url }: { readonly url: string }): Promise<void> {
  process.send!(await (await fetch(url)).text());
}

process.on('message', (request: { readonly url: string }) => void answer(request));
