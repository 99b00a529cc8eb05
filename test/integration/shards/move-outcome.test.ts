// The commands that wait for a slot migration report its true outcome, although a member fails.

import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { CliSession } from '../../../src/cli/frame/session.js';
import { runRebalancer } from '../../../src/cli/shards/rebalancer.js';
import { Cluster } from '../../harness/cluster.js';
import { BUILD_UNDER_TEST, type Daemon } from '../../harness/daemon.js';
import { type ProcessResult, run } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, ShardNodes } from '../../harness/shards.js';
import { eventually, until } from '../../harness/waiting.js';

const nodes = new ShardNodes();
let source: Cluster;
let target: Daemon;
let targetId: string;

beforeAll(async () => {
  [source, target] = await Promise.all([Cluster.start(3), nodes.start('target')]);
  await source.ready();
  await eventually('the added shard', async () => {
    targetId = await ask(source.ports[0]!, `GROUPS ADD ${addressOf(target)}`);
    return !targetId.includes(' ');
  });
});
afterAll(() => Promise.all([source.stop(/./), nodes.stop()]));

/** The member of the source that the command tries first. */
async function firstMember(): Promise<Daemon> {
  const [, port] = /self=no .*?members=[\d.]+:(\d+)/.exec(await ask(target.port, 'GROUPS LIST'))!;
  return source.daemons.find((each) => each.port === Number(port))!;
}

/** Starts `shards move`, and resolves once the source has begun the migration. */
async function startMove(slots: string): Promise<{ ended: Promise<ProcessResult> }> {
  const args = ['--port', String(target.port), 'shards', 'move', slots, targetId];
  const ended = run(join(BUILD_UNDER_TEST, 'bin/helios-cli'), args);
  await until(() => source.daemons.some(({ output }) => output.includes(`GROUPS MOVE ${slots}`)));
  return { ended };
}

it('"shards move" succeeds and exits although a frozen member wakes up', async () => {
  const member = await firstMember();
  member.pause();
  const { ended } = await startMove('1-100');
  member.resume();
  expect(await ended).toMatchObject({
    code: 0,
    output: expect.stringContaining('100 slots moved'),
  });
});

it('"shards move" follows the migration at another member if its own dies', async () => {
  await source.ready();
  const member = await firstMember();
  const { ended } = await startMove('101-200');
  await member.kill();
  expect(await ended).toMatchObject({ code: 0, output: expect.stringContaining('slots moved') });
});

it('"shards rebalance" does not take an outdated survey for a stopped rebalancer', async () => {
  const plan = [{ from: 'a', to: 'b', count: 5, slots: '1-5' }];
  const available = [{ id: 'b', usage: {} }];
  const surveys = [
    { state: 'idle', plan, shards: available },
    // The target answered before the last migration, and the coordinator after it.
    { state: 'idle', plan, shards: available },
    { state: 'idle', plan, shards: [{ id: 'b', usage: null }] },
    { state: 'idle', plan: [], shards: available },
  ];
  const session = {
    ask: async ([, verb]: string[]) => (verb === 'PLAN' ? JSON.stringify(surveys.shift()) : 'OK'),
  };
  const { lines } = await runRebalancer(session as unknown as CliSession, null, {});
  expect(lines).toEqual(['5 slots moved.']);
});
