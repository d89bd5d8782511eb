/**
 * Faults that happen to a simulated run, at random. Every fault that lasts ends by itself, so that
 * the run can end, too.
 */
import { requestCheckpoint, workerTimeoutMs } from './coordinator.ts';
import { usualDelayMs } from './network.ts';
import { startHead, startPlace } from './supervisor.ts';
import { usualFlushMs } from './system/disk.ts';
import { examine, headHost, type Patient, type Place, type World } from './world.ts';

type Fault = (world: World) => void;

const second = 1000;
/** Longest time that ZeroMQ's heartbeat takes to find a silent peer. */
const heartbeatMs = 6 * second;

/** A segment arrives well within the time-out for workers, and the whole model does not. */
const narrowestSegmentMs = 20 * second;

const ofPlaces: Readonly<Record<string, (world: World, place: Place) => void>> = {
  kill: (world, place) => kill(world, place, 0),
  /** Ends a worker together with its host: nobody closes its connection. */
  vanish: (world, place) => kill(world, place, heartbeatMs),
  stop: (_, place) => place.stop(),
  /** Stops a worker's code; ZeroMQ's own thread still answers heartbeats. */
  stick: (world, place) => freeze(world, place, false),
  /** Stops a worker's whole process, as SIGSTOP does: heartbeats stop, too. */
  suspend: (world, place) => freeze(world, place, true),
  twin,
  lie,
  cut: (world, place) => place.process !== undefined && world.network.cut(place.process.name),
  silence,
  delay: (world, place) =>
    forAWhile(world, place, 'delay', {
      begin: () => (place.link.delayMs = world.random.pick([50, 1000, 10 * second])),
      end: () => (place.link.delayMs = usualDelayMs),
    }),
  damage: (world, place) =>
    forAWhile(world, place, 'damage', {
      begin: () => (place.link.damagePercent = world.random.pick([5, 50])),
      end: () => (place.link.damagePercent = 0),
    }),
  narrow: (world, place) =>
    forAWhile(world, place, 'narrow', {
      begin: () => (place.link.segmentMs = world.random.pick([100, narrowestSegmentMs])),
      end: () => delete place.link.segmentMs,
    }),
  repeat,
  slow: (world, place) =>
    forAWhile(world, place, 'slow', {
      begin: () => (place.slowness = world.random.pick([10, 300, 3000])),
      end: () => (place.slowness = 1),
    }),
};

const ofAll: Readonly<Record<string, Fault>> = {
  'kill the coordinator': killHead,
  'cut the power': cutPower,
  'ask for a checkpoint': requestCheckpoint,
  'stop the coordinator': ({ head }) => head.stop(),
  'replace the coordinator': ({ head }) => head.stop(true),
  'kill every worker': (world) => world.places.forEach((place) => kill(world, place, 0)),
  'freeze the coordinator': (world) => freeze(world, world.head, false),
  'delay what reaches the coordinator': (world) =>
    forAWhile(world, world.head, 'delay', {
      begin: () => (world.network.delayMs = world.random.pick([50, 1000, 10 * second])),
      end: () => (world.network.delayMs = usualDelayMs),
    }),
};

/** Faults of the disk, by name. None is an excuse for training to stop. */
const ofDisk: Readonly<Record<string, Fault>> = {
  'fail the disk': (world) => {
    world.system.disk.failure = world.random.pick(['ENOSPC', 'EIO']);
    world.clock.after(duration(world), () => (world.system.disk.failure = undefined));
  },
  'slow the disk': (world) => {
    world.system.disk.flushMs = world.random.pick([500, 20 * second]);
    world.clock.after(duration(world), () => (world.system.disk.flushMs = usualFlushMs));
  },
};

/**
 * Repeats messages of a link. An old WORK that comes again takes the place of the one that its
 * worker computes, which is then let go after the time-out.
 */
function repeat(world: World, place: Place): void {
  const repeatsMs = duration(world);
  forAWhile(world, place, 'repeat', {
    begin() {
      place.link.repeatPercent = world.random.pick([10, 50]);
      world.clock.after(repeatsMs, () => (place.link.repeatPercent = 0));
    },
    end() {},
    durationMs: repeatsMs + workerTimeoutMs,
  });
}

/**
 * Lets a worker compute a wrong gradient. One worker at a time: that two make the same mistake is
 * more than an audit can notice.
 */
function lie(world: World, place: Place): void {
  const { random, settings } = world;
  const isNaN = !world.hadNaN && (settings.auditRate < 1 || random.chance(30));
  if (
    (settings.auditRate < 1 && !isNaN) ||
    world.places.some(({ troubles }) => troubles.has('lie'))
  )
    return;
  world.hadNaN ||= isNaN;
  forAWhile(world, place, 'lie', {
    begin: () =>
      (place.lie = isNaN
        ? { bit: 'NaN', isOnce: true }
        : { bit: random.below(1000), isOnce: random.chance(50) }),
    end: () => (place.lie = undefined),
  });
}

