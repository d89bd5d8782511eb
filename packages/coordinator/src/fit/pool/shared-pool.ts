/**
 * The pool that all calls of a script share, if their options agree. Their models take turns. Its
 * workers outlive a call, and never keep the script from ending.
 */
import { printed } from '@lockstep/shared';
import { GpusFailed } from '../../session/pool/open-worker-pool.ts';
import { rewordForScript, scriptSyntax, warnOnce } from '../script/notices.ts';
import type { FitOptions } from '../script/options.ts';
import { ModelLabels } from './model-labels.ts';
import { ScriptPool } from './script-pool.ts';
import type { Turn, TurnRequest } from './turn.ts';

/** The options that may differ between the calls on one pool. */
const callOptions: ReadonlySet<string> = new Set<keyof FitOptions>([
  'resumeOnOtherSamples',
  'allowUnchecked',
  'seed',
  'shards',
  'isPerShard',
  'log',
  'signal',
]);
/** After this time idle local workers end, which frees their memory and their GPUs. */
const idleMs = 60_000;
/** Most pools that are remembered, and so most that a script can alternate between. */
const maximumPools = 4;

/** By their options. The one that was used last is at the end. */
const pools = new Map<string, SharedPool>();
const closing = new Set<Promise<void>>();

const listIdle = (): SharedPool[] => [...pools.values()].filter((pool) => pool.isIdle);

function closeIdle(): void {
  for (const pool of listIdle()) void pool.close();
}

const hasFixedPorts = ({ bind, metricsPort, meshPort, spawn }: FitOptions): boolean =>
  Boolean(bind ?? meshPort) || Boolean(metricsPort) || spawn === false;

/** Returns the pool for a call, which must `release` it. */
export function acquirePool(options: FitOptions): SharedPool {
  const names = Object.keys(options).filter((name) => !callOptions.has(name));
  const key = JSON.stringify(options, names.toSorted());
  if (pools.size === 0) process.on('beforeExit', closeIdle);
  const pool = pools.get(key) ?? new SharedPool(options);
  pool.acquire();
  pools.delete(key);
  pools.set(key, pool);
  for (const [otherKey, other] of pools) {
    if (pools.size <= maximumPools || !other.isIdle) continue;
    void other.close();
    pools.delete(otherKey);
  }
  return pool;
}

export class SharedPool {
  private readonly options: FitOptions;
  private readonly labels = new ModelLabels();
  /** Undefined while it has no workers. */
  private started: ScriptPool | undefined;
  /** How often its workers had to make room for those of other options. */
  private displacements = 0;
  /** Whether its workers have failed with a model on their GPUs. */
  private hasLeftGpus = false;
  private calls = 0;
  private lastTurn: Promise<unknown> = Promise.resolve();
  /** The owner of the turn under way. */
  private owner: object | undefined;
  private idleTimer: NodeJS.Timeout | undefined;

  constructor(options: FitOptions) {
    this.options = options;
  }

  get isIdle(): boolean {
    return this.calls === 0;
  }

  acquire(): void {
    this.calls += 1;
    clearTimeout(this.idleTimer);
    this.started?.setNeeded(true);
  }

  release(): void {
    const { options, started } = this;
    this.calls -= 1;
    if (!this.isIdle || started === undefined) return;
    started.setNeeded(false);
    // Workers that the user has started would not come back.
    if (options.spawn === false) return;
    // A script that computes for longer than that has made its next call before the second timer.
    const close = (): void => void (this.idleTimer = setTimeout(() => void this.close(), 100));
    this.idleTimer = setTimeout(close, idleMs).unref();
  }

  /** Calls `work` when earlier turns are over, and the workers are ready for this model. */
  takeTurn<Result>(request: TurnRequest, work: (turn: Turn) => Promise<Result>): Promise<Result> {
    const { signal } = request.options;
    const result = this.lastTurn.then(async () => {
      signal?.throwIfAborted();
      this.owner = request.owner;
      try {
        if (this.started?.canServe(request) !== true) await this.makeRoom();
        signal?.throwIfAborted();
        return await work(await this.beginTurn(request));
      } catch (error) {
        throw rewordForScript(error);
      } finally {
        this.owner = undefined;
      }
    });
    this.lastTurn = result.catch(() => {});
    return result;
  }

  /**
   * Ends the workers for a call that has failed or is aborted, unless they are serving another one.
   * Its turn rejects with `reason`.
   */
  async abandon(owner: object, reason?: unknown): Promise<void> {
    if (this.calls === 1 || this.owner === owner) await this.close(reason);
  }

  /** Ends the workers. A later turn starts new ones. */
  async close(reason?: unknown): Promise<void> {
    const closed = this.started?.close(reason).finally(() => closing.delete(closed!));
    if (closed !== undefined) closing.add(closed);
    this.started = undefined;
    clearTimeout(this.idleTimer);
    await Promise.all(closing);
  }

  /** Has the workers build a model, on CPUs if they cannot on GPUs that nobody has named. */
  private async beginTurn(request: TurnRequest): Promise<Turn> {
    this.started ??= new ScriptPool(request, this.labels, this.hasLeftGpus);
    try {
      return await this.started.beginTurn(request);
    } catch (error) {
      if (!(error instanceof GpusFailed)) throw error;
      warnOnce(`Workers run on the CPU: ${printed(error.structured, scriptSyntax)}`);
      this.hasLeftGpus = true;
      await this.close();
      request.options.signal?.throwIfAborted();
      return this.beginTurn(request);
    }
  }

  /**
   * Ends its former workers, and the idle ones of other options, whose GPUs and ports it may need.
   * If the script alternates between options, those stay unless they have fixed ports.
   */
  private async makeRoom(): Promise<void> {
    for (const other of listIdle()) {
      if (other.started === undefined) continue;
      if (this.displacements > 0 && !hasFixedPorts(other.options)) continue;
      if (other.displacements > 0 && this.displacements > 0) this.warnOfRestarts(other.options);
      other.displacements += 1;
      void other.close();
    }
    await this.close();
  }

  private warnOfRestarts(other: FitOptions): void {
    const names = Object.keys({ ...this.options, ...other }) as (keyof FitOptions)[];
    const name = names.find((each) => !callOptions.has(each) && this.options[each] !== other[each]);
    warnOnce(
      `Workers are restarted repeatedly, since calls differ in lockstep.${name}. Give all calls the same value, and their models share the workers.`,
    );
  }
}
