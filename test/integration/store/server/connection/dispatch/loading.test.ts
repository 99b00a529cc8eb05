// What a connection gets while the node loads its data.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemClock } from '../../../../../../src/platform/time/clock.js';
import { ErrorReply } from '../../../../../../src/store/resp/reply.js';
import { MovedConnection } from '../../../../../../src/store/server/connection/io/moved-connection.js';
import { sleep, until } from '../../../../../harness/waiting.js';
import { FakeConnection } from '../../../../../unit/store/server/wire.js';
import { makeServer } from '../../test-server.js';

let node: ReturnType<typeof makeServer>;
let clockOffsetMs = 0;

beforeEach(() => {
  clockOffsetMs = 0;
  node = makeServer([], { ...systemClock, monotonic: () => performance.now() + clockOffsetMs });
  node.server.readiness.loading = true;
});
afterEach(() => node.server.close());

function connect(...lines: string[]): FakeConnection {
  const wire = new FakeConnection('127.0.0.1:5');
  node.server.accept(wire);
  for (const line of lines) wire.send(`${line}\r\n`);
  node.server.flushOutputs();
  return wire;
}

async function waitForReplies(wire: FakeConnection, count: number): Promise<string[]> {
  await until(() => wire.replies.length >= count);
  return wire.replies.map(String);
}

it('commands that need no data run immediately, and the rest after loading', async () => {
  const lines = ['PING', 'INFO persistence', 'SELECT 1', 'SET a 1', 'GET a', 'PING'];
  const wire = connect(...lines);
  expect(await waitForReplies(wire, 3)).toEqual([
    'PONG',
    expect.stringContaining('loading:1'),
    'OK',
  ]);
  const other = connect('MULTI', 'SET b 1', 'EXEC');
  const settings = connect('CONFIG SET timeout 7');
  const ready = connect('RAFT.READY');
  expect((await waitForReplies(ready, 1))[0]).toMatch(/LOADING/);
  await sleep(20);
  expect([wire, other, settings].map((each) => each.replies.length)).toEqual([3, 1, 0]);
  expect(await node.server.readiness.tryLoaded()).toBe(true);
  expect((await waitForReplies(wire, 6)).slice(3)).toEqual(['OK', '1', 'PONG']);
  expect((await waitForReplies(other, 3)).slice(1)).toEqual(['QUEUED', 'OK']);
  expect(await waitForReplies(settings, 1)).toEqual(['OK']);
  expect((await waitForReplies(connect('INFO persistence'), 1))[0]).toContain('loading:0');
});

it('a command waits instead of failing while the feature level is unknown', async () => {
  node.group.machine.level = 1;
  const wire = connect('GROUPS CROSSSLOT');
  await sleep(20);
  expect(wire.replies).toEqual([]);
  node.group.machine.level = 3;
  await node.server.readiness.tryLoaded();
  expect(await waitForReplies(wire, 1)).toEqual(['']);
});

it('waiting commands are rejected after five seconds', async () => {
  const wire = connect('SET a 1', 'GET a');
  clockOffsetMs = 3000;
  await sleep(150);
  expect(wire.replies).toEqual([]);
  clockOffsetMs = 5100;
  for (const reply of await waitForReplies(wire, 2)) expect(reply).toMatch(/LOADING/);
  await node.server.readiness.tryLoaded();
  wire.send('EXISTS a\r\n');
  node.server.flushOutputs();
  expect((await waitForReplies(wire, 3))[2]).toBe('0');
});

it('errors unrelated to loading are returned immediately', async () => {
  node.group.refused = new ErrorReply('CLUSTERDOWN No leader');
  expect((await waitForReplies(connect('SET a 1'), 1))[0]).toMatch(/CLUSTERDOWN No leader/);
});

it('a new server takes over connections accepted before the Raft group existed', async () => {
  const { server } = node;
  server.readiness.opening = true;
  const wires = ['PING', 'SELECT 3\r\nCLIENT SETNAME me\r\nSET a 1\r\nGET a\r\nSE', 'ROLE'];
  const clients = wires.map((text) => {
    const wire = new FakeConnection('127.0.0.1:5');
    server.accept(new MovedConnection(wire));
    wire.send(text.endsWith('SE') ? text : `${text}\r\n`);
    return wire;
  });
  server.flushOutputs();
  await until(() => clients[1]!.replies.length === 2);
  const next = makeServer();
  next.server.takeOver(server);
  clients[1]!.send('T b 2\r\nCLIENT INFO\r\n');
  next.server.flushOutputs();
  const all = await waitForReplies(clients[1]!, 6);
  expect(all.slice(0, 5)).toEqual(['OK', 'OK', 'OK', '1', 'OK']);
  expect(all[5]).toMatch(/ name=me .* db=3 /);
  expect((await waitForReplies(clients[2]!, 1))[0]).toMatch(/^master/);
  clients[0]!.send('EXISTS a\r\n');
  next.server.flushOutputs();
  expect(await waitForReplies(clients[0]!, 2)).toEqual(['PONG', '0']);
  next.server.close();
});

it('a removed node closes connections after replying', async () => {
  await node.server.readiness.tryLoaded();
  const idle = connect('PING');
  await waitForReplies(idle, 1);
  node.group.removed = true;
  node.group.refused = new ErrorReply('CLUSTERDOWN This node was removed');
  node.server.noteGap();
  await until(() => node.server.clients.size === 0);
  const wire = connect('SENTINEL GET-MASTER-ADDR-BY-NAME x', 'SET a 1');
  expect(await waitForReplies(wire, 2)).toEqual(['null', expect.stringMatching(/CLUSTERDOWN/)]);
  await until(() => node.server.clients.size === 0);
});
