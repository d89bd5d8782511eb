import { writeFileSync } from 'node:fs';

export interface TestTensor {
  readonly dtype: string;
  readonly shape: readonly number[];
  readonly bytes: Uint8Array;
}

export function float32(shape: readonly number[], ...values: number[]): TestTensor {
  return { dtype: 'F32', shape, bytes: new Uint8Array(Float32Array.from(values).buffer) };
}

/** Writes a safetensors file for a test. `change` may damage its header. */
export function writeSafetensors(
  path: string,
  tensors: Readonly<Record<string, TestTensor>>,
  change: (header: Record<string, Record<string, unknown>>) => unknown = (header) => header,
): void {
  let end = 0;
  const entries = Object.entries(tensors).map(([name, { dtype, shape, bytes }]) => {
    end += bytes.length;
    return [name, { dtype, shape, data_offsets: [end - bytes.length, end] }] as const;
  });
  const header = Buffer.from(
    JSON.stringify(change({ __metadata__: { format: 'pt' }, ...Object.fromEntries(entries) })),
  );
  const length = Buffer.alloc(8);
  length.writeBigUInt64LE(BigInt(header.length));
  writeFileSync(
    path,
    Buffer.concat([length, header, ...Object.values(tensors).map(({ bytes }) => bytes)]),
  );
}
