// Authentication, and ACL enforcement on every path that runs a command. test/compat/users.test.ts
// compares the rules themselves with Redis.

import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { systemClock } from '../../../../../../src/platform/time/clock.js';
import { sleep } from '../../../../../harness/waiting.js';
import { FakeConnection } from '../../../../../unit/store/server/wire.js';
import { makeServer } from '../../test-server.js';

let node: ReturnType<typeof makeServer>;
let admin: FakeConnection;
beforeEach(() => {
  // With a stopped clock, a busy machine cannot end a connection's time slice.
  node = makeServer([], { ...systemClock, monotonic: () => 0 });
  admin = connect();
});
afterEach(() => node.server.close());

function connect(remote = '127.0.0.1:5'): FakeConnection {
  const wire = new FakeConnection(remote);
  node.server.accept(wire);
  return wire;
}

/** The replies to these lines. */
async function askAll(wire: FakeConnection, ...lines: string[]): Promise<unknown[]> {
  const before = wire.replies.length;
  for (const line of lines) wire.send(`${line}\r\n`);
  while (wire.replies.length < before + lines.length) {
    node.server.flushOutputs();
    await sleep(1);
  }
  return wire.replies.slice(before);
}

async function ask(wire: FakeConnection, line: string): Promise<string> {
  return String((await askAll(wire, line))[0]);
}

async function logIn(name: string, ...rules: string[]): Promise<FakeConnection> {
  expect(await ask(admin, `ACL SETUSER ${name} on >pw ${rules.join(' ')}`)).toBe('OK');
  const wire = connect();
  expect(await ask(wire, `AUTH ${name} pw`)).toBe('OK');
  return wire;
}

