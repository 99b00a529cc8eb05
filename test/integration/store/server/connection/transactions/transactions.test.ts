// MULTI, EXEC and WATCH through the log: the bytes that are proposed, and changes of watched keys
// between the check on this node and the entry. Replies that need no delay are compared with
// redis-server in test/compat/connections.test.ts.

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import {
  TOUCHES_MAX,
  TOUCHES_WINDOW,
} from '../../../../../../src/store/keyspace/recent-touches.js';
import { ErrorReply } from '../../../../../../src/store/resp/reply.js';
import { nextCommand } from '../../../../../../src/store/resp/request.js';
import { RawClient, resp } from '../../../../../harness/raw-client.js';
import { sleep, until } from '../../../../../harness/waiting.js';
import { startServer, type TestServer } from '../../test-server.js';

let node: TestServer;
let client: RawClient;

beforeEach(async () => {
  node = await startServer();
  node.group.automatic = false;
  client = new RawClient(node.port);
});

afterEach(async () => {
  client.destroy();
  await node.close();
});

/** The commands of the write that the group has received. */
async function proposedCommands(): Promise<string[]> {
  await until(() => node.group.writes.length > 0);
  const { chunk, start, end } = node.group.writes[0]!;
  const commands: string[] = [];
  for (let at = start; at < end;) {
    const command = nextCommand(chunk, at);
    commands.push(command.args.join(' '));
    at = command.end;
  }
  return commands;
}

const QUEUED = '+QUEUED\r\n';

describe('a transaction proposes', () => {
  test('the bytes as they were received, when no other command is between them', async () => {
    const text = resp('MULTI') + resp('SET', 'a', '1') + resp('GET', 'a') + resp('EXEC');
    client.send(text);
    expect(await proposedCommands()).toEqual(['MULTI', 'SET a 1', 'GET a', 'EXEC']);
    const { chunk, start, end } = node.group.writes[0]!;
    expect(chunk.latin1Slice()).toBe(text);
    expect([start, end]).toEqual([0, text.length]);
    node.group.step();
    await client.expect(`+OK\r\n${QUEUED}${QUEUED}*2\r\n+OK\r\n$1\r\n1\r\n`);
  });

  test('a single write without server commands, however the input was split', async () => {
    await client.lines('MULTI').expect('+OK\r\n');
    await client.lines('set a 1').expect(QUEUED);
    await client.lines('ping', 'select 2', 'incr n', 'select 77').expect(QUEUED.repeat(4));
    client.lines('exec', 'incr n');
    expect(await proposedCommands()).toEqual(['MULTI', 'set a 1', 'select 2', 'incr n', 'EXEC']);
    expect(node.group.writes[0]!.db).toBe(0);
    expect(node.group.writes[0]!.endDb).toBe(2);
    node.group.step();
    await client.expect('*5\r\n+OK\r\n+PONG\r\n+OK\r\n:1\r\n-ERR DB index is out of range\r\n');
    await until(() => node.group.writes.length === 1);
    expect(node.group.writes[0]!.db).toBe(2);
    node.group.step();
    await client.expect(':2\r\n');
  });

  test('nothing if it is read-only', async () => {
    await client.lines('MULTI', 'GET a', 'EXEC').expect(`+OK\r\n${QUEUED}*1\r\n$-1\r\n`);
    node.group.canReadNow = false;
    client.lines('MULTI', 'GET a', 'PING', 'EXEC');
    await until(() => node.group.reads.length === 1);
    node.group.foreign('SET', 'a', 'x');
    node.group.applyNext();
    node.group.admitReads();
    await client.expect(`+OK\r\n${QUEUED}${QUEUED}*2\r\n$1\r\nx\r\n+PONG\r\n`);
    expect(node.group.writes).toHaveLength(0);
  });

  test('nothing for reads that follow a write, and runs them right after it', async () => {
    client.lines('SET a 1', 'MULTI', 'GET a', 'EXEC', 'SET a 2');
    await until(() => node.group.writes.length === 2);
    node.group.step(2);
    await client.expect(`+OK\r\n+OK\r\n${QUEUED}*1\r\n$1\r\n1\r\n+OK\r\n`);
  });
});

