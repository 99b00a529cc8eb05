// Change feeds with real processes: the manual's examples, helios-cli, a restore, and the smallest
// form of `npm run tool -- chaos-feeds`.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest';
import { keySlot } from '../../src/base/protocol/key-slot.js';
import type { Daemon } from '../harness/daemon.js';
import { REPOSITORY } from '../harness/repository.js';
import { ask } from '../harness/resp-client.js';
import { addressOf, call, ShardNodes } from '../harness/shards.js';
import { eventually, sleep } from '../harness/waiting.js';
import { at } from '../integration/cli/run-cli.js';
import { feedDrill } from '../tools/chaos/feeds/drill.js';

let nodes: ShardNodes;
beforeEach(() => {
  nodes = new ShardNodes();
});
afterEach(() => nodes.stop());

function startExample(name: string, node: Daemon) {
  const file = join(REPOSITORY, 'examples', name);
  const child = spawn(process.execPath, [file, `redis://${addressOf(node)}`]);
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output += String(chunk);
    });
  }
  const kill = async (): Promise<void> => {
    child.kill('SIGKILL');
    await closed;
  };
  onTestFinished(kill);
  return { kill, prints: (text: string) => eventually(text, () => expect(output).toContain(text)) };
}

it('the session example handles a session that expired while it was not running', async () => {
  const node = await nodes.start('a');
  const example = startExample('expired-sessions.mjs', node);
  await example.prints('session:42 of alice has expired');
  await example.kill();
  await ask(node.port, 'SET session:7 bob PX 1');
  await startExample('expired-sessions.mjs', node).prints('session:7 of bob has expired');
});

it('the configuration example follows changes, and reloads after a gap or a flush', async () => {
  const node = await nodes.start('a');
  await ask(node.port, 'SET config:a 1');
  const example = startExample('follow-config.mjs', node);
  await example.prints('{"config:a":"1"}');
  await ask(node.port, 'RENAME config:a config:b');
  await example.prints('{"config:b":"1"}');
  const withGap = `redis.call('DEL', 'config:b')
    redis.call('XTRIM', 'config-changes', 'MAXLEN', 0)
    redis.call('SET', 'config:c', 2)`;
  await call(node, ['EVAL', withGap, '0']);
  await example.prints('{"config:c":"2"}');
  await ask(node.port, 'FLUSHALL');
  await example.prints('{}');
});

it('a restored feed reports the keys that have expired since the backup', async () => {
  const node = await nodes.start('a');
  const backup = join(nodes.directory, 'backup');
  await ask(node.port, 'FEED CREATE events PREFIX k VALUES 9 EVENTS $x');
  await ask(node.port, 'SET k old PX 1000');
  const expired = sleep(1000);
  expect(await at(node, 'backup', '--to', backup)).toMatchObject({ code: 0 });
  await expired;
  const flags = ['--data-dir', join(nodes.directory, 'b'), '--node-id', 'node-1'];
  expect(await at(node, 'restore', '--from', backup, ...flags)).toMatchObject({ code: 0 });
  const { port } = await nodes.start('b');
  await ask(port, 'SET k new');
  expect(await ask(port, 'XRANGE events - +')).toMatch(
    /seq,2,event,rollback,.*,seq,3,event,expired,key,k,type,string,value,old,[\d-]+,seq,4,event,set,.*new$/,
  );
});

it('helios-cli manages the feeds of every shard, and shards add names untagged feeds', async () => {
  const [first, second] = await Promise.all([nodes.start('a'), nodes.start('b')]);
  const cli = (line: string) => at(first, ...line.split(' '));
  await cli('feeds create plain --prefix k --db 3');
  expect((await cli(`shards add ${addressOf(second)}`)).error).toContain("'plain' (database 3)");
  expect((await cli('feeds delete plain')).error).toContain('database 0 has no feed plain');
  await cli('feeds delete plain --db 3');
  expect(await cli(`shards add ${addressOf(second)}`)).toMatchObject({ code: 0 });
  await ask(first.port, `GROUPS MOVE ${keySlot('a')} ${addressOf(second)}`);
  await eventually('the migration', async () => (await ask(second.port, 'EXISTS a')) === '0');

  await cli('feeds create {a}f --prefix {a}: --db 1 --events xe --max-size 1mb --values 2kb');
  expect((await cli('feeds')).out).toMatch(/^\{a\}f +1 +"\{a\}:" +xe +2.0 KB +0 B of 1.0 MB/m);
  expect((await cli('feeds delete {a}f --db 1')).out).toBe('Deleted feed {a}f.');
});

it('a reader rebuilds the keys through kills, a full store and a migration', {
  timeout: 300_000,
}, async () => {
  const lines: string[] = [];
  await feedDrill({ members: 1, rounds: 1, log: (line) => lines.push(line) });
  expect(lines.at(-1)).toMatch(/^rebuilt exactly from .*evicted, expire, expired/);
});
