/**
 * `coordinator doctor`: checks what this machine can train with, and says what to do if something
 * is missing.
 */
import {
  address,
  commandFor,
  errorTable,
  filePath,
  LockstepError,
  type OptionTable,
  printable,
  readOptions,
  readWorkerKey,
  runsOn,
  truth,
} from '@lockstep/shared';
import { findCuda } from '@lockstep/tensorflow';
import { examineBackends } from './backends.ts';
import { tryConnection } from './connection.ts';
import { describeFinding, type Finding } from './finding.ts';
import { examineGpus } from './gpus.ts';
import { examineMachine } from './machine.ts';
import { findNativeBuild } from './native-builds.ts';
import { examinePlace } from './place.ts';
import { examineThreads } from './threads.ts';

const doctorTable = {
  connect: {
    describe:
      'Check only whether a worker on this machine can connect to the coordinator at this address',
    check: address,
  },
  key: { describe: "With --connect: the worker's key file (-: standard input)", check: filePath },
  json: { describe: 'Print one JSON object instead of lines', check: truth },
} as const satisfies OptionTable;

const usage = {
  name: 'coordinator doctor',
  purpose:
    'Tries every backend, and says what this machine can train with and what is missing. The exit code is 0 if something can train.',
  examples: [
    ['coordinator doctor', 'what to put at the top of a bug report'],
    [
      'coordinator doctor --connect tcp://trainer:5555 --key worker.key',
      'on a second machine, before it joins',
    ],
  ],
} as const;

export async function doctor(argv: readonly string[]): Promise<number> {
  const { connect, key, json } = await readOptions(argv, doctorTable, usage);
  if (connect !== undefined) return checkConnection(connect, key, json);
  if (key !== undefined)
    throw new LockstepError('usage', "--key needs --connect, the coordinator's address.");
  const environment = process.env;
  const all: Finding[] = [];
  const report = (findings: readonly Finding[]): void => {
    all.push(...findings);
    if (!json) for (const finding of findings) console.log(printable(describeFinding(finding)));
  };
  report(await examineMachine());
  report(examinePlace());
  const builds = { tensorflow: findNativeBuild('tensorflow'), cuda: findNativeBuild('cuda') };
  const gpus = await examineGpus(environment, builds.cuda);
  report(gpus.findings);
  const { working, onGpus, findings } = await examineBackends({
    environment,
    gpus,
    builds,
    lacksCuda: findCuda() === undefined,
    logLine: (sentence) => console.error(sentence),
  });
  report(findings);
  report(examineThreads(working));
  const canTrain = working.length > 0;
  const verdict = canTrain
    ? `This machine can train with ${working.join(', ')}: ${commandFor('coordinator')} --spawn`
    : 'Nothing can train here.';
  // `auto` never chooses webgpu, so a GPU on which no other backend trains would stay idle.
  const forGpu = onGpus.length > 0 ? undefined : working.find((name) => runsOn(name, 'any-gpu'));
  const lines = [
    '',
    verdict,
    ...(forGpu !== undefined
      ? [
          `To train on its GPU: ${commandFor('coordinator')} --spawn --workers 1 --backend ${forGpu}`,
        ]
      : []),
  ];
  console.log(
    json
      ? JSON.stringify({ canTrain, backends: working, gpus: gpus.visible, findings: all }, null, 2)
      : lines.join('\n'),
  );
  return canTrain ? 0 : errorTable['backend-unavailable'].exitCode;
}

async function checkConnection(
  endpoint: string,
  keyFile: string | undefined,
  json: boolean | undefined,
): Promise<number> {
  const key = keyFile === undefined ? undefined : await readWorkerKey(keyFile);
  const problem = await tryConnection(endpoint, key);
  const verdict = `A worker on this machine ${problem === undefined ? 'can' : 'cannot'} connect to the coordinator at ${endpoint}.`;
  console.log(
    json
      ? JSON.stringify({ canConnect: problem === undefined, problem: problem?.reason }, null, 2)
      : `${problem === undefined ? '' : `${problem.reason}\n\n`}${verdict}`,
  );
  return problem === undefined ? 0 : errorTable[problem.code].exitCode;
}