describe('WATCH beside more changes than the replicated history holds', () => {
  const rows = Array.from({ length: TOUCHES_MAX + 1 }, (_, n) => [`row:${n}`, 'x']).flat();
  const loadRows = (): void => node.group.foreign('MSET', ...rows);

  /** Commits other writes ahead of the next attempt of the transaction. */
  async function overtake(commitOthers: () => void): Promise<void> {
    expect(await proposedCommands()).toContain('EXEC');
    expect(node.group.writes).toHaveLength(1);
    commitOthers();
    node.group.step();
  }

  function commitManyEntries(): void {
    for (let n = 0; n <= TOUCHES_WINDOW; n++) node.group.foreign('INCR', 'other');
  }

  function swapOtherDatabases(): void {
    node.group.foreign('SWAPDB', '1', '2');
  }

  beforeEach(async () => {
    loadRows();
    node.group.foreign('SWAPDB', '0', '1');
    node.group.step();
    await client.lines('WATCH a', 'MULTI', 'INCR a').expect(`+OK\r\n+OK\r\n${QUEUED}`);
  });

  test.each([
    ['a bulk load', loadRows],
    ['many entries', commitManyEntries],
    ['swaps of other large databases', swapOtherDatabases],
  ])('commits once, ahead of later commands, despite %s', async (_, commitOthers) => {
    client.lines('EXEC', 'INCRBY a 10');
    await overtake(commitOthers);
    await overtake(commitOthers);
    await client.expect('*1\r\n:1\r\n');
    await proposedCommands();
    node.group.step();
    await client.expect(':11\r\n');
    expect(node.server.watches.size).toBe(0);
  });

  test.each([0, 1])('aborts if a bulk load changes the key after %i attempts', async (attempts) => {
    client.lines('EXEC');
    if (attempts > 0) await overtake(loadRows);
    await overtake(() => node.group.foreign('MSET', 'a', '7', ...rows));
    await client.expect('*-1\r\n');
    await client.lines('GET a').expect('$1\r\n7\r\n');
  });

  test('aborts if the key changes later in the entry of the first attempt', async () => {
    client.lines('EXEC');
    await proposedCommands();
    const other = new RawClient(node.port).lines('SET a 7');
    await until(() => node.group.writes.length === 2);
    loadRows();
    node.group.step(2);
    await client.expect('*-1\r\n');
    other.destroy();
  });

  test('a large flush aborts only if it deletes the key', async () => {
    const flush = (): void => {
      loadRows();
      node.group.foreign('FLUSHALL');
    };
    client.lines('EXEC');
    await overtake(flush);
    await overtake(loadRows);
    await client.expect('*1\r\n:1\r\n');
    client.lines('WATCH a', 'MULTI', 'INCR a', 'EXEC');
    await overtake(flush);
    await client.expect(`+OK\r\n+OK\r\n${QUEUED}*-1\r\n`);
  });

  test('reports the failure of a retry, and ends the watch', async () => {
    client.lines('EXEC');
    await overtake(loadRows);
    await proposedCommands();
    node.group.writes.shift()!.onFailed(new ErrorReply('CLUSTERDOWN'));
    await client.expect('-CLUSTERDOWN\r\n');
    expect(node.server.watches.size).toBe(0);
  });
});

