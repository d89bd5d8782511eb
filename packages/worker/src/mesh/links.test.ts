import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { systemClock } from '@lockstep/shared';
import { createLinks } from './links.ts';
import { openListener } from './listener.ts';

test('a mesh peer that connects too early is admitted once its key is known', async (t) => {
  const early = await openListener('ipc://x', 'early', true);
  const late = await openListener('ipc://x', 'late', true);
  let refusals = 0;
  const links = createLinks(
    (contact, events) =>
      early.connect(contact, {
        ...events,
        refused: (why) => ((refusals += 1), events.refused!(why)),
      }),
    systemClock,
  );
  t.after(() => Promise.all([links.close(), early.server.close(0), late.server.close(0)]));
  const received = new Promise((take) =>
    late.server.serve({ message: (peer, [piece]) => take(`${peer}: ${String(piece)}`), down() {} }),
  );
  links.send({ peer: 'late', contact: late.contact }, [Buffer.from('offer')]);
  const isRefused = () => refusals > 0;
  while (!isRefused()) await sleep(5);
  late.admit([early.contact]);
  assert.equal(await received, 'early: offer');
});
