// Change feeds in one state machine: definitions, events, memory and snapshots.

import { rmSync } from 'node:fs';
import { afterAll, describe, expect, it } from 'vitest';
import { FEEDS_MAX } from '../../../../../src/store/commands/feeds/definition.js';
import { evictionClasses } from '../../../../../src/store/server/eviction/evictable-keys.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { plain } from '../../../../harness/plain-reply.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';
import { eventsOf, machineWith, run, runAll } from './feed-machine.js';

const CREATE = 'FEED CREATE events PREFIX k';
const SMALL = `${CREATE} VALUES 8 MAXSIZE 16kb`;
const OVERWRITE_OFTEN = "for i = 1, 2000 do redis.call('SET', 'k', 'v') end";

const directory = temporaryDirectory();
afterAll(() => rmSync(directory, { recursive: true }));

describe('FEED', () => {
  it('creates a feed with defaults, idempotently, and deletes it with its stream', () => {
    const lone = machineWith(CREATE, 'SET k v', CREATE);
    expect(String(run(lone, 'FEED LIST'))).toMatch(
      /^stream,events,db,0,prefix,k,events,A,maxsize,4194304,values,0,size,\d+,length,1,seq,1$/,
    );
    expect([run(lone, 'FEED DELETE events'), run(lone, 'FEED DELETE k')]).toEqual([1, 0]);
    expect(run(lone, 'DEL k events')).toBe(1);
    expect(run(lone, 'FEED LIST')).toEqual([]);
    expect(lone.machine.keyspace.bytes).toBe(0);
  });

  it.each([
    ['f EVENTS x', 'PREFIX is required'],
    ['f PREFIX k*', 'not a pattern'],
    ['f PREFIX a PREFIX b', 'PREFIX is given twice'],
    ['f PREFIX k MAXLEN 5', "unknown option 'MAXLEN'"],
    ['f PREFIX k VALUES', 'VALUES needs a value'],
    ['f PREFIX k VALUES 16385 MAXSIZE 256mb', 'at most 16kb'],
    ['f PREFIX k VALUES 5kb MAXSIZE 16kb', 'a quarter of MAXSIZE'],
    ['f PREFIX k EVENTS expired', 'class letters'],
    ['f PREFIX k MAXSIZE -1', 'must be a size'],
    ['f PREFIX k MAXSIZE 1constructor', 'must be a size'],
    ['f PREFIX k MAXSIZE 1kb', 'between'],
    ['f PREFIX k MAXSIZE 1gb', 'between'],
    [`f PREFIX ${'k'.repeat(257)}`, 'PREFIX is longer'],
    [`${'f'.repeat(257)} PREFIX k`, 'key is longer'],
    ['helios:audit PREFIX k', 'reserved key'],
    ['used PREFIX k', 'key already exists'],
    ['events PREFIX other', 'with other options'],
  ])('names the cause of bad definition %#', (words, cause) => {
    const lone = machineWith(CREATE, 'SET used 1');
    expect(run(lone, `FEED CREATE ${words}`)).toContain(cause);
    expect(run(lone, 'FEED LIST')).toHaveLength(1);
  });

  it('limits the number of feeds', () => {
    const lines = Array.from({ length: FEEDS_MAX }, (_, at) => `FEED CREATE f${at} PREFIX k`);
    expect(run(machineWith(...lines), CREATE)).toContain('at most 256 feeds');
  });

  it.each([
    ['resetkeys %W~events %R~k*', 'OK'],
    ['resetkeys %W~events %R~*', 'OK'],
    ['resetkeys %R~events ~k*', 'NOPERM'],
    ['resetkeys ~events %W~k*', 'NOPERM'],
    ['resetkeys ~events ~k ~k? ~k1* ~[k*', 'NOPERM'],
    ['-@admin', 'NOPERM'],
    ['-@all +@read +@write +@stream', 'NOPERM'],
    ['db=1', 'NOPERM'],
  ])('answers a user with the rules %s with %s', (rules, code) => {
    expect(run(machineWith(`ACL SETUSER default ${rules}`), CREATE)).toContain(code);
  });

  it('does not exist for ACL rules, scripts and snapshots at feature level 4', () => {
    const lone = new LoneMachine();
    lone.raise(4);
    for (const name of ['feed', 'feed|help', 'feed|create']) {
      expect(run(lone, `ACL SETUSER u +${name}`)).toContain('Unknown command');
    }
    expect(run(lone, "EVAL return(redis.call('COMMAND','INFO','feed')) 0")).toEqual([null]);
    expect(Object.keys(lone.machine.dumpState().parts).join()).not.toContain('feeds');
  });
});

