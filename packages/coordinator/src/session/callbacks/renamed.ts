/** Stops a run whose directory was renamed: it could save nothing more, and its lock is void. */
import type { Callback } from '../../reporting/callback.ts';
import { handleEvents } from '../../reporting/run-events.ts';
import type { Rescue } from '../../storage/lifecycle/rescue.ts';
import type { Session } from '../session.ts';

export function stopIfRenamed({ findRenamed }: Rescue, session: () => Session): Callback {
  const look = async (): Promise<void> => {
    if ((await findRenamed()) !== undefined)
      session().runtime.stop({ reason: 'its directory was renamed', isPause: true });
  };
  return { onEvent: handleEvents({ 'fail-checkpoint': ({ isLast }) => void (isLast || look()) }) };
}
