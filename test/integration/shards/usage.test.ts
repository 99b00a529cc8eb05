// Usage reports and the key browser across two shards. The second shard has a read replica.

import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type {
  ClientsReport,
  CpuReport,
  KeySearchPage,
  SlowlogReport,
} from '../../../src/base/reports/inspection.js';
import { allocateNodes } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { FREE_HTTP_PORT, http } from '../../harness/http-api.js';
import { ask } from '../../harness/resp-client.js';
import { addressOf, ShardNodes } from '../../harness/shards.js';
import { eventually } from '../../harness/waiting.js';
import { at, jsonAt } from '../cli/run-cli.js';

const nodes = new ShardNodes();
const AS_ANN = ['--user', 'ann', '-a', 'pw'];
let first: Daemon;
let second: Daemon;
let replica: Daemon;

beforeAll(async () => {
  const [voter, learner] = await allocateNodes(nodes.directory, 2);
  second = new Daemon(voter!, memberFlags(voter!));
  replica = new Daemon(learner!, memberFlags(learner!));
  [first] = await Promise.all([
    nodes.start('first', {}, [FREE_HTTP_PORT]),
    second.start(),
    replica.start(),
  ]);
  await Promise.all([second, replica].map((node) => node.prints('Entering leader state')));
  await ask(first.port, 'ACL SETUSER ann on >pw +@all ~app:*');
  // The tag {a} moves to the second shard, and {b} stays.
  await ask(first.port, `MSET app:{a} far app:{b} near secret:{a} ${'v'.repeat(5000)}`);
  await jsonAt(first, 'shards', 'add', addressOf(second), '--allow-cross-slot');
  await jsonAt(first, 'shards', 'rebalance');
  await ask(second.port, `RAFT.ADDPEER ${replica.id} 127.0.0.1:${replica.raftPort} REPLICA`);
  await eventually(
    'the replica serves',
    async () => (await ask(replica.port, 'GET app:{a}')) === 'far',
  );
});
afterAll(async () => {
  await Promise.all([second?.kill(), replica?.kill()]);
  await nodes.stop();
});

it('adds up the memory of all shards, within the ACL', async () => {
  const { out } = await at(first, 'memory');
  expect(out).toMatch(/PREFIX\n.* 1 +0 +secret:\n.* 2 +0 +app:\n\n.*LARGEST KEYS\n.*secret:{a}\n/);
  expect((await at(first, 'memory', 'app:', '--db', '0')).out).toMatch(/^\d+ B in 2 keys\./);
  const restricted = await at(first, ...AS_ANN, 'memory');
  expect(restricted.out).toContain('app:{a}');
  expect(restricted.out).not.toContain('secret');
  expect((await at(first, 'status')).out).toMatch(/^Data: 5\.0 KB of [\d.]+ [MGT]B \(0%\)\.$/m);
});

it('merges the slow logs of all nodes, within the ACL', async () => {
  for (const { port } of [first, second, replica])
    await ask(port, 'CONFIG SET slowlog-log-slower-than 0');
  await eventually('entries of all nodes', async () => {
    await ask(first.port, 'STRLEN app:{b}');
    await ask(second.port, 'STRLEN app:{a}');
    await ask(replica.port, 'STRLEN secret:{a}');
    const { entries } = await jsonAt<SlowlogReport>(first, 'slowlog');
    return (
      new Set(entries.filter(({ args }) => args[0] === 'STRLEN').map(({ node }) => node)).size === 3
    );
  });
  const { out } = await at(first, ...AS_ANN, 'slowlog');
  expect(out).toMatch(/node-2@\w{8} +default .* STRLEN \(arguments hidden\)/);
  expect(out).not.toContain('secret');
});

it('samples the commands of a replica in another shard', async () => {
  await eventually('a sample with the script', async () => {
    let isSampling = true;
    const sample = at(first, 'cpu', '--duration', '200ms').finally(() => {
      isSampling = false;
    });
    while (isSampling) await ask(replica.port, 'EVAL return(7) 1 app:{a}');
    return /USER\n.*default.*SOURCE\n.*return\(7\).*HOT KEYS\n.*app:{a}/s.test((await sample).out);
  });
  await expect(jsonAt<CpuReport>(first, 'cpu', '--duration', '1m')).rejects.toThrow('to 30 s');
});

it('browses and changes keys of another shard', async () => {
  const found: string[] = [];
  for (let cursor: string | null = '0.'; cursor !== null;) {
    const page = (await http(first, 'GET', `/v1/keys?limit=1&cursor=${cursor}`))
      .body as KeySearchPage;
    found.push(...page.keys.map(({ key }) => key));
    ({ cursor } = page);
  }
  expect(found.sort()).toEqual(['app:{a}', 'app:{b}', 'secret:{a}']);
  expect((await http(first, 'GET', '/v1/keys/value?key=app:{a}')).body).toMatchObject({
    rows: [[{ text: 'far' }]],
  });
  await http(first, 'POST', '/v1/keys/expire', { key: 'app:{a}', ttl: 5000 });
  expect(Number(await ask(second.port, 'TTL app:{a}'))).toBeGreaterThan(0);
  const { clients } = (await http(first, 'GET', '/v1/activity/clients')).body as ClientsReport;
  expect(clients.map(({ last_command }) => last_command)).toContain('groups|inspect');
});

it('refuses reports that the equivalent command would refuse, and queries from clients', async () => {
  await ask(first.port, 'ACL SETUSER bob on >pw +@all -monitor ~*');
  expect((await at(first, '--user', 'bob', '-a', 'pw', 'cpu')).error).toContain("'monitor'");
  expect(await ask(first.port, 'GROUPS INSPECT default slowlog null')).toMatch(
    /^-?(?:ERR|NOPERM|DENIED)/,
  );
});

it('names the nodes and shards that do not answer', async () => {
  onTestFinished(async () => {
    await Promise.all([second, replica].map((node) => node.running || node.start()));
  });
  await replica.kill();
  expect((await at(first, 'slowlog')).out).toMatch(/^! Incomplete: node-2@\w{8} did not answer/);
  await second.kill();
  const { code, out } = await at(first, 'memory');
  expect(code).toBe(1);
  expect(out).toMatch(/^! Incomplete: shard \w{8} is unavailable.*app:{b}/s);
  expect((await http(first, 'GET', '/v1/keys/value?key=app:{a}')).status).toBe(503);
});
