// CLIENT and its subcommands.

import { beforeEach, describe, expect, it, vi } from 'vitest';
import { UserRules } from '../../../../../src/store/machine/acl/user-rules.js';
import { User } from '../../../../../src/store/machine/acl/users.js';
import { OK } from '../../../../../src/store/resp/reply.js';
import { DEFERRED, NO_REPLY } from '../../../../../src/store/server/command.js';
import { allCommands } from '../../../../../src/store/server/commands/registry.js';
import { plain } from '../../../../harness/plain-reply.js';
import { LEADER } from '../fake-group.js';
import { errorOf, type FakeClient, FakeServer } from '../fake-server.js';

let server: FakeServer;
let caller: FakeClient;

beforeEach(() => {
  server = new FakeServer();
  caller = server.connect();
  server.group.current = { ...LEADER, peers: [] };
});

const run = (...args: string[]): ReturnType<FakeServer['run']> => server.run(caller, ...args);

describe('CLIENT LIST and INFO', () => {
  it('prints the fields of Valkey 9 in its order', () => {
    caller.metadata.name = 'worker';
    caller.metadata.libName = 'ioredis';
    expect(plain(run('client', 'info'))).toBe(
      'id=1 addr=127.0.0.1:40001 laddr=127.0.0.1:6379 fd=-1 name=worker age=5 idle=1 ' +
        'flags=N capa= db=0 sub=0 psub=0 ssub=0 multi=-1 watch=0 qbuf=0 qbuf-free=0 argv-mem=0 ' +
        'multi-mem=0 rbs=0 rbp=0 obl=0 oll=0 omem=0 tot-mem=0 events=r cmd=client|list user=default redir=-1 resp=2 ' +
        'lib-name=ioredis lib-ver= tot-net-in=0 tot-net-out=0 tot-cmds=0\n',
    );
  });

  it('marks subscribers, transactions and properties', () => {
    const other = server.connect();
    Object.assign(other.subscriptions, { channels: 1, patterns: 2, shardChannels: 0 });
    other.inMulti = true;
    other.queuedCommands = 4;
    other.metadata.noEvict = true;
    expect(plain(run('client', 'list', 'id', '2'))).toMatch(
      / flags=Pxe capa= db=0 sub=1 psub=2 ssub=0 multi=4 /,
    );
  });

  it('stays parseable when user names contain unusual whitespace', () => {
    // ACL SETUSER accepts these characters, but Python treats some as line breaks.
    const unusualNames = ['a\u2028b', 'a\u0085b', 'a\x1cb', 'a\u00a0b', '\x9b1m'];
    for (const name of ['Zoë', 'a=b', ...unusualNames]) {
      caller.auth.user = new User(
        9,
        Buffer.from(name).latin1Slice(),
        new UserRules(allCommands),
        0,
      );
      const line = Buffer.from(String(plain(run('client', 'list'))), 'latin1').toString();
      const shown = / user=(\S*) redir=/.exec(line)![1]!;
      expect(shown).toEqual(unusualNames.includes(name) ? expect.stringMatching(/^[!-~]+$/) : name);
      expect(line.trim().split(/[\s\p{C}\p{Z}]/u)).toHaveLength(35);
    }
  });

  it('filters by type and id', () => {
    server.connect().subscriptions.channels = 1;
    server.connect();
    const ids = (...args: string[]): string[] =>
      [...String(plain(run('client', 'list', ...args))).matchAll(/^id=(\d+) /gm)].map((m) => m[1]!);
    expect(ids()).toEqual(['1', '2', '3']);
    expect(ids('type', 'normal')).toEqual(['1', '3']);
    expect(ids('type', 'PUBSUB')).toEqual(['2']);
    expect(ids('type', 'replica')).toEqual([]);
    expect(ids('id', '3', '99', '1')).toEqual(['3', '1']);
    expect(errorOf(run('client', 'list', 'type', 'constructor'))).toBe(
      "ERR Unknown client type 'constructor'",
    );
    expect(errorOf(run('client', 'list', 'id', 'x'))).toBe('ERR Invalid client ID');
    expect(errorOf(run('client', 'list', 'id'))).toBe('ERR syntax error');
  });
});

