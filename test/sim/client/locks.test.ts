// Locks in single situations: who gets one, and what ordinary users pay for the guards.

import { expect, it, vi } from 'vitest';
import { type Lock, Locks } from '../../../src/client/coordination/locks.js';
import { pause } from '../../../src/platform/time/deadline.js';
import { AppHost, type AppRun, type AppWorld, simulateApps } from './app-host.js';

const KEY = '{cluster}:lock:x';

type LockApp = AppRun & { readonly locks: Locks };

async function start(world: AppWorld, count: number): Promise<LockApp[]> {
  const hosts = Array.from({ length: count }, (_, at) => new AppHost(world, `app${at}`, () => {}));
  await world.advance(10);
  return hosts.map(({ run }) => ({ ...run, locks: new Locks(run.store, '') }));
}

const scenario = (run: (world: AppWorld) => Promise<void>) => () => simulateApps(1, run);

it(
  'serves busy contenders in turn, and leaves the lock unused only briefly',
  scenario(async (world) => {
    const turns: number[] = [];
    const contend = async ({ locks, process }: LockApp, at: number): Promise<void> => {
      while (world.loop.now < 1_000) {
        await locks.hold('x', () => pause(process, 50).then(() => turns.push(at)));
      }
    };
    await world.loop.finish(Promise.all((await start(world, 4)).map(contend)));
    expect(turns.slice(4)).toEqual(turns.slice(0, -4));
    expect(new Set(turns).size).toBe(4);
    expect(turns.length).toBeGreaterThan(17);
  }),
);

it(
  'hands a lock through many waiters of one process in order',
  scenario(async (world) => {
    const [{ locks }] = (await start(world, 1)) as [LockApp];
    const order: number[] = [];
    // Load the script first, since its first calls are repeated.
    await world.loop.finish(locks.hold('x', () => {}));
    const all = Array.from({ length: 40 }, (_, at) => locks.hold('x', () => order.push(at)));
    await world.loop.finish(Promise.all(all), 400);
    expect(order).toEqual([...all.keys()]);
  }),
);

it(
  'serves the waiters of several processes in order, with a few calls for each',
  scenario(async (world) => {
    const [holder, ...apps] = (await start(world, 4)) as [LockApp, ...LockApp[]];
    const lock = await world.loop.finish(holder.locks.acquire('x', 60_000));
    const scripts = apps.map(({ store }) => vi.spyOn(store, 'script'));
    const order: number[] = [];
    const all: Promise<unknown>[] = [];
    for (let at = 0; at < 150; at += 1) {
      all.push(new Locks(world.pick(apps).store, '').hold('x', () => order.push(at)));
      await world.advance(5);
    }
    // The places of the waiters that do not poll expire meanwhile.
    await world.advance(10_000);
    await world.loop.finish(lock!.release());
    await world.loop.finish(Promise.all(all));
    expect(order).toEqual([...all.keys()]);
    expect(scripts.flatMap(({ mock }) => mock.calls).length).toBeLessThan(8 * all.length);
  }),
);

it(
  'a waiter far back in a long line polls less often, and keeps its place',
  scenario(async (world) => {
    const [holder, ...apps] = (await start(world, 251)) as [LockApp, ...LockApp[]];
    await world.loop.finish(holder.locks.acquire('x', 60_000));
    for (const { locks } of apps) {
      void locks.acquire('x', 1_000, { waitMs: 60_000 });
      await world.advance(5);
    }
    const polls = vi.spyOn(apps.at(-1)!.store, 'script');
    await world.advance(4_000);
    expect(polls).toHaveBeenCalledTimes(3);
    expect(world.server.call('zcard', `${KEY}:~waiters`)).toBe(apps.length);
  }),
);

