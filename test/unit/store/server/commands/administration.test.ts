// SAVE, BGSAVE, SHUTDOWN and other admin commands, against a fake Raft group.

import { beforeEach, describe, expect, it } from 'vitest';
import { encodeReply } from '../../../../../src/store/resp/encoder.js';
import { OK, type Reply } from '../../../../../src/store/resp/reply.js';
import { DEFERRED, NO_REPLY } from '../../../../../src/store/server/command.js';
import { CommandStats } from '../../../../../src/store/server/monitoring/stats.js';
import { plain } from '../../../../harness/plain-reply.js';
import { setConfig } from '../../../../harness/settings.js';
import { LEADER, NOW } from '../fake-group.js';
import { errorOf, type FakeClient, FakeServer } from '../fake-server.js';

let server: FakeServer;
let caller: FakeClient;

beforeEach(() => {
  server = new FakeServer();
  caller = server.connect();
});

const run = (...args: string[]): ReturnType<FakeServer['run']> => server.run(caller, ...args);
const becomeFollower = (): void => {
  server.group.current = {
    ...LEADER,
    role: 'Follower',
    leaderId: 'node-2',
    leaderAddress: '10.0.0.2:6379',
  };
};

describe('SAVE, BGSAVE, BGREWRITEAOF, LASTSAVE', () => {
  it('SAVE replies when the snapshot is complete or has failed', async () => {
    expect(run('save')).toBe(DEFERRED);
    server.group.finishSnapshot();
    await Promise.resolve();
    expect(caller.resolved).toEqual([OK]);
    run('save');
    server.group.finishSnapshot(new Error('disk\nfull'));
    await new Promise(setImmediate);
    expect(encodeReply(caller.resolved[1]!, 2)).toBe('-ERR Snapshot failed: disk full\r\n');
  });

  it('BGSAVE and BGREWRITEAOF start a snapshot, which may fail', async () => {
    expect(plain(run('bgsave'))).toBe('Background saving started');
    server.group.finishSnapshot(new Error('disk full'));
    await new Promise(setImmediate);
    expect(plain(run('bgsave', 'SCHEDULE'))).toBe('Background saving started');
    expect(plain(run('bgrewriteaof'))).toBe('Background append only file rewriting started');
    expect(server.group.snapshots).toBe(3);
    expect(errorOf(run('bgsave', 'x'))).toBe('ERR syntax error');
  });

  it('BGSAVE SCHEDULE takes one snapshot after the running one', () => {
    server.group.disk = { ...server.group.disk, snapshotRunning: true };
    expect(plain(run('bgsave', 'schedule'))).toBe('Background saving scheduled');
    run('bgsave', 'schedule');
    server.clock.advance(1000);
    expect(server.group.snapshots).toBe(0);
    server.group.disk = { ...server.group.disk, snapshotRunning: false };
    server.clock.advance(1000);
    expect(server.group.snapshots).toBe(1);
  });

  it('fail while a snapshot is running', () => {
    server.group.disk = { ...server.group.disk, snapshotRunning: true };
    expect(errorOf(run('save'))).toBe('ERR Background save already in progress');
    expect(errorOf(run('bgsave'))).toBe('ERR Background save already in progress');
    expect(errorOf(run('bgrewriteaof'))).toBe(
      'ERR Background append only file rewriting already in progress',
    );
    expect(server.group.snapshots).toBe(0);
  });

  it('LASTSAVE returns the time of the last snapshot', () => {
    expect(run('lastsave')).toBe((NOW - 60_000) / 1000);
  });
});

describe('SHUTDOWN', () => {
  it('stops the node without a reply', () => {
    expect(run('shutdown', 'NOSAVE', 'now', 'force')).toBe(NO_REPLY);
    expect(run('shutdown', 'save')).toBe(NO_REPLY);
    expect(run('shutdown')).toBe(NO_REPLY);
    expect(server.shutdowns).toEqual([{ save: false }, { save: true }, { save: false }]);
  });

  it.each([
    [['x'], 'ERR syntax error'],
    [['save', 'nosave'], 'ERR syntax error'],
    [['abort', 'now'], 'ERR syntax error'],
    [['abort'], 'ERR No shutdown in progress.'],
  ])('rejects %j and keeps running', (args, error) => {
    expect(errorOf(run('shutdown', ...args))).toBe(error);
    expect(server.shutdowns).toEqual([]);
  });
});