describe('WATCH', () => {
  test('is proposed with its transaction, along with the log index up to which the keys were unchanged', async () => {
    node.group.foreign('SET', 'a', '0');
    node.group.applyNext();
    client.lines('WATCH a b', 'MULTI', 'SET a 1', 'EXEC');
    expect(await proposedCommands()).toEqual(['WATCH a b', 'MULTI', 'SET a 1', 'EXEC']);
    expect(node.group.writes[0]!.watchIndex).toBe(2);
    node.group.step();
    await client.expect(`+OK\r\n+OK\r\n${QUEUED}*1\r\n+OK\r\n`);
    expect(node.server.watches.size).toBe(0);
  });

  test('a change between the local check and the log entry aborts the transaction', async () => {
    await client.lines('WATCH a', 'MULTI', 'SET a 1').expect(`+OK\r\n+OK\r\n${QUEUED}`);
    node.group.foreign('SET', 'a', 'theirs');
    client.lines('EXEC');
    await proposedCommands();
    node.group.step();
    await client.expect('*-1\r\n');
    await client.lines('GET a').expect('$6\r\ntheirs\r\n');
  });

  test('an in-flight write on the same connection aborts the transaction', async () => {
    client.lines('WATCH a', 'SET a own', 'MULTI', 'SET a 1', 'EXEC', 'GET a');
    await until(() => node.group.writes.length === 2);
    node.group.step(2);
    await client.expect(`+OK\r\n+OK\r\n+OK\r\n${QUEUED}*-1\r\n$3\r\nown\r\n`);
  });

  test('waits for a linearizable state, and later commands wait for it', async () => {
    node.group.canReadNow = false;
    node.group.foreign('SET', 'a', 'x');
    client.lines('WATCH a', 'MULTI', 'SET a 1', 'EXEC');
    await until(() => node.group.reads.length === 1);
    node.group.admitReads();
    expect(client.received).toBe('');
    node.group.applyNext();
    node.group.admitReads();
    await proposedCommands();
    node.group.step();
    await client.expect(`+OK\r\n+OK\r\n${QUEUED}*1\r\n+OK\r\n`);
  });

  test('a key that expires counts as changed until it has been removed', async () => {
    node.group.foreign('SET', 'soon', 'x', 'PX', '200');
    node.group.applyNext();
    await client.lines('WATCH soon', 'MULTI', 'SET b 1').expect(`+OK\r\n+OK\r\n${QUEUED}`);
    await sleep(210);
    await client.lines('EXEC').expect('*-1\r\n');
    expect(node.group.writes).toHaveLength(0);
    // Expired for this node, but not in replicated time: the entry itself removes the key, which is
    // a change.
    client.lines('WATCH soon', 'MULTI', 'SET b 1', 'EXEC');
    await proposedCommands();
    node.group.step();
    await client.expect(`+OK\r\n+OK\r\n${QUEUED}*-1\r\n`);
    client.lines('WATCH soon', 'MULTI', 'SET b 1', 'EXEC');
    await proposedCommands();
    node.group.step();
    await client.expect(`+OK\r\n+OK\r\n${QUEUED}*1\r\n+OK\r\n`);
  });

  test('may be in another database than the transaction', async () => {
    client.lines('WATCH a', 'SELECT 3', 'MULTI', 'SET b 1', 'EXEC');
    expect(await proposedCommands()).toEqual(['WATCH a', 'MULTI', 'SELECT 3', 'SET b 1', 'EXEC']);
    node.group.foreign('SET', 'a', 'x');
    node.group.step();
    await client.expect(`+OK\r\n+OK\r\n+OK\r\n${QUEUED}*-1\r\n`);
    await client
      .lines('WATCH a', 'SELECT 0', 'WATCH a')
      .expect('+OK\r\n+OK\r\n-ERR WATCH on keys of more than one database is not supported\r\n');
  });

  test('a connection that ends before its EXEC has run leaves no watch', async () => {
    await client.lines('WATCH a').expect('+OK\r\n');
    node.group.canReadNow = false;
    client.lines('MULTI', 'GET a', 'EXEC');
    await until(() => node.group.reads.length > 0);
    client.socket.resetAndDestroy();
    await until(() => node.server.clients.size === 0);
    expect(node.server.watches.size).toBe(0);
  });

  test('ends with the connection', async () => {
    await client.lines('WATCH a b c').expect('+OK\r\n');
    expect(node.server.watches.size).toBe(3);
    client.destroy();
    await until(() => node.server.watches.size === 0);
  });
});
