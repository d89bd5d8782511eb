export function cudaFiles(build: string): string[];