/** Begins the world's faults. Returns the function to call after each event. */
export function beginFaults(world: World): () => void {
  if (world.plight === 'bad memory') return corruptReplicas(world);
  if (world.plight === 'mixed machines') {
    // The machine that is refused.
    world.faults += 1;
    return () => {};
  }
  if (world.plight === 'any') {
    scheduleFaults(world);
    const aims = [aimAtLoans(world), aimAtRoundsAhead(world), aimAtWrites(world)];
    return () => aims.forEach((aim) => aim());
  }
  // Not counted as a fault: the run is slow, but nothing may go wrong.
  for (const [index, { link, troubles }] of world.places.entries()) {
    link.segmentMs = narrowestSegmentMs / (1 + index);
    troubles.add('narrow');
  }
  return () => {};
}

/**
 * Flips a bit of a member's weights or optimizer, in two loans at most. Now and then a stop follows
 * before any report can show it.
 */
function corruptReplicas(world: World): () => void {
  const { random, trace } = world;
  const struck: object[] = [];
  return () => {
    const { loan, cursor } = world.head.state ?? {};
    if (loan?.stage !== 'open' || loan.members.length < 2 || struck.includes(loan)) return;
    if (cursor === loan.start.cursor || struck.length === 2 || !random.chance(5)) return;
    struck.push(loan);
    const { peer } = random.pick(loan.members);
    const place = world.places.find(({ process }) => process?.name === peer)!;
    const array = random.below(5);
    trace.note(`fault: a bit flips in array ${array} of the replica of ${peer}`);
    world.faults += 1;
    place.hasLied = true;
    // In the host's memory, `read` returns the replica's own array.
    void place.replica!.read({ array, start: 0, end: 1 }).then(({ buffer, byteOffset }) => {
      new Uint32Array(buffer, byteOffset, 1)[0]! ^= 1 << 22;
    });
    const stopped = random.pick(['the coordinator', 'a worker', 'nobody']);
    if (stopped === 'the coordinator') ofAll['stop the coordinator']!(world);
    if (stopped === 'a worker') random.pick(world.places).stop();
  };
}

function scheduleFaults(world: World): void {
  const { random, clock, trace } = world;
  let left = random.pick([0, 2, 6, 12]);
  const next = (): void => {
    const gapMs = random.below(random.pick([300, 3 * second, 60 * second]));
    clock.after(gapMs, () => {
      if (world.isOver || left === 0) return;
      left -= 1;
      world.faults += 1;
      const [name, fault] = drawFault(world);
      trace.note(`fault: ${name}`);
      fault(world);
      next();
    });
  };
  next();
}

/**
 * Returns the function, to be called after each event, that aims faults at loans. These last a
 * fraction of a second, and would mostly fall between the faults of `scheduleFaults`.
 */
function aimAtLoans(world: World): () => void {
  const { random, clock, trace } = world;
  let [left, aimedAt]: [number, object?] = [8];
  const strike = ([name, fault]: [string, Fault]): void => {
    if (world.isOver) return;
    world.faults += 1;
    trace.note(`fault in a loan: ${name}`);
    fault(world);
  };
  return () => {
    const loan = world.head.state?.loan;
    if (loan === undefined || left === 0) return;
    // For a moment in each round, some members have reported it and others have not.
    const behind = loan.members.find(({ replica }) => replica?.reports.length === 0);
    const place = world.places.find(({ process }) => process?.name === behind?.peer);
    if (
      place !== undefined &&
      loan.members.some(({ replica }) => replica?.reports.length === 1) &&
      random.chance(2)
    ) {
      left -= 1;
      strike(ofLoans(world, place));
    } else if (loan !== aimedAt) {
      aimedAt = loan;
      if (random.chance(40)) return;
      left -= 1;
      const next = (): void =>
        strike(random.chance(50) ? drawFault(world) : ofLoans(world, random.pick(world.places)));
      clock.after(random.below(random.pick([20, 100, 500])), next);
    }
  };
}

/**
 * Returns the function, to be called after each event, that aims faults at workers of a star in the
 * middle of rounds that were handed out ahead. One that is killed soon joins again.
 */
function aimAtRoundsAhead(world: World): () => void {
  const { random, trace } = world;
  let left = 3;
  return () => {
    const { workers } = world.head.state ?? {};
    const busy = [...(workers?.values() ?? [])].find(
      ({ work, handedOut }) =>
        work !== undefined && handedOut !== undefined && handedOut.round < handedOut.endRound,
    );
    const place = world.places.find(({ process }) => process?.name === busy?.peer);
    if (busy === undefined || place === undefined || left === 0 || !random.chance(3)) return;
    left -= 1;
    world.faults += 1;
    const name = random.pick(['kill', 'stick', 'suspend', 'stop', 'cut', 'stop the coordinator']);
    trace.note(`fault in rounds that are handed out: ${name} ${place.name}`);
    (ofPlaces[name] ?? ofAll[name]!)(world, place);
  };
}

/**
 * Returns the function, to be called after each event, that aims faults between two changes of the
 * disk: while a run directory is made or opened again, a checkpoint written, or a model exported.
 */