describe('events', () => {
  it('carry short string values, and the last value of a removed key', () => {
    const lone = machineWith(SMALL, 'MSET k1 12345678 k2 123456789 other 1', 'RENAME k1 k3');
    runAll(lone, 'DEL k3', 'SET k4 v PX 5', 'INCR k5', 'LPUSH k6 a', 'LPOP k6');
    lone.time += 5;
    run(lone, 'EVICT k5');
    expect(eventsOf(lone)).toEqual([
      '1 set k1 string 12345678',
      '2 set k2 string',
      '3 rename_from k1 string 12345678',
      '4 rename_to k3 string 12345678',
      '5 del k3 string 12345678',
      '6 set k4 string v',
      '7 expire k4 string v',
      '8 incrby k5 string 1',
      '9 lpush k6 list',
      '10 lpop k6 list',
      '11 del k6 list',
      '12 expired k4 string v',
      '13 evicted k5 string 1',
    ]);
  });

  it('reach every matching feed, but never cover reserved keys, streams or other databases', () => {
    const lone = machineWith('FEED CREATE long PREFIX kz VALUES 9', `${CREATE} EVENTS gn`);
    lone.write('FEED', 'CREATE', 'all', 'PREFIX', '');
    runAll(lone, 'FEED CREATE k-feed PREFIX ka', 'MSET kz 1 a 2 k:proxy-key 3', 'DEL kz');
    run(lone, 'SET kz 1', 1);
    run(lone, 'FEED DELETE k-feed');
    expect(eventsOf(lone, 'long')).toEqual(['1 set kz string 1', '2 del kz string 1']);
    expect(eventsOf(lone)).toEqual(['1 new kz string', '2 del kz string']);
    expect(eventsOf(lone, 'all')).toEqual(['1 set kz string', '2 set a string', '3 del kz string']);
  });

  it.each(['SET k new', 'SETNX k new', 'RENAME set k', 'SUNIONSTORE k set', 'DEL k', 'EVICT k'])(
    'report the expiry of an unreclaimed key before %s',
    (line) => {
      const lone = machineWith(SMALL, 'SET k old PX 9', 'SADD set a');
      lone.pipeline(Array.from({ length: 300 }, (_, at) => ['SET', `a${at}`, '', 'PX', '1']));
      lone.time += 9;
      run(lone, line);
      expect(eventsOf(lone)[2]).toBe('3 expired k string old');
    },
  );

  it('are visible to the next command of a transaction, and stay if a script fails', () => {
    const lone = machineWith(CREATE);
    const commands = ['SET k 1', 'XLEN events'].map((line) => line.split(' '));
    expect(plain(lone.transaction(commands))).toEqual(['OK', 1]);
    const script = "redis.call('DEL','k');redis.call('DEL','events')";
    expect(run(lone, `EVAL ${script} 0`)).toContain('stream of a change feed');
    expect(eventsOf(lone)).toHaveLength(2);
  });

  it('omit mail values that can be on disk', () => {
    const lone = machineWith(`${CREATE} VALUES 4kb`, `SET k{q}:job:1 ${'x'.repeat(2000)}`);
    run(lone, 'DEL k{q}:job:1');
    expect(eventsOf(lone)).toEqual(['1 set k{q}:job:1 string', '2 del k{q}:job:1 string']);
  });

  it('omit a key that is too long for the stream', () => {
    const lone = machineWith(SMALL, 'SET k 1', `SET ${'k'.repeat(20_000)} 1`);
    expect(eventsOf(lone)).toEqual(['1 set k string 1', '2 set']);
  });

  it('keep their numbers after XTRIM and a flush, and consumer groups survive', () => {
    const lone = machineWith(CREATE, 'XGROUP CREATE events g $', 'SET k 1');
    runAll(lone, 'XTRIM events MAXLEN 0', 'SET k 2');
    run(lone, 'FLUSHDB', 1);
    expect(eventsOf(lone)).toEqual(['2 set k string']);
    runAll(lone, 'FLUSHALL', 'SET k 3');
    expect(eventsOf(lone)).toEqual(['3 flushdb', '4 set k string']);
    expect(String(run(lone, 'XREADGROUP GROUP g c STREAMS events >'))).toContain('flushdb');
  });

  it('stay in their database after SWAPDB, and no other database can replace the stream', () => {
    const lone = machineWith(CREATE, 'SET k 1');
    run(lone, 'SET events x', 1);
    expect(run(lone, 'SWAPDB 0 1')).toContain("would replace a feed's stream");
    expect(run(lone, 'COPY events events DB 0 REPLACE', 1)).toContain('stream of a change feed');
    expect(run(lone, 'COPY events events DB 3')).toBe(1);
    run(lone, CREATE, 2);
    runAll(lone, 'SWAPDB 0 2', 'SWAPDB 4 0');
    expect(eventsOf(lone)).toEqual(['1 set k string', '2 swapdb', '3 swapdb']);
    expect([2, 4].map((db) => run(lone, 'XLEN events', db))).toEqual([1, 0]);
  });
});