describe('the filters of CLIENT LIST', () => {
  it.each([
    [['name', 'worker'], ['2']],
    [
      ['not-name', 'worker'],
      ['1', '3'],
    ],
    [['name', ''], []],
    [['lib-name', ''], []],
    [['lib-ver', ''], []],
    [
      ['not-name', ''],
      ['1', '2', '3'],
    ],
    [['db', '3'], ['3']],
    [
      ['flags', 'N'],
      ['1', '3'],
    ],
    [['flags', 'eT'], []],
    [['flags', 'P', 'type', 'pubsub'], ['2']],
    [['lib-name', 'jobs', 'lib-ver', '7'], ['3']],
    [
      ['skipme', 'yes'],
      ['2', '3'],
    ],
    [['not-id', '1', '2'], ['3']],
    [['capa', 'r'], ['3']],
    [['name', 'x', 'name', 'worker'], ['2']],
    [['idle', '999999'], []],
  ])('select the clients that match %j', (filter, expected) => {
    const worker = server.connect();
    worker.metadata.name = 'worker';
    worker.subscriptions.channels = 1;
    const other = server.connect();
    other.select(3);
    Object.assign(other.metadata, { libName: 'jobs', libVersion: '7', followsRedirects: true });
    const lines = String(plain(run('client', 'list', ...filter)));
    expect([...lines.matchAll(/^id=(\d+) /gm)].map((match) => match[1])).toEqual(expected);
  });

  it.each([
    [['flags', 'NZ'], 'ERR Unknown flags found in the provided filter: Z'],
    [['capa', 'x'], 'ERR Unknown capa found in the provided filter: x'],
    [['db', '16'], 'ERR DB number should be between 0 and 15'],
    [['idle', '0'], 'ERR idle should be greater than 0'],
  ])('refuse %j', (filter, error) => {
    expect(errorOf(run('client', 'list', ...filter))).toBe(error);
  });
});

describe('CLIENT SETNAME and SETINFO', () => {
  it('accept printable characters only', () => {
    expect(run('client', 'getname')).toBeNull();
    expect(run('client', 'setname', 'a:b')).toBe(OK);
    expect(run('client', 'getname')).toBe('a:b');
    expect(errorOf(run('client', 'setname', 'a b'))).toBe(
      'ERR Client names cannot contain spaces, newlines or special characters.',
    );
    expect(run('client', 'setname', '')).toBe(OK);
    expect(run('client', 'getname')).toBeNull();
    expect(run('client', 'setinfo', 'LIB-VER', '5.0')).toBe(OK);
    expect(caller.metadata.libVersion).toBe('5.0');
    expect(errorOf(run('client', 'setinfo', 'lib-name', 'a\n'))).toBe(
      'ERR lib-name cannot contain spaces, newlines or special characters.',
    );
    expect(errorOf(run('client', 'setinfo', 'x', 'y'))).toBe("ERR Unrecognized option 'x'");
  });
});

describe('CLIENT KILL', () => {
  it('closes a client by address in the legacy form, including the caller', () => {
    const other = server.connect();
    expect(run('client', 'kill', other.remote)).toBe(OK);
    expect(other.closed).toBe('now');
    expect(run('client', 'kill', caller.remote)).toBe(OK);
    expect(caller.closesAfterReply).toBe(true);
    expect(errorOf(run('client', 'kill', '9.9.9.9:1'))).toBe('ERR No such client');
  });

  it('returns how many connections matched all filters, without the caller by default', () => {
    const other = server.connect();
    expect(run('client', 'kill', 'type', 'normal')).toBe(1);
    expect(other.closed).toBe('now');
    expect(caller.closesAfterReply).toBe(false);
    expect(run('client', 'kill', 'id', '1', 'skipme', 'no')).toBe(1);
    expect(caller.closesAfterReply).toBe(true);
    expect(run('client', 'kill', 'id', '2', 'addr', caller.remote)).toBe(0);
    expect(run('client', 'kill', 'laddr', caller.local, 'user', 'default')).toBe(1);
    expect(run('client', 'kill', 'maxage', '6')).toBe(0);
    expect(run('client', 'kill', 'maxage', '5')).toBe(1);
  });

  it.each([
    [['id', '0'], 'ERR client-id should be greater than 0'],
    [['id', '10', 'wrong'], 'ERR syntax error'],
    [['id', '10', 'wrong', '1'], 'ERR syntax error'],
    [['type', 'x'], "ERR Unknown client type 'x'"],
    [['user', 'bob'], "ERR No such user 'bob'"],
    [['skipme', 'maybe'], 'ERR syntax error'],
    [['scope', 'world'], 'ERR SCOPE must be NODE or SHARD'],
    [['addr', 'a', 'id'], 'ERR syntax error'],
    [['constructor', 'x'], 'ERR syntax error'],
  ])('refuses %j', (args, error) => {
    expect(errorOf(run('client', 'kill', ...args))).toBe(error);
  });
});