describe('a user', () => {
  it('logs in with AUTH or HELLO, unless disabled or the password is wrong', async () => {
    const wire = await logIn('ann', '+@all', '~*');
    expect(await ask(wire, 'ACL WHOAMI')).toBe('ann');
    expect(await ask(wire, 'CLIENT INFO')).toContain('user=ann');
    const other = connect();
    expect(await ask(other, 'AUTH ann no')).toMatch(/^.*WRONGPASS invalid username-password pair/);
    expect(await ask(other, 'AUTH nobody pw')).toMatch(/WRONGPASS/);
    expect(await ask(other, 'HELLO 2 AUTH ann pw SETNAME x')).toContain('server,redis');
    expect(await ask(other, 'ACL WHOAMI')).toBe('ann');
    expect(await ask(admin, 'ACL SETUSER ann off')).toBe('OK');
    expect(await ask(other, 'PING')).toBe('PONG');
    expect(await ask(connect(), 'AUTH ann pw')).toMatch(/WRONGPASS/);
    expect(await ask(other, 'RESET')).toBe('RESET');
    expect(await ask(other, 'ACL WHOAMI')).toBe('default');
  });

  it('can log in within MULTI, but writes as the previous user until EXEC completes', async () => {
    await logIn('ann', '+@all', '~own');
    const wire = connect();
    const lines = ['MULTI', 'AUTH ann no', 'AUTH ann pw', 'SET a 1', 'EXEC', 'GET a'];
    const [failed, done, written] = (await askAll(wire, ...lines)).at(-2) as unknown[];
    expect(String(failed)).toMatch(/WRONGPASS/);
    expect([done, written].map(String)).toEqual(['OK', 'OK']);
    expect(await ask(wire, 'SET a 2')).toMatch(/NOPERM/);
  });

  it('is disconnected when deleted, after the reply if it deletes itself', async () => {
    const ann = await logIn('ann', '+@all');
    const bob = await logIn('bob');
    expect(await ask(ann, 'ACL DELUSER ann bob carl')).toBe('2');
    await sleep(5);
    expect(await ask(admin, 'ACL USERS')).toBe('default');
    expect(node.server.clients.size).toBe(1);
    bob.send('PING\r\n');
    expect(bob.replies).toHaveLength(1);
    expect(await ask(admin, 'ACL DELUSER default')).toMatch(/'default' user cannot be removed/);
  });

  it('is left unchanged by an invalid rule, which the error quotes', async () => {
    const text = await ask(admin, 'ACL SETUSER ann on <secret');
    expect(text).toMatch(/modifier '<secret': The password you are trying to remove from the user/);
    expect(await ask(admin, 'ACL GETUSER ann')).toBe('null');
    expect(await ask(admin, 'ACL SETUSER ann (+get ~a')).toMatch(/Unmatched parenthesis/);
    expect(await ask(admin, 'ACL SETUSER "a b"')).toMatch(/Usernames can't contain spaces/);
  });

  it('cannot revoke HTTP sessions by name', async () => {
    expect(await ask(admin, 'ACL DELUSER "login 0 id 9999999999999" ann')).toBe('0');
    expect(Buffer.concat(node.group.log).toString('latin1')).not.toContain('login');
  });

  it('has no password in the log', async () => {
    await logIn('ann', '>hunter2', '<hunter2');
    const log = Buffer.concat(node.group.log).toString('latin1');
    expect(log).toContain('SETUSER');
    expect(log).not.toContain('hunter2');
  });

  it('without a password on another machine may not change users or passwords', async () => {
    await ask(admin, 'ACL SETUSER open on nopass +@all ~*');
    await ask(admin, 'CONFIG SET protected-mode no');
    const remoteClient = connect('10.0.0.9:5');
    expect(await ask(remoteClient, 'AUTH open x')).toBe('OK');
    for (const line of ['ACL SETUSER open off', 'ACL DELUSER open', 'CONFIG SET requirepass x']) {
      expect(await ask(remoteClient, line)).toMatch(
        /NOPERM this needs a connection that authenticated/,
      );
    }
    const localClient = await logIn('conf', '+config');
    expect(await ask(localClient, 'CONFIG SET requirepass x')).toMatch(
      /no permissions to run the 'acl\|set/,
    );
  });
});

describe('rules are checked', () => {
  it('for each command, key and channel of a connection', async () => {
    const ann = await logIn('ann', '+get', '+set', '+config|get', '~a*', '%R~r*');
    const replies = await askAll(
      ann,
      'GET abc',
      'GET b',
      'GET r',
      'SET r 1',
      'DEL abc',
      'CONFIG GET port',
      'CONFIG RESETSTAT',
    );
    expect(replies.map(String)).toEqual([
      'null',
      'ReplyError: NOPERM No permissions to access a key',
      'null',
      'ReplyError: NOPERM No permissions to access a key',
      "ReplyError: NOPERM User ann has no permissions to run the 'del' command",
      'port,6379',
      "ReplyError: NOPERM User ann has no permissions to run the 'config|resetstat' command",
    ]);
    expect(node.group.keyspace.database(0).size).toBe(0);
  });

  it('when a command is queued by MULTI, and again by EXEC', async () => {
    const ann = await logIn('ann', '+@all', '-del', '~*');
    const refused = await askAll(ann, 'MULTI', 'SET a 1', 'DEL a', 'EXEC');
    expect(refused.map(String).slice(2)).toEqual([
      expect.stringContaining("no permissions to run the 'del' command"),
      expect.stringContaining('EXECABORT'),
    ]);
    for (const others of [['SET a 1'], []]) {
      await askAll(ann, 'MULTI', ...others, 'GET a', 'CLIENT ID');
      await ask(admin, 'ACL SETUSER ann -get -client|id');
      const [replies] = (await askAll(ann, 'EXEC')) as unknown[][];
      const reason = /changed between the moment.*no permission to execute the command/;
      expect(replies!.slice(-2).map(String)).toEqual([
        expect.stringMatching(reason),
        expect.stringMatching(reason),
      ]);
      expect(replies).toHaveLength(2 + others.length);
      await ask(admin, 'ACL SETUSER ann +@all -del');
    }
  });

  it('when a write is applied, if the user changed while it was in flight', async () => {
    const ann = await logIn('ann', '+@all', '~*');
    node.group.automatic = false;
    ann.send('SET a 1\r\nSET b 2\r\n');
    node.group.foreign('ACL', 'SETUSER', 'ann', 'resetkeys', '~b');
    node.group.step(2);
    ann.send('MULTI\r\nSET b 3\r\nEXEC\r\n');
    node.group.foreign('ACL', 'DELUSER', 'ann');
    node.group.step(1);
    node.server.flushOutputs();
    expect(ann.replies.slice(1).map(String)).toEqual([
      'ReplyError: NOPERM No permissions to access a key',
      'OK',
      'OK',
      'QUEUED',
      'ReplyError: NOPERM The user of this connection no longer exists',
    ]);
    expect(node.group.keyspace.database(0).size).toBe(1);
  });

  it('again when a read had to wait', async () => {
    const ann = await logIn('ann', '+get', '~*');
    node.group.automatic = false;
    node.group.canReadNow = false;
    ann.send('GET a\r\n');
    node.group.foreign('ACL', 'SETUSER', 'ann', 'resetkeys');
    node.group.step(0);
    node.group.admitReads();
    node.server.flushOutputs();
    expect(String(ann.replies.at(-1))).toMatch(/NOPERM No permissions to access a key/);
  });

  it('when a blocked client is served', async () => {
    const ann = await logIn('ann', '+blpop', '~*');
    ann.send('BLPOP l 0\r\n');
    await ask(admin, 'ACL SETUSER ann resetkeys');
    await ask(admin, 'RPUSH l x');
    while (ann.replies.length < 2) await sleep(1);
    expect(String(ann.replies.at(-1))).toMatch(/NOPERM No permissions to access a key/);
    expect(await ask(admin, 'LLEN l')).toBe('1');
    expect(await ask(admin, 'ACL LOG')).toMatch(
      /reason,key,context,toplevel,object,l,username,ann/,
    );
  });

  it('for channels, and a subscriber that loses access is disconnected', async () => {
    const ann = await logIn('ann', '+@pubsub', '&a*', '&b', '&p?');
    expect(await ask(ann, 'PUBLISH a 1')).toBe('0');
    expect(await ask(ann, 'SPUBLISH c 1')).toMatch(/NOPERM No permissions to access a channel/);
    expect(await ask(ann, 'PSUBSCRIBE a')).toMatch(/No permissions to access a channel/);
    expect(await ask(ann, 'PSUBSCRIBE p?')).toMatch(/psubscribe/);
    const others = [await logIn('ann'), await logIn('ann'), await logIn('ann')];
    for (const [at, name] of ['abc', 'b', 'b'].entries()) {
      expect(await ask(others[at]!, `SUBSCRIBE ${name}`)).toMatch(/subscribe/);
    }
    expect(await ask(others[2]!, 'UNSUBSCRIBE')).toMatch(/unsubscribe/);
    await ask(admin, 'ACL SETUSER ann resetchannels &a* &p?');
    await sleep(5);
    const { clients } = node.server;
    expect([...clients.keys()]).toEqual([1, 2, 3, 5]);
  });

  it('for the patterns of SORT, which may read any key', async () => {
    const ann = await logIn('ann', '+sort', '~a');
    await ask(admin, 'RPUSH a 1 2');
    expect(await ask(ann, 'SORT a')).toBe('1,2');
    expect(await ask(ann, 'SORT a BY nosort')).toBe('1,2');
    expect(await ask(ann, 'SORT a BY w_*')).toMatch(/BY option of SORT denied due to insufficient/);
    expect(await ask(ann, 'SORT a GET x*')).toMatch(/GET option of SORT denied/);
    expect(await ask(ann, 'SORT a STORE b')).toMatch(/No permissions to access a key/);
    await ask(admin, 'ACL SETUSER ann %R~*');
    expect(await ask(ann, 'SORT a BY w_*')).toBe('1,2');
  });
});

describe('ACL LOG', () => {
  it("lists this node's denials, merging identical entries", async () => {
    const ann = await logIn('ann', '+set', '+multi', '~a');
    await askAll(ann, 'GET a', 'GET a', 'SET secret 1', 'MULTI', 'SET secret 1');
    await ask(connect(), 'AUTH ann wrong');
    const [entries] = (await askAll(admin, 'ACL LOG')) as [unknown[][]];
    const shown = entries.map((entry) => [1, 3, 5, 7, 9].map((at) => entry[at]));
    expect(shown).toEqual([
      [1, 'auth', 'toplevel', 'auth', 'ann'],
      [1, 'key', 'multi', 'secret', 'ann'],
      [1, 'key', 'toplevel', 'secret', 'ann'],
      [2, 'command', 'toplevel', 'get', 'ann'],
    ]);
    expect(await ask(admin, 'INFO stats')).toMatch(
      /denied_auth:1\r\nacl_access_denied_cmd:2\r\nacl_access_denied_key:2/,
    );
    expect(await askAll(admin, 'ACL LOG 1')).toMatchObject([{ length: 1 }]);
    await ask(admin, 'CONFIG SET acllog-max-len 2');
    expect(await askAll(admin, 'ACL LOG')).toMatchObject([{ length: 2 }]);
    expect(await askAll(admin, 'ACL LOG RESET', 'ACL LOG')).toEqual(['OK', []]);
  });
});