describe('memory', () => {
  it('is reserved by FEED CREATE, which fails if the reservation does not fit', () => {
    const lone = machineWith(CREATE, 'CONFIG SET maxmemory 8000000');
    expect(lone.machine.keyspace.bytes).toBeGreaterThan(4 * 2 ** 20);
    expect(run(lone, 'FEED CREATE f PREFIX k')).toMatch(/^OOM/);
    lone.memoryLimits = { refuseAbove: 5e6, hard: 5e6 };
    expect(run(lone, 'FEED CREATE f PREFIX k MAXSIZE 1mb')).toMatch(/^OOM/);
    expect(run(lone, 'FEED CREATE f PREFIX k MAXSIZE 100kb')).toBe('OK');
  });

  it('and fuel are not charged for events', () => {
    const [withFeed, without] = [machineWith(SMALL), machineWith()].map((lone) => {
      const { machine } = lone;
      const before = machine.keyspace.bytes;
      lone.write('EVAL', OVERWRITE_OFTEN, '0');
      return [machine.keyspace.bytes - before, machine.work];
    });
    expect(withFeed).toEqual(without);
  });

  it('keeps the newest events, even if stream nodes are unlimited', () => {
    const lone = machineWith(SMALL, 'CONFIG SET stream-node-max-bytes 0 stream-node-max-entries 0');
    lone.write('EVAL', OVERWRITE_OFTEN, '0');
    const events = eventsOf(lone);
    expect(events.at(-1)).toBe('2000 set k string v');
    expect(events.length).toBeGreaterThan(350);
    expect(events.length).toBeLessThan(550);
  });

  it('pressure neither stops events nor evicts the stream', () => {
    const lone = machineWith(CREATE, 'SET k 1');
    lone.outOfMemory = true;
    expect([run(lone, 'DEL k'), run(lone, 'EVICT events')]).toEqual([1, 0]);
    expect(eventsOf(lone)).toHaveLength(2);
    expect(evictionClasses(lone.machine, lone.machine.keyspace.database(0))('events')).toBe('kept');
    expect(run(lone, 'FEED DELETE events')).toBe(1);
  });
});

describe('a snapshot', () => {
  it('restores the feed and its reservation without new events', async () => {
    const lone = machineWith(SMALL, 'SET k 1');
    const before = [lone.stateDigest, lone.machine.keyspace.bytes];
    await lone.reload(`${directory}/snapshot.rdb`);
    expect([lone.stateDigest, lone.machine.keyspace.bytes]).toEqual(before);
    run(lone, 'DEL k');
    expect(eventsOf(lone)).toEqual(['1 set k string 1', '2 del k string 1']);
  });

  it.each(['SET k 2', 'FLUSHALL', 'SWAPDB 0 1'])('in progress is unaffected by %s', (line) => {
    const lone = machineWith();
    lone.pipeline(Array.from({ length: 200 }, (_, at) => ['SET', `a${at}`, '']));
    runAll(lone, SMALL, 'SET k 1');
    const before = lone.stateDigest;
    const finish = lone.beginSnapshot();
    run(lone, line);
    expect(finish().digest).toBe(before);
  });
});
