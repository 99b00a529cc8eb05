// CONFIG GET and SET: types, refusals, all or nothing.

import { describe, expect, it } from 'vitest';
import { REDACTED } from '../../../../../src/config/kinds.js';
import { setConfig, settingsOf } from '../../../../harness/settings.js';

const configSetError = (name: string, why: string): string =>
  `ERR CONFIG SET failed (possibly related to argument '${name}') - ${why}`;

describe('CONFIG SET', () => {
  it('changes several parameters', () => {
    const settings = settingsOf();
    expect(
      setConfig(settings, ['maxmemory', '100mb', 'TIMEOUT', '30', 'requirepass', 'pw']),
    ).toBeNull();
    expect(settings.text('maxmemory')).toBe('104857600');
    expect(settings.values.maxmemory).toBe(104_857_600);
    expect(settings.values.timeout).toBe(30);
    expect(settings.values.requirepass).toBe('pw');
  });

  it('accepts durations with a unit or as plain Redis numbers', () => {
    const settings = settingsOf();
    for (const [value, ms] of [
      ['1s', '1000'],
      ['1500', '1500'],
    ] as const) {
      expect(setConfig(settings, ['raft-election-timeout', value])).toBeNull();
      expect(settings.text('raft-election-timeout')).toBe(ms);
    }
  });

  it('changes nothing when one value is bad', () => {
    const settings = settingsOf();
    expect(setConfig(settings, ['timeout', '5', 'maxmemory-samples', '0'])).toBe(
      configSetError('maxmemory-samples', 'argument must be between 1 and 2147483647 inclusive'),
    );
    expect(settings.values.timeout).toBe(0);
    expect(setConfig(settings, ['timeout', '5', 'nosuch', '1'])).toBe(
      "ERR Unknown option or number of arguments for CONFIG SET - 'nosuch'",
    );
    expect(settings.values.timeout).toBe(0);
  });

  it.each([
    ['maxmemory', 'abc', 'argument must be a memory value'],
    ['maxmemory', '-1', 'argument must be a memory value'],
    ['maxmemory', '1tb', 'argument must be a memory value'],
    ['hz', 'abc', "argument couldn't be parsed into an integer"],
    ['rdbcompression', 'true', "argument must be 'yes' or 'no'"],
    ['appendfsync', 'foo', 'argument(s) must be one of the following: everysec, always, no'],
    ['databases', '3', "can't set immutable config"],
    ['dir', '/tmp', "can't set protected config"],
    ['save', 'a b', 'Invalid save parameters'],
    ['save', '0 1', 'Invalid save parameters'],
    [
      'slowlog-log-slower-than',
      '-2',
      'argument must be between -1 and 9223372036854775807 inclusive',
    ],
    [
      'client-query-buffer-limit',
      '10',
      'argument must be between 1048576 and 9223372036854775807 inclusive',
    ],
    [
      'client-output-buffer-limit',
      'normal 1',
      'Wrong number of arguments in buffer limit configuration.',
    ],
    [
      'client-output-buffer-limit',
      'other 1 1 1',
      'Invalid client class specified in buffer limit configuration.',
    ],
    ['notify-keyspace-events', 'Q', "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."],
    [
      'latency-tracking-info-percentiles',
      'abc',
      'Invalid latency-tracking-info-percentiles parameters',
    ],
  ])('refuses %s %s as Redis does', (name, value, why) => {
    expect(setConfig(settingsOf(), [name, value])).toBe(configSetError(name, why));
  });

  it('accepts every value that CONFIG GET returns', () => {
    const settings = settingsOf();
    for (const pair of settings.matching('*')) {
      if (pair[1] !== REDACTED) expect(setConfig(settings, pair), pair.join(' ')).toBeNull();
    }
  });

  it('rejects values for unsupported behaviour, but accepts the current value', () => {
    const settings = settingsOf();
    for (const [name, other] of [
      ['appendonly', 'no'],
      ['activedefrag', 'yes'],
      ['replica-read-only', 'yes'],
      ['replica-priority', '0'],
    ] as const) {
      const problem = setConfig(settings, [name, other]);
      expect(problem).toContain(`'${name}'`);
      expect(problem).not.toContain('argument must');
      expect(setConfig(settings, [name, settings.text(name)])).toBeNull();
    }
  });

  it('starts from the values given on the command line', () => {
    const settings = settingsOf('--repl-timeout', '7', '--min-replicas-to-write', '2');
    expect(settings.text('repl-timeout')).toBe('7');
    expect(settings.text('min-slaves-to-write')).toBe('2');
  });

  it('treats an alias as the same parameter', () => {
    const settings = settingsOf();
    expect(setConfig(settings, ['hash-max-ziplist-entries', '7'])).toBeNull();
    expect(settings.text('hash-max-listpack-entries')).toBe('7');
    expect(
      setConfig(settings, ['hash-max-ziplist-entries', '1', 'hash-max-listpack-entries', '2']),
    ).toBe(configSetError('hash-max-listpack-entries', 'duplicate parameter'));
  });

  it('reads integers above 2^53 - 1 as 2^53 - 1', () => {
    const settings = settingsOf();
    expect(setConfig(settings, ['latency-monitor-threshold', '9223372036854775807'])).toBeNull();
    expect(settings.values.latencyMonitorThreshold).toBe(Number.MAX_SAFE_INTEGER);
  });

  it('changes one class of output limits and keeps the others', () => {
    const settings = settingsOf();
    expect(setConfig(settings, ['client-output-buffer-limit', 'replica 1kb 2 3'])).toBeNull();
    expect(settings.text('client-output-buffer-limit')).toBe(
      'normal 0 0 0 slave 1024 2 3 pubsub 33554432 8388608 60',
    );
    const { slave } = settings.values.clientOutputBufferLimit;
    expect(slave).toEqual({ hard: 1024, soft: 2, softSeconds: 3 });
  });
});

describe('the startup configuration', () => {
  it('is reported by CONFIG GET with Redis names and values', () => {
    const settings = settingsOf('-listen=127.0.0.1:7', '-aof-fsync=none', '-write-timeout=20ms');
    for (const [name, text] of [
      ['port', '7'],
      ['bind', '127.0.0.1'],
      ['dir', './data'],
      ['appendfsync', 'no'],
      ['loglevel', 'notice'],
      ['helios-write-timeout-ms', '20'],
    ] as const) {
      expect(settings.matching(name)).toEqual([[name, text]]);
    }
    expect(setConfig(settings, ['port', '7'])).toBeNull();
    expect(setConfig(settings, ['port', '6379'])).toContain('Unable to listen on this port');
  });
});

describe('change listeners', () => {
  it('are told the new values after each SET that changes something', () => {
    const settings = settingsOf();
    const seen: string[] = [];
    settings.onChange((values) => seen.push(values.aofFsync));
    setConfig(settings, ['appendfsync', 'everysec', 'maxclients', '99']);
    setConfig(settings, ['appendfsync', 'no', 'maxclients', '0']);
    expect(seen).toEqual(['interval']);
  });
});

describe('CONFIG GET', () => {
  it('finds names and aliases by glob, in any case', () => {
    const settings = settingsOf();
    expect(settings.matching('MAXMEMORY-P*')).toEqual([['maxmemory-policy', 'noeviction']]);
    expect(settings.matching('hash-max-*-value').map(([name]) => name)).toEqual([
      'hash-max-listpack-value',
      'hash-max-ziplist-value',
    ]);
    expect(settings.matching('nosuch')).toEqual([]);
  });
});
