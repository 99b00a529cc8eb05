// Processes contend for locks. Whoever may rely on a lock must be its owner in the store, which
// has only one. A lock whose caller has finished must soon be free.

import { type Lock, Locks } from '../../../src/client/coordination/locks.js';
import type { JobStore } from '../../../src/client/jobs/store.js';
import { pause } from '../../../src/platform/time/deadline.js';
import { AppHost, type AppRun, type AppWorld } from './app-host.js';

const RESOURCES = ['a', 'b'];
const FAULTY_MS = 15_000;
const SETTLE_MS = 30_000;
/** How long a healthy process may take to release a lock that nobody uses. */
const RELEASE_MS = 1_500;
const TICK_MS = 100;

interface LockUse {
  readonly run: AppRun;
  endedAt: number;
}

class Contender {
  readonly #world: AppWorld;
  readonly #run: AppRun;
  readonly #locks: Locks;
  #use: LockUse;

  constructor(world: AppWorld, run: AppRun, usesByOwner: Map<string, LockUse>) {
    this.#world = world;
    this.#run = run;
    this.#use = { run, endedAt: 0 };
    const store: JobStore = run.store;
    const send = store.script.bind(store);
    store.script = (script, keys, args) => {
      if (script.name === 'cluster_lock') usesByOwner.set(String(args[1]), this.#use);
      return send(script, keys, args);
    };
    this.#locks = new Locks(store, '');
  }

  async contend(): Promise<void> {
    const world = this.#world;
    while (world.loop.now < FAULTY_MS) {
      const use = { run: this.#run, endedAt: Number.POSITIVE_INFINITY };
      this.#use = use;
      const resource = world.pick(RESOURCES);
      const ms = world.pick([500, 2_000, 15_000, 15_000]);
      const waitMs = world.pick([0, 300, 3_000]);
      const using = world.pick([true, false]) ? this.#hold : this.#acquire;
      world.tempt(this.#run);
      await using.call(this, resource, ms, waitMs).catch((error: Error & { code?: string }) => {
        world.seen.add(error.code === 'E_LOCK' ? 'lock taken' : 'failed lock call');
        world.loop.note(this.#run.process.name, `${resource}: ${error.message}`);
      });
      use.endedAt = world.loop.now;
      await pause(this.#run.process, world.rng.below(800));
    }
  }

  #hold(resource: string, ttlMs: number, waitMs: number): Promise<void> {
    const work = async (lock: Lock, signal: AbortSignal): Promise<void> => {
      await this.#work(resource, lock, () => !signal.aborted);
      if (signal.aborted) this.#world.seen.add('lost lock');
    };
    return this.#locks.hold(resource, work, { ttlMs, waitMs });
  }

  async #acquire(resource: string, ms: number, waitMs: number): Promise<void> {
    const { loop } = this.#world;
    // The store counts whole milliseconds.
    let until = loop.now + ms - 1;
    const lock = await this.#locks.acquire(resource, ms, { waitMs });
    if (lock === null) return;
    try {
      await this.#work(resource, lock, () => loop.now < until);
      for (let extensions = this.#world.rng.below(3); extensions > 0; extensions -= 1) {
        const extendMs = this.#world.pick([200, 5_000]);
        until = loop.now + extendMs - 1;
        if (!(await lock.extend(extendMs))) return;
        await this.#work(resource, lock, () => loop.now < until);
      }
    } finally {
      await lock.release();
    }
  }

  /** Relies on the lock at once, and then for as long as `isValid` says. */
  async #work(resource: string, { token }: Lock, isValid: () => boolean): Promise<void> {
    const world = this.#world;
    const { process } = this.#run;
    const check = (): void => {
      const isOwner = heldLock(world, resource)?.token === token;
      world.require(isOwner, `${process.name} relies on lock ${resource}, which it does not hold`);
    };
    world.loop.note(process.name, `works under lock ${resource} with token ${token % 1_000}`);
    check();
    if (world.loop.now < FAULTY_MS) world.tempt(this.#run);
    for (let ticks = world.pick([1, 3, 12]); ticks > 0; ticks -= 1) {
      const dueAt = world.loop.now + TICK_MS;
      await pause(process, TICK_MS);
      // After a freeze, the timer that aborts the signal may still be waiting for its turn.
      if (world.loop.now === dueAt && isValid()) check();
    }
  }
}

function heldLock({ server }: AppWorld, resource: string): { token: number; owner: string } | null {
  const value = server.call('get', `{cluster}:lock:${resource}`) as string | null;
  const [token, owner = ''] = value?.split(' ') ?? [];
  return value === null ? null : { token: Number(token), owner };
}

export async function lockScenario(world: AppWorld): Promise<void> {
  const { loop } = world;
  const usesByOwner = new Map<string, LockUse>();
  for (const name of ['ann', 'bob', 'cem', 'dee']) {
    new AppHost(world, name, (run) => new Contender(world, run, usesByOwner).contend());
  }
  world.planFaults(4, FAULTY_MS);
  while (loop.now < FAULTY_MS + SETTLE_MS) {
    await world.advance(500);
    for (const resource of RESOURCES) {
      const use = usesByOwner.get(heldLock(world, resource)?.owner ?? '');
      if (use === undefined || use.run.process.state === 'crashed') continue;
      const isInTime = loop.now < Math.max(use.endedAt, use.run.healthyFrom) + RELEASE_MS;
      world.require(isInTime, `lock ${resource} of ${use.run.process.name} stays taken by nobody`);
    }
  }
  const left = (world.server.call('keys', '*') as string[]).filter(
    (key) => !/~caller|tokens/.test(key),
  );
  world.require(left.length === 0, `keys are left over: ${left.join(' ')}`);
  await world.advance(0);
}