describe('ROLE', () => {
  it('is master on the leader and slave elsewhere', () => {
    expect(run('role')).toEqual(['master', 42, [['10.0.0.2', '7000', '42']]]);
    becomeFollower();
    expect(run('role')).toEqual(['slave', '10.0.0.2', 7000, 'connected', 40]);
    server.group.current = { ...LEADER, role: 'Candidate', leaderId: '', leaderAddress: '' };
    expect(run('role')).toEqual(['slave', '?', 0, 'connect', 40]);
  });

  it('lists attached Redis replicas, as INFO does', () => {
    const one = { host: '10.0.0.9', port: 6390, offset: 90, lagSeconds: 0 } as const;
    const replicas = [
      { ...one, state: 'online' },
      { ...one, state: 'send_bulk' },
    ] as const;
    server.replication = { id: 'a', offset: 100, keptBytes: 0, replicas };
    const members = [['10.0.0.2', '7000', '100']];
    expect(run('role')).toEqual(['master', 100, [...members, ['10.0.0.9', '6390', '90']]]);
  });

  it('cannot be changed by REPLICAOF', () => {
    expect(run('replicaof', 'no', 'one')).toBe(OK);
    expect(errorOf(run('slaveof', 'h', '1'))).toMatch(/^ERR REPLICAOF is not available/);
  });
});

describe('CONFIG', () => {
  it('GET takes several patterns and returns each parameter once', () => {
    expect(plain(run('config', 'get', 'maxmemory-p*', 'MAXMEMORY-policy', 'time?ut'))).toEqual([
      'maxmemory-policy',
      'noeviction',
      'timeout',
      '0',
    ]);
  });

  it('SET changes several parameters or returns an error', () => {
    expect(run('config', 'set', 'timeout', '7', 'maxclients', '99')).toBe(OK);
    expect(server.settings.values).toMatchObject({ timeout: 7, maxclients: 99 });
    expect(errorOf(run('config', 'set', 'timeout', '7', 'maxclients'))).toBe('ERR syntax error');
    expect(errorOf(run('config', 'set', 'nosuch', '7'))).toBe(
      "ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'",
    );
  });

  it('SET slowlog-max-len shortens the slow log at once', () => {
    const client = { remote: '', metadata: { name: '' }, user: { name: 'ann' } };
    for (const key of ['a', 'b']) server.instruments.slowlog.note(['get', key], 1e9, client, NOW);
    run('config', 'set', 'slowlog-max-len', '1');
    expect(run('slowlog', 'len')).toBe(1);
  });

  it('RESETSTAT resets the count of expired hash fields', () => {
    server.group.machine.keyspace.stats.expiredFields = 3;
    run('config', 'resetstat');
    expect(plain(run('info', 'stats'))).toContain('expired_subkeys:0');
  });

  it('RESETSTAT resets counters', () => {
    server.group.keyspace.stats.hits = 5;
    expect(run('config', 'resetstat')).toBe(OK);
    expect(server.group.keyspace.stats.hits).toBe(0);
    expect(server.stats).toMatchObject({
      commandsProcessed: 0,
      connectionsReceived: 0,
      bytesIn: 0,
    });
    expect(server.stats.errors.size).toBe(0);
  });

  it('REWRITE fails without a configuration file', () => {
    expect(errorOf(run('config', 'rewrite'))).toBe(
      'ERR The server is running without a config file',
    );
  });
});

