// Which cross-slot calls an unsharded node records for `shards add`, and how old it reports them.

import { expect, it, onTestFinished } from 'vitest';
import { systemClock } from '../../../../../../src/platform/time/clock.js';
import { until } from '../../../../../harness/waiting.js';
import { FakeConnection } from '../../../../../unit/store/server/wire.js';
import { makeServer } from '../../test-server.js';

function start() {
  let elapsedMs = 0;
  const clock = Object.assign(Object.create(systemClock) as typeof systemClock, {
    monotonic: () => systemClock.monotonic() + elapsedMs,
  });
  const { server } = makeServer([], clock);
  onTestFinished(() => server.close());
  /** Returns the last reply. */
  const send = async (...lines: string[]): Promise<unknown> => {
    const wire = new FakeConnection('127.0.0.1:5');
    server.accept(wire);
    wire.send(lines.map((line) => `${line}\r\n`).join(''));
    await until(() => {
      server.flushOutputs();
      return wire.replies.length === lines.length;
    });
    return wire.replies.at(-1);
  };
  const recorded = async () => (await send('GROUPS CROSSSLOT')) as [string, ...unknown[]][];
  return { send, recorded, pass: (ms: number) => (elapsedMs += ms) };
}

it('ignores our own programs, and keys with a common hash tag', async () => {
  const { send, recorded } = start();
  for (const name of ['helios-smtp-mail-1', 'helios-policy-a', 'helios-proxy', 'helios-cli'])
    await send(`CLIENT SETNAME ${name}`, 'MGET a b');
  await send('MGET {user}a {user}b');
  expect(await recorded()).toEqual([]);
});

it('reports the age of the most recent call', async () => {
  const { send, recorded, pass } = start();
  const hoursOf = async (): Promise<number> => Math.floor(Number((await recorded())[0]![4]) / 3600);
  await send('MGET a b');
  pass(2 * 3_600_000);
  expect(await hoursOf()).toBe(2);
  await send('MGET a b');
  expect(await hoursOf()).toBe(0);
});

it('records a new call when old ones have filled the record', async () => {
  const { send, recorded } = start();
  await send(...Array.from({ length: 100 }, (_, at) => `EVALSHA_RO ${at} 2 a b`), 'MGET a b');
  const names = (await recorded()).map(([name]) => name);
  expect(names).toHaveLength(100);
  expect(names).toContain('mget');
});
