import { LockstepError, msg, printed, type UserMessage } from '@lockstep/shared';

/** What a new run can take from one that cannot be resumed. */
export type Reusable = 'nothing' | 'weights' | 'weights and optimizers';

/** Refuses a change to a resumed run. `planning/advice/refusals.ts` adds the command for a new run. */
export class ResumeRefusal extends LockstepError {
  /** What is wrong, and how to resume after all, without a full stop. */
  readonly problem: string;
  readonly reusable: Reusable;

  constructor(problem: string | UserMessage, reusable: Reusable, options?: ErrorOptions) {
    super('resume-invalid', msg`${problem}, or start a new run.`, options);
    this.problem = printed(problem);
    this.reusable = reusable;
  }
}