describe('SLOWLOG and LATENCY', () => {
  it('SLOWLOG GET returns entries with six fields', () => {
    server.instruments.slowlog.note(
      ['get', 'a'],
      12_345,
      { remote: 'h:1', metadata: { name: 'n' }, user: { name: 'ann' } },
      NOW,
    );
    expect(run('slowlog', 'get')).toEqual([[0, NOW / 1000, 12_345, ['get', 'a'], 'h:1', 'n']]);
    expect(run('slowlog', 'get', '0')).toEqual([]);
    for (const bad of ['-2', 'x']) {
      expect(errorOf(run('slowlog', 'get', bad))).toBe(
        'ERR count should be greater than or equal to -1',
      );
    }
    expect(run('slowlog', 'reset')).toBe(OK);
    expect(run('slowlog', 'len')).toBe(0);
  });

  it('LATENCY returns events, histograms and a report', () => {
    expect(plain(run('latency', 'doctor'))).toContain('latency-monitor-threshold');
    run('config', 'set', 'latency-monitor-threshold', '10');
    server.instruments.latency.note('command', 55, NOW);
    server.instruments.latency.note('command', 20, NOW + 1000);
    expect(run('latency', 'latest')).toEqual([['command', NOW / 1000 + 1, 20, 55]]);
    expect(run('latency', 'history', 'command')).toEqual([
      [NOW / 1000, 55],
      [NOW / 1000 + 1, 20],
    ]);
    expect(run('latency', 'history', 'x')).toEqual([]);
    expect(plain(run('latency', 'graph', 'command'))).toContain('high 55 ms, low 20 ms');
    expect(errorOf(run('latency', 'graph', 'x'))).toBe("ERR No samples available for event 'x'");
    expect(plain(run('latency', 'doctor'))).toMatch(/command: 2 events, mean 37.5 ms, worst 55 ms/);
    expect(run('latency', 'reset', 'command')).toBe(1);
    expect(run('latency', 'latest')).toEqual([]);
  });

  it('LATENCY HISTOGRAM expands a container command to its subcommands', () => {
    for (const name of ['get', 'config|get', 'config|set']) {
      const stats = new CommandStats('read');
      stats.latency.record(15);
      server.stats.commands.set(name, stats);
    }
    const one = ['calls', 1, 'histogram_usec', [16, 1]];
    expect(plain(run('latency', 'histogram', 'GET', 'nosuch'))).toEqual(['get', one]);
    expect(plain(run('latency', 'histogram', 'config'))).toEqual([
      'config|get',
      one,
      'config|set',
      one,
    ]);
    expect(plain(run('latency', 'histogram'))).toHaveLength(6);
  });
});