describe('CLIENT PAUSE', () => {
  it('replies once earlier writes have completed', async () => {
    server.group.waitingBytes = 10;
    expect(run('client', 'pause', '1000', 'write')).toBe(DEFERRED);
    server.clock.advance(100);
    await Promise.resolve();
    expect(caller.resolved).toEqual([]);
    server.group.waitingBytes = 0;
    await vi.waitFor(() => {
      server.clock.advance(5);
      expect(caller.resolved).toEqual([OK]);
    });
  });

  it('does not shorten or weaken a pause', () => {
    const now = server.clock.monotonic();
    expect(run('client', 'pause', '1000')).toBe(OK);
    expect(server.gates.find('pause')).toMatchObject({ until: now + 1000, mode: 'all' });
    run('client', 'pause', '500', 'write');
    expect(server.gates.find('pause')).toMatchObject({ until: now + 1000, mode: 'all' });
    run('client', 'unpause');
    expect(server.gates.find('pause')).toBeUndefined();
    run('client', 'pause', '500', 'WRITE');
    expect(server.gates.find('pause')).toMatchObject({ until: now + 500, mode: 'write' });
    expect(errorOf(run('client', 'pause', 'x'))).toBe(
      'ERR timeout is not an integer or out of range',
    );
    expect(errorOf(run('client', 'pause', '-1'))).toBe('ERR timeout is negative');
    expect(errorOf(run('client', 'pause', '1', 'reads'))).toBe(
      'ERR CLIENT PAUSE mode must be WRITE or ALL',
    );
  });
});

describe('CLIENT REPLY', () => {
  it('turns replies off, on, and skips one', () => {
    expect(run('client', 'reply', 'skip')).toBe(NO_REPLY);
    expect(caller.replyMode.sending).toBe('skip');
    caller.replyMode.sending = 'on';
    expect(run('client', 'reply', 'off')).toBe(NO_REPLY);
    expect(run('client', 'reply', 'skip')).toBe(NO_REPLY);
    expect(caller.replyMode.sending).toBe('off');
    expect(run('client', 'reply', 'on')).toBe(OK);
    expect(caller.replyMode.sending).toBe('on');
    expect(errorOf(run('client', 'reply', 'x'))).toBe('ERR syntax error');
  });
});

describe('CLIENT NO-EVICT, NO-TOUCH, UNBLOCK, CAPA', () => {
  it("set the client's flags", () => {
    expect(run('client', 'no-evict', 'ON')).toBe(OK);
    expect(run('client', 'no-touch', 'on')).toBe(OK);
    expect([caller.metadata.noEvict, caller.metadata.noTouch]).toEqual([true, true]);
    run('client', 'no-touch', 'off');
    expect(caller.metadata.noTouch).toBe(false);
    expect(errorOf(run('client', 'no-touch', 'x'))).toBe('ERR syntax error');
    expect(run('client', 'capa', 'redirect')).toBe(OK);
  });

  it('UNBLOCK returns 0 for a client that is not blocked', () => {
    const other = server.connect();
    expect(run('client', 'unblock', '2')).toBe(0);
    other.allowUnblock((how) => other.resolve(how));
    expect(run('client', 'unblock', '2', 'ERROR')).toBe(1);
    expect(other.resolved).toEqual(['error']);
    expect(run('client', 'unblock', '77')).toBe(0);
    expect(errorOf(run('client', 'unblock', 'x'))).toBe(
      'ERR value is not an integer or out of range',
    );
    expect(errorOf(run('client', 'unblock', '1', 'x'))).toBe(
      'ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR',
    );
  });
});
