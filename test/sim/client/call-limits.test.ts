// How long store calls are repeated, and with which error they give up: under the call policy of
// the mail programs, and under the libraries' own time limits.

import { expect, it } from 'vitest';
import { CallPolicy } from '../../../src/client/connection/call-policy.js';
import { Store } from '../../../src/client/connection/store.js';
import { parseStoreUrl, type StoreAddress } from '../../../src/client/connection/store-url.js';
import { Locks } from '../../../src/client/coordination/locks.js';
import { JobQueue, VIA } from '../../../src/client/jobs/queue.js';
import { RedisJobStore } from '../../../src/client/jobs/store.js';
import { silentLogger as log } from '../../../src/observe/logger.js';
import { isolated } from '../runtime/isolation.js';
import { SimLoop } from '../runtime/loop.js';
import { SimProcess } from '../runtime/process.js';
import { SimStore } from '../runtime/store.js';
import { StoreLink } from '../runtime/store-link.js';

class Setup {
  readonly loop = new SimLoop(1);
  readonly app = new SimProcess(this.loop, 'app');
  readonly link = new StoreLink(new SimStore(this.loop), this.app);

  async openPolicy(): Promise<CallPolicy> {
    const { app: clock, link, loop } = this;
    const store = new Store({
      address: parseStoreUrl('valkey://store:6379') as StoreAddress,
      cluster: false,
      commandTimeoutMs: 1_000,
      busyTimeoutMs: 5_000,
      tls: { ca: undefined, cert: undefined, key: undefined, verify: true },
      clientName: 'test',
      createRedis: link.createRedis,
      clock,
      entropy: clock.entropy,
      log,
      observe() {},
    });
    const policy = new CallPolicy({
      store,
      commandTimeoutMs: 1_000,
      deadlineMs: 5_000,
      homeKey: () => 'home',
      keyPrefixes: [],
      whenDown: 'down',
      log,
    });
    await loop.advance(1_000);
    return policy;
  }

  /** The error code of a call, or `ok`, and the simulated seconds that it took. */
  async outcomeOf(call: Promise<unknown>): Promise<[string, number]> {
    const start = this.loop.now;
    const code = await this.loop.finish(call).then(
      () => 'ok',
      (error) => error.code,
    );
    return [code, Math.round((this.loop.now - start) / 1_000)];
  }
}

function simulate(run: (setup: Setup) => Promise<void>): Promise<void> {
  const setup = new Setup();
  return isolated(setup.loop, () => run(setup));
}

it.each([
  ['advisory', 'down', ['E_STORE_DOWN', 0]],
  ['waiting', 'down', ['E_STORE_DOWN', 5]],
  ['waiting', 'silent', ['E_STORE_UNKNOWN', 5]],
  ['committing', 'down', ['E_STORE_DOWN', 5]],
  ['committing', 'silent', ['E_STORE_UNKNOWN', 25]],
  ['owed', 'down', ['ok', expect.toBeOneOf([60, 61])]],
] as const)("the view %s overrides a queue's timeout while the store is %s", (view, state, end) =>
  simulate(async (setup) => {
    const { link, loop } = setup;
    const policy = await setup.openPolicy();
    const calls = new JobQueue(policy.owed, 'q', { timeoutMs: 2_000 })[VIA](policy[view]);
    link.state = state;
    await loop.advance(10);
    loop.after(60_000, () => {
      link.state = 'up';
    });
    expect(await setup.outcomeOf(calls.enqueue({ payload: 0 }))).toEqual(end);
  }),
);

it('the libraries keep their own time limits on a plain store', () =>
  simulate(async (setup) => {
    const { link, app } = setup;
    const store = new RedisJobStore(link.client(), app, app.entropy);
    const queue = new JobQueue(store, 'q');
    expect(await setup.outcomeOf(queue.enqueue({ payload: 0 }))).toEqual(['ok', 0]);
    link.state = 'silent';
    expect(await setup.outcomeOf(queue.enqueue({ payload: 0 }))).toEqual(['E_STORE_TIMEOUT', 10]);
    expect(await setup.outcomeOf(queue.admin.stats())).toEqual(['E_STORE_DOWN', 10]);
    // A queue waits for its `timeoutMs`. Other calls fail at once, because the store is down.
    const locks = new Locks(store, 'app:');
    expect(await setup.outcomeOf(locks.acquire('a', 1_000))).toEqual(['E_STORE_DOWN', 0]);
  }));