describe('DEBUG, ACL', () => {
  it('DEBUG SLEEP delays one connection, which may close meanwhile', () => {
    expect(run('debug', 'sleep', '0.5')).toBe(DEFERRED);
    server.clock.advance(499);
    expect(caller.resolved).toEqual([]);
    server.clock.advance(1);
    expect(caller.resolved).toEqual([OK]);
    run('debug', 'sleep', '0.5');
    server.clients.delete(caller.id);
    server.clock.advance(1000);
    expect(caller.resolved).toEqual([OK]);
    for (const bad of ['x', '-1', '1e9', 'inf']) {
      expect(errorOf(run('debug', 'sleep', bad))).toMatch(/^ERR DEBUG SLEEP takes seconds/);
    }
    caller.inMulti = true;
    expect(errorOf(run('debug', 'sleep', '1.5'))).toMatch(/from 0 to 1 here$/);
    const before = performance.now();
    expect(run('debug', 'sleep', '0.02')).toBe(OK);
    expect(performance.now() - before).toBeGreaterThan(19);
  });

  it('DEBUG SET-ACTIVE-EXPIRE switches between active and lazy expiry', () => {
    const { group } = server;
    expect(run('debug', 'set-active-expire', '0')).toBe(OK);
    expect([group.activeExpiry, server.expiresOnRead]).toEqual([false, true]);
    expect(run('debug', 'set-active-expire', '1')).toBe(OK);
    expect([group.activeExpiry, server.expiresOnRead]).toEqual([true, false]);
  });

  it('DEBUG RELOAD answers when a snapshot has been read back', async () => {
    const { group, clock } = server;
    const lastReply = async (): Promise<unknown> => {
      await new Promise(setImmediate);
      return caller.resolved.at(-1);
    };
    group.disk = { ...group.disk, snapshotRunning: true };
    expect(run('debug', 'reload')).toBe(DEFERRED);
    expect(await lastReply()).toBeUndefined();
    expect(group.snapshots).toBe(0);
    group.disk = { ...group.disk, snapshotRunning: false };
    clock.advance(10);
    await lastReply();
    group.finishSnapshot();
    expect(await lastReply()).toBe(OK);
    run('debug', 'loadaof');
    await lastReply();
    group.finishSnapshot(new Error('the digest differs'));
    expect(plain((await lastReply()) as Reply)).toEqual({
      error: 'ERR Snapshot failed: the digest differs',
    });
    group.keyspace.database(0).set('a', 'b');
    for (const [words, reply] of [
      [['noflush'], { error: expect.stringMatching(/^ERR Error trying to load the RDB dump/) }],
      [['noflush', 'merge'], 'OK'],
      [['nosave', 'noflush', 'merge'], 'OK'],
    ] as const) {
      run('debug', 'reload', ...words);
      await lastReply();
      group.finishSnapshot();
      expect(plain((await lastReply()) as Reply)).toEqual(reply);
    }
    expect(errorOf(run('debug', 'reload', 'x'))).toMatch(/^ERR DEBUG RELOAD only supports/);
  });

  it('DEBUG rejects unknown subcommands', () => {
    expect(plain(run('debug', 'protocol', 'array'))).toEqual([0, 1, 2]);
    expect(errorOf(run('debug', 'protocol', 'constructor'))).toMatch(/^ERR Wrong protocol type/);
    expect(errorOf(run('debug', 'error', 'MY\r\nerror'))).toBe('MY error');
    expect(run('debug', 'replybuffer', 'peak-reset-time', '1')).toBe(OK);
    expect(errorOf(run('debug', 'segfault'))).toBe(
      "ERR unknown subcommand 'segfault'. Try DEBUG HELP.",
    );
  });

  it('ACL describes the default user', () => {
    expect(run('acl', 'whoami')).toBe('default');
    expect(run('acl', 'users')).toEqual(['default']);
    expect(run('acl', 'list')).toEqual(['user default on nopass sanitize-payload ~* &* +@all']);
    run('config', 'set', 'requirepass', 'pw');
    server.group.step();
    const hash = '30c952fab122c3f9759f02a6d95c3758b246b4fee239957b2d4fee46e26170c4';
    expect(run('acl', 'list')).toEqual([`user default on sanitize-payload #${hash} ~* &* +@all`]);
    expect(plain(run('acl', 'getuser', 'bob'))).toBeNull();
    expect(run('acl', 'cat', 'dangerous')).toContain('config|set');
    expect(run('acl', 'cat', 'dangerous')).not.toContain('config');
    expect(errorOf(run('acl', 'cat', 'zz'))).toBe("ERR Unknown category 'zz'");
    expect(run('acl', 'genpass', '5')).toMatch(/^[0-9a-f]{2}$/);
    expect(run('acl', 'genpass')).toMatch(/^[0-9a-f]{64}$/);
    expect(errorOf(run('acl', 'genpass', '5000'))).toMatch(/up to 4096$/);
    expect(run('acl', 'dryrun', 'default', 'config', 'get', 'x')).toBe(OK);
  });
});

describe('MEMORY, TIME, LOLWUT', () => {
  it('MEMORY STATS returns sizes', () => {
    server.group.keyspace.database(3).set('a', 'b');
    const stats = plain(run('memory', 'stats')) as unknown[];
    const value = (name: string): unknown => stats[stats.indexOf(name) + 1];
    expect(value('total.allocated')).toBe(50 * 2 ** 20);
    expect(value('keys.count')).toBe(1);
    expect(value('dataset.bytes')).toBe(server.group.keyspace.bytes);
    expect(value('db.3')).toEqual([
      'keys.count',
      1,
      'expires.count',
      0,
      'overhead.hashtable.main',
      0,
      'overhead.hashtable.expires',
      0,
    ]);
    expect(value('fragmentation')).toBe('2');
  });

  it('MEMORY DOCTOR reports problems', () => {
    expect(plain(run('memory', 'doctor'))).toBe('No memory problems were found.\n');
    server.group.keyspace.database(0).set('a', 'x'.repeat(1000));
    setConfig(server.settings, ['maxmemory', '1kb']);
    expect(plain(run('memory', 'doctor'))).toMatch(/^Data takes 1\.\d\dK of maxmemory 1\.00K/);
    expect(run('memory', 'purge')).toBe(OK);
    expect(plain(run('memory', 'malloc-stats'))).toContain('heap_used: ');
  });

  it('TIME returns seconds and microseconds', () => {
    expect(run('time')).toEqual([String(NOW / 1000), '0']);
    expect(plain(run('lolwut'))).toBe('Redis ver. 7.2.4 (Helios 0.1.0)\n');
  });
});