it(
  'each waiter of a process keeps its own deadline and signal',
  scenario(async (world) => {
    const [{ locks }] = (await start(world, 1)) as [LockApp];
    const lock = await world.loop.finish(locks.acquire('x', 60_000));
    const stop = new AbortController();
    const first = locks.acquire('x', 1_000, { waitMs: 9_000 });
    const timed = locks.acquire('x', 1_000, { waitMs: 3_000 });
    const cancelled = locks.acquire('x', 1_000, { waitMs: 60_000, signal: stop.signal });
    const last = locks.acquire('x', 1_000, { waitMs: 60_000 });
    expect(await world.loop.finish(timed, 3_100)).toBeNull();
    stop.abort();
    expect(await world.loop.finish(cancelled, 100)).toBeNull();
    expect(await world.loop.finish(first)).toBeNull();
    world.server.call('del', KEY);
    expect((await world.loop.finish(last, 500))?.token).toBe(lock!.token + 1);
  }),
);

it(
  'all waiters of a process reject together when the store stays silent',
  scenario(async (world) => {
    const [{ locks, link }] = (await start(world, 1)) as [LockApp];
    await world.loop.finish(locks.acquire('x', 60_000));
    const codes = [1, 2, 3].map(() => locks.hold('x', () => {}).catch(({ code }) => code));
    await world.advance(100);
    link.state = 'silent';
    const outcomes = await world.loop.finish(Promise.all(codes), 8_500);
    expect(outcomes).toEqual(Array(3).fill('E_STORE_TIMEOUT'));
  }),
);

it.each([
  ['has crashed', 2_000],
  ['was cancelled', 450],
])('a waiter that %s loses its place', async (how, withinMs) => {
  await simulateApps(1, async (world) => {
    const [holder, first, second] = (await start(world, 3)) as [LockApp, LockApp, LockApp];
    const lock = await world.loop.finish(holder.locks.acquire('x', 60_000));
    const stop = new AbortController();
    void first.locks.acquire('x', 60_000, { waitMs: 60_000, signal: stop.signal });
    await world.advance(100);
    const waiting = second.locks.acquire('x', 60_000, { waitMs: 60_000 });
    await world.advance(5_000);
    if (how === 'has crashed') first.process.crash();
    else stop.abort();
    await world.loop.finish(lock!.release());
    expect(await world.loop.finish(waiting, withinMs)).not.toBeNull();
  });
});

it(
  'waiters keep their order through an outage of the store',
  scenario(async (world) => {
    const [holder, ...waiters] = (await start(world, 6)) as [LockApp, ...LockApp[]];
    const lock = await world.loop.finish(holder.locks.acquire('x', 60_000));
    const order: number[] = [];
    const all: Promise<unknown>[] = [];
    for (const [at, { locks }] of waiters.entries()) {
      all.push(locks.hold('x', () => order.push(at)));
      await world.advance(50);
    }
    for (const { link } of waiters) link.state = 'down';
    await world.advance(2_000);
    expect(world.server.call('exists', `${KEY}:~waiters`)).toBe(0);
    for (const { link } of waiters.toReversed()) {
      link.state = 'up';
      await world.advance(300);
    }
    await world.advance(1_000);
    await world.loop.finish(lock!.release());
    await world.loop.finish(Promise.all(all));
    expect(order).toEqual([0, 1, 2, 3, 4]);
  }),
);

it(
  'grants a short lock on a store that is always slow, but never an expired one',
  scenario(async (world) => {
    const [{ locks, link }] = (await start(world, 1)) as [LockApp];
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
    link.latencyMs = 150;
    expect(await world.loop.finish(locks.acquire('x', 1_000))).not.toBeNull();
    expect(await world.loop.finish(locks.acquire('y', 200))).toBeNull();
    expect(warn.mock.calls.join()).toContain('raise their time to live');
    warn.mockRestore();
  }),
);

it(
  'renews a lock whose grant has arrived late',
  scenario(async (world) => {
    const [{ locks, process }] = (await start(world, 1)) as [LockApp];
    await world.loop.finish(locks.hold('x', () => {}));
    const acquiring = locks.acquire('x', 1_000);
    await world.loop.runUntil(() => world.server.call('exists', KEY) === 1, 100);
    process.freeze();
    await world.advance(700);
    process.thaw();
    expect(await world.loop.finish(acquiring)).not.toBeNull();
    expect(world.server.call('pttl', KEY)).toBeGreaterThan(900);
  }),
);

