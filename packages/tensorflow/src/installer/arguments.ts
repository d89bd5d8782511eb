/** The flags of `lockstep-native`, and its help. */
import {
  commandFor,
  filePath,
  type OptionTable,
  type ProgramUsage,
  readOptions,
  truth,
} from '@lockstep/shared';
import { storeDirectory } from '../native/store/store-directory.ts';
import type { Request } from './install.ts';

const table = {
  cuda: {
    describe: 'Install for NVIDIA GPUs on Linux, with CUDA and cuDNN (several GB to download)',
    check: truth,
  },
  libtensorflow: {
    describe:
      "Use the TensorFlow in DIR instead of downloading one: its C library, or the 'tensorflow' folder of Python",
    placeholder: 'DIR',
    check: filePath,
  },
  force: { describe: 'Install even when nothing changed', check: truth },
} as const satisfies OptionTable;

function describeUsage(): ProgramUsage {
  const name = commandFor('lockstep-native');
  return {
    name,
    purpose: [
      `Installs a current TensorFlow into ${storeDirectory()} (git-ignored, kept by npm ci). Workers then use it as --backend tensorflow, or as --backend cuda after --cuda.`,
      "It runs on Linux, on Windows, and on Macs with Apple's processors. It downloads from PyPI, or from the mirror in pip's settings. See docs/start/install.md.",
    ].join('\n\n'),
    examples: [
      [name, 'install for the CPU'],
      [`${name} --cuda`, 'install for NVIDIA GPUs'],
      [
        `${name} --libtensorflow /opt/libtensorflow`,
        'use a TensorFlow that is already on this machine',
      ],
    ],
  };
}

/** Reads what to install. Throws `usage` for a wrong command line. */
export async function readArguments(argv: readonly string[]): Promise<Request> {
  const { cuda, libtensorflow, force } = await readOptions(argv, table, describeUsage());
  return { kind: cuda ? 'cuda' : 'tensorflow', libtensorflow, force };
}