function aimAtWrites(world: World): () => void {
  const { random, trace, head } = world;
  const { disk } = world.system;
  let left = random.pick([0, 0, 1, 2]);
  let aimedAt = disk.changes + random.below(200);
  return () => {
    if (left === 0 || disk.changes < aimedAt || head.process === undefined) return;
    left -= 1;
    aimedAt = disk.changes + random.below(100);
    world.faults += 1;
    const name = random.pick([
      'cut the power',
      'cut the power',
      'kill the coordinator',
      'fail the disk',
    ]);
    trace.note(`fault between two writes: ${name}`);
    (ofAll[name] ?? ofDisk[name]!)(world);
  };
}

/**
 * The faults that loans have most to fear. A firewall keeps other workers' messages from one, which
 * is no excuse for training to stop.
 */
function ofLoans(world: World, place: Place): [string, Fault] {
  const name = world.random.pick([
    'kill',
    'kill',
    'stop',
    'stick',
    'cut',
    'firewall',
    'narrow',
    'kill every worker',
  ]);
  const firewall = (): void => {
    place.link.hasFirewall = true;
    world.clock.after(duration(world), () => (place.link.hasFirewall = false));
  };
  return [`${name} ${place.name}`, () => (ofPlaces[name] ?? ofAll[name] ?? firewall)(world, place)];
}

function drawFault(world: World): [string, Fault] {
  const { random } = world;
  const table = random.pick([ofPlaces, ofPlaces, ofPlaces, ofAll, ofDisk]);
  const name = random.pick(Object.keys(table));
  if (table !== ofPlaces) return [name, table[name] as Fault];
  const place = random.pick(world.places);
  return [`${name} ${place.name}`, () => ofPlaces[name]!(world, place)];
}

/** Draws how long a fault lasts: most are short; some outlast time-outs. */
function duration({ random }: World): number {
  return random.below(
    random.pick([second, 10 * second, 10 * second, 100 * second, 400 * second, 900 * second]),
  );
}

function forAWhile(
  world: World,
  patient: Patient,
  kind: string,
  {
    begin,
    end,
    durationMs = duration(world),
  }: { readonly begin: () => void; readonly end: () => void; readonly durationMs?: number },
): void {
  if (patient.troubles.has(kind)) return;
  patient.troubles.add(kind);
  begin();
  examine(world, patient);
  world.clock.after(durationMs, () => {
    patient.troubles.delete(kind);
    end();
    examine(world, patient);
  });
}

/**
 * Ends a worker's process, which is started again later. `noticedMs`: when the network learns of
 * its end.
 */
function kill(world: World, place: Place, noticedMs: number): void {
  const { process } = place;
  if (process === undefined) return;
  forAWhile(world, place, 'dead', {
    begin() {
      process.kill();
      world.working.delete(process);
      place.process = undefined;
      world.clock.after(noticedMs, () => world.network.cut(process.name));
    },
    end: () => void (place.process === undefined && !world.isOver && startPlace(world, place)),
  });
}

function freeze(world: World, patient: Patient, isNoticed: boolean): void {
  const { process } = patient;
  if (process === undefined || process.isFrozen()) return;
  forAWhile(world, patient, 'frozen', {
    begin() {
      process.freeze();
      if (isNoticed)
        world.clock.after(
          heartbeatMs,
          () => void (process.isFrozen() && world.network.cut(process.name)),
        );
    },
    end: process.thaw,
  });
}

/**
 * Freezes a worker, so that a supervisor takes it for dead and starts another of its name; then the
 * first wakes up.
 */
function twin(world: World, place: Place): void {
  const { process } = place;
  if (process === undefined || process.isFrozen() || place.troubles.has('twin')) return;
  place.troubles.add('twin');
  process.freeze();
  if (world.random.chance(50))
    world.clock.after(heartbeatMs, () => world.network.cut(process.name));
  world.clock.after(duration(world), process.thaw);
  startPlace(world, place);
}

/**
 * Loses what is sent over a link, one way or both. The heartbeat ends the connection, and what is
 * tried meanwhile comes to nothing.
 */
function silence(world: World, place: Place): void {
  const cut = (): void =>
    void (place.process !== undefined && world.network.cut(place.process.name));
  forAWhile(world, place, 'silent', {
    begin() {
      place.link.silent = world.random.pick(['both ways', 'to the worker', 'to the coordinator']);
      world.clock.after(heartbeatMs, () => void (place.link.silent !== 'neither way' && cut()));
    },
    end() {
      place.link.silent = 'neither way';
      cut();
    },
    durationMs: heartbeatMs / 2 + duration(world),
  });
}

function killHead(world: World): void {
  const { head, network } = world;
  const { process } = head;
  if (process === undefined) return;
  forAWhile(world, head, 'dead', {
    begin() {
      process.kill();
      Object.assign(head, { process: undefined, state: undefined });
      network.crash();
    },
    end: () => void (head.process === undefined && !world.isOver && startHead(world)),
  });
}

/** Ends all processes of the coordinator's host, and loses what they have not flushed. */
function cutPower(world: World): void {
  killHead(world);
  for (const place of world.places) if (place.host === headHost) kill(world, place, heartbeatMs);
  world.system.losePower();
}
