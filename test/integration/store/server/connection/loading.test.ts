// What a connection gets while the node loads its data.

import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemClock } from '../../../../../src/platform/clock.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { MovedConnection } from '../../../../../src/store/server/connection/moved-connection.js';
import { sleep, until } from '../../../../harness/waiting.js';
import { Wire } from '../../../../unit/store/server/wire.js';
import { makeServer } from '../test-server.js';

let made: ReturnType<typeof makeServer>;
let skipped = 0;

beforeEach(() => {
  skipped = 0;
  made = makeServer([], { ...systemClock, monotonic: () => performance.now() + skipped });
  made.server.readiness.loading = true;
});
afterEach(() => made.server.close());

function connect(...lines: string[]): Wire {
  const wire = new Wire('127.0.0.1:5');
  made.server.accept(wire);
  for (const line of lines) wire.send(`${line}\r\n`);
  made.server.flushOutputs();
  return wire;
}

async function replies(wire: Wire, count: number): Promise<string[]> {
  await until(() => wire.replies.length >= count);
  return wire.replies.map(String);
}

it('commands that need no data run immediately, and the rest after loading', async () => {
  const lines = ['PING', 'INFO persistence', 'SELECT 1', 'SET a 1', 'GET a', 'PING'];
  const wire = connect(...lines);
  expect(await replies(wire, 3)).toEqual(['PONG', expect.stringContaining('loading:1'), 'OK']);
  const other = connect('MULTI', 'SET b 1', 'EXEC');
  const settings = connect('CONFIG SET timeout 7');
  const ready = connect('RAFT.READY');
  expect((await replies(ready, 1))[0]).toMatch(/LOADING/);
  await sleep(20);
  expect([wire, other, settings].map((each) => each.replies.length)).toEqual([3, 1, 0]);
  expect(await made.server.readiness.tryLoaded()).toBe(true);
  expect((await replies(wire, 6)).slice(3)).toEqual(['OK', '1', 'PONG']);
  expect((await replies(other, 3)).slice(1)).toEqual(['QUEUED', 'OK']);
  expect(await replies(settings, 1)).toEqual(['OK']);
  expect((await replies(connect('INFO persistence'), 1))[0]).toContain('loading:0');
});

it('a command waits instead of failing while the feature level is unknown', async () => {
  made.group.machine.level = 1;
  const wire = connect('GROUPS CROSSSLOT');
  await sleep(20);
  expect(wire.replies).toEqual([]);
  made.group.machine.level = 3;
  await made.server.readiness.tryLoaded();
  expect(await replies(wire, 1)).toEqual(['']);
});

it('waiting commands are rejected after five seconds', async () => {
  const wire = connect('SET a 1', 'GET a');
  skipped = 3000;
  await sleep(150);
  expect(wire.replies).toEqual([]);
  skipped = 5100;
  for (const reply of await replies(wire, 2)) expect(reply).toMatch(/LOADING/);
  await made.server.readiness.tryLoaded();
  wire.send('EXISTS a\r\n');
  made.server.flushOutputs();
  expect((await replies(wire, 3))[2]).toBe('0');
});

it('errors unrelated to loading are returned immediately', async () => {
  made.group.refused = new ErrorReply('CLUSTERDOWN No leader');
  expect((await replies(connect('SET a 1'), 1))[0]).toMatch(/CLUSTERDOWN No leader/);
});

it('a new server takes over connections accepted before the Raft group existed', async () => {
  const { server } = made;
  server.readiness.opening = true;
  const wires = ['PING', 'SELECT 3\r\nCLIENT SETNAME me\r\nSET a 1\r\nGET a\r\nSE', 'ROLE'];
  const clients = wires.map((text) => {
    const wire = new Wire('127.0.0.1:5');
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
  const all = await replies(clients[1]!, 6);
  expect(all.slice(0, 5)).toEqual(['OK', 'OK', 'OK', '1', 'OK']);
  expect(all[5]).toMatch(/ name=me .* db=3 /);
  expect((await replies(clients[2]!, 1))[0]).toMatch(/^master/);
  clients[0]!.send('EXISTS a\r\n');
  next.server.flushOutputs();
  expect(await replies(clients[0]!, 2)).toEqual(['PONG', '0']);
  next.server.close();
});

it('a removed node closes connections after replying', async () => {
  await made.server.readiness.tryLoaded();
  const idle = connect('PING');
  await replies(idle, 1);
  made.group.removed = true;
  made.group.refused = new ErrorReply('CLUSTERDOWN This node was removed');
  made.server.noteGap();
  await until(() => made.server.clients.size === 0);
  const wire = connect('SENTINEL GET-MASTER-ADDR-BY-NAME x', 'SET a 1');
  expect(await replies(wire, 2)).toEqual(['null', expect.stringMatching(/CLUSTERDOWN/)]);
  await until(() => made.server.clients.size === 0);
});
