/** Fetches a file of the export. Throws an error that names it if the server does not send it. */
export async function fetchFile(address: string | URL | Request): Promise<Response> {
  const response = await fetch(address);
  if (response.ok) return response;
  throw new Error(
    `${response.url} cannot be loaded (HTTP status ${response.status}). Put all files of the export on the web server, or export again.`,
  );
}
