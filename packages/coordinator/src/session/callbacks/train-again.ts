import type { UserMessage } from '@lockstep/shared';
import type { Advice } from '../../options/advice.ts';
import { advise, type Finding } from '../../planning/advice/advise.ts';
import { repeatRun } from '../../planning/advice/new-run.ts';
import { readBase } from '../../storage/lifecycle/survey.ts';
import type { Watched } from './watched.ts';

/** The message of a run that has ended badly, with the command that repeats it with other options. */
export async function adviseTrainingAgain(
  { planned, run }: Watched,
  { topic, problem }: Omit<Finding, 'remedies'>,
  lead: string,
  add: Advice['add'],
): Promise<UserMessage> {
  const base = await readBase(run.directory.path);
  // The run's config.json has all else that was typed.
  const { runDir, mirrorTo } = planned.commandLine.typed;
  const commandLine = { ...planned.commandLine, typed: { runDir, mirrorTo } };
  const remedies: Finding['remedies'] = [
    { ...repeatRun(commandLine, base, add), describe: () => problem, lead },
  ];
  return advise({ topic, problem, remedies }, { commandLine, base, prepared: planned });
}
