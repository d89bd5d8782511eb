import { type NativeKind, readRecord } from '@lockstep/tensorflow';

export type NativeBuild = NonNullable<ReturnType<typeof findNativeBuild>>;

/**
 * Reads which libraries `lockstep-native` has installed. Undefined if none, or they are damaged:
 * trying the backend will say why.
 */
export function findNativeBuild(kind: NativeKind) {
  const record = readRecord(kind);
  if (record === undefined) return undefined;
  const { tensorflow, wheels } = record;
  const versionOf = (name: string): string | undefined =>
    wheels?.find((wheel) => wheel.name === name)?.version;
  const cuda = versionOf('nvidia-cuda-runtime-cu12');
  const cudnn = versionOf('nvidia-cudnn-cu12');
  return { tensorflow, isPinned: wheels !== undefined, cuda, cudnn };
}
