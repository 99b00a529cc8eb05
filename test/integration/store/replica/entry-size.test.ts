// An entry is applied without a pause, so a burst of costly writes must become several entries.

import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { eventually, until } from '../../../harness/waiting.js';
import { NodeGroup } from './in-process-nodes.js';

const BURST = 300;
/** A full batch, after others that had not filled the entry. */
const COSTLY_WRITES_MAX = 160;
let group: NodeGroup;

beforeAll(async () => {
  group = await NodeGroup.start(3, ['-raft-election-timeout=2s']);
  await until(() => group.nodes.some(({ components }) => components.core.membershipSettled));
});
afterAll(() => group.stop());

describe.each(['leader', 'follower'])('a burst through a %s', (role) => {
  const member = () => group.nodes.find((node) => node.components.core.role === role)!;

  async function writesPerEntry(burst: () => Promise<unknown>): Promise<number[]> {
    const { client, components } = member();
    await client.set('ready', 1);
    const apply = vi.spyOn(components.machine, 'apply');
    await burst();
    const entries = apply.mock.calls.map(([{ runs }]) => runs);
    apply.mockRestore();
    return entries.map((runs) => runs.reduce((sum, { count }) => sum + count, 0));
  }

  const pipelineOf = (command: (n: number) => string[]) => async () => {
    const commands = Array.from({ length: BURST }, (_, n) => command(n));
    const replies = await member().client.pipeline(commands).exec();
    expect(replies!.filter(([error]) => error !== null)).toEqual([]);
  };

  const library = (n: number): string =>
    `#!lua name=l${n}\nredis.register_function('f${n}', function() end)`;

  it.each([
    ['scripts', () => ['eval', "return redis.call('INCR', 'count')", '0']],
    ['function libraries', (n: number) => ['function', 'LOAD', 'REPLACE', library(n)]],
  ])('spreads %s over entries', async (_, command) => {
    const counts = await writesPerEntry(pipelineOf(command));
    expect(Math.max(...counts)).toBeLessThan(COSTLY_WRITES_MAX);
  });

  it('spreads transactions with scripts over entries', async () => {
    const commands = [['multi'], ['eval', "return redis.call('INCR', 'count')", '0'], ['exec']];
    const burst = Array.from({ length: BURST }, () => commands).flat();
    const counts = await writesPerEntry(() => member().client.pipeline(burst).exec());
    expect(counts.reduce((sum, count) => sum + count)).toBe(BURST);
    expect(Math.max(...counts)).toBeLessThan(COSTLY_WRITES_MAX);
  });

  it('spreads the pops of blocked clients over entries', async () => {
    const { client } = member();
    const waiters = Array.from({ length: 200 }, () => client.duplicate());
    onTestFinished(() => {
      for (const waiter of waiters) waiter.disconnect();
    });
    const pops = Promise.all(waiters.map((waiter) => waiter.blpop('work', 0)));
    await eventually('all clients are blocked', async () =>
      (await client.info('clients')).includes(`blocked_clients:${waiters.length}`),
    );
    const counts = await writesPerEntry(() =>
      Promise.all([client.rpush('work', ...waiters.keys()), pops]),
    );
    expect(Math.max(...counts)).toBeLessThan(COSTLY_WRITES_MAX);
  });

  it('keeps cheap writes together', async () => {
    const counts = await writesPerEntry(pipelineOf((n) => ['set', `key:${n}`, 'value']));
    expect(Math.max(...counts)).toBeGreaterThan(COSTLY_WRITES_MAX);
  });
});