it(
  'aborts the work before a lock expires that cannot be renewed',
  scenario(async (world) => {
    const [{ locks, link }] = (await start(world, 1)) as [LockApp];
    let existsAtAbort: unknown;
    const work = async (_lock: unknown, signal: AbortSignal): Promise<void> => {
      link.state = 'silent';
      existsAtAbort = await new Promise((resolve) => {
        signal.addEventListener('abort', () => resolve(world.server.call('exists', KEY)));
      });
    };
    const outcome = locks.hold('x', work, { ttlMs: 1_000 }).catch(({ message }) => message);
    expect(await world.loop.finish(outcome, 10_000)).toContain('the lock x is lost');
    expect(existsAtAbort).toBe(1);
  }),
);

it(
  'hold resolves if the work has released its lock early',
  scenario(async (world) => {
    const [{ locks, process }] = (await start(world, 1)) as [LockApp];
    const work = async (lock: Lock): Promise<string> => {
      await lock.release();
      await pause(process, 3_000);
      return 'done';
    };
    expect(await world.loop.finish(locks.hold('x', work, { ttlMs: 1_000 }), 10_000)).toBe('done');
  }),
);

it(
  'a copy of a request that arrives after the release takes nothing',
  scenario(async (world) => {
    const [{ locks, link }] = (await start(world, 1)) as [LockApp];
    await world.loop.finish(locks.hold('x', () => {}));
    const faults = ['late request' as const];
    link.faultOf = () => faults.pop() ?? null;
    link.lateMs = () => Number.POSITIVE_INFINITY;
    await world.loop.finish(locks.hold('x', () => {}));
    link.deliverLate();
    expect([faults, world.server.call('exists', KEY)]).toEqual([[], 0]);
  }),
);

it(
  'a late extension does not shorten the lock',
  scenario(async (world) => {
    const [{ locks, link }] = (await start(world, 1)) as [LockApp];
    const lock = (await world.loop.finish(locks.acquire('x', 9_000)))!;
    await world.loop.finish(lock.extend(9_000));
    const faults = ['late request' as const];
    link.faultOf = () => faults.pop() ?? null;
    link.lateMs = () => Number.POSITIVE_INFINITY;
    await world.loop.finish(lock.extend(1_000));
    await world.loop.finish(lock.extend(60_000));
    link.deliverLate();
    expect(faults).toEqual([]);
    expect(world.server.call('pttl', KEY)).toBeGreaterThan(50_000);
  }),
);

it(
  'releases a lock that was granted during an outage longer than the call',
  scenario(async (world) => {
    const [{ locks, link }] = (await start(world, 1)) as [LockApp];
    await world.loop.finish(locks.hold('x', () => {}));
    link.faultOf = () => 'lost reply';
    const failing = locks.acquire('x', 600_000).catch(() => 'failed');
    await world.advance(10);
    link.state = 'down';
    link.faultOf = () => null;
    await world.advance(60_000);
    expect([await failing, world.server.call('exists', KEY)]).toEqual(['failed', 1]);
    link.state = 'up';
    await world.advance(1_000);
    expect(world.server.call('exists', KEY)).toBe(0);
  }),
);

it.each([
  [9_900, 12_000, 'kept'],
  [9_900, 17_000, 'kept'],
  [9_900, 21_000, 'E_LOCK'],
])('a lock of 30 s, with a stall from %i ms for %i ms: %s', async (from, stallMs, outcome) => {
  await simulateApps(1, async (world) => {
    const [{ locks, link, process }] = (await start(world, 1)) as [LockApp];
    const holding = locks.hold('x', () => pause(process, 60_000).then(() => 'kept'));
    const result = holding.catch(({ code }) => code);
    await world.advance(from);
    const { state } = link;
    link.state = 'silent';
    await world.advance(stallMs);
    link.state = state;
    expect(await world.loop.finish(result, 60_000)).toBe(outcome);
  });
});
