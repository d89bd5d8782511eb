export function bundleTests(
  entryPoints: Readonly<Record<string, string>>,
  directory: string,
  options?: {
    readonly edit?: (path: string, contents: string) => string;
    readonly withCompanions?: boolean;
  },
): Promise<string[]>;
