// XADD IDMP as replicated state, and the gates of the newer stream options. test/compat/redis-8
// compares the replies with Redis.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runToEnd } from '../../../../src/store/base/steps.js';
import { withoutTrimLimit } from '../../../../src/store/commands/streams/trimming.js';
import { Idempotency } from '../../../../src/store/keyspace/idempotency.js';
import { DEFAULT_LIMITS } from '../../../../src/store/keyspace/packing-limits.js';
import type { StreamValue } from '../../../../src/store/keyspace/stream.js';
import { OK } from '../../../../src/store/resp/reply.js';
import { ArrivingValue, migrationParts } from '../../../../src/store/storage/rdb/migrated-value.js';
import { LoneMachine } from '../../../harness/lone-machine.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

function memberAt(level = 12) {
  const member = new LoneMachine();
  member.raise(level);
  const run = (line: string) => member.write(...line.split(' '));
  const add = (name: string, key = 's') => run(`xadd ${key} idmp p ${name} * f v`);
  const stream = () => member.machine.keyspace.database(0).peek('s', member.time) as StreamValue;
  return { member, run, add, stream };
}

it('recognizes a retry after a restart, COPY, RENAME and RESTORE, and in a migrated value', async () => {
  const { member, run, add, stream } = memberAt();
  const id = add('a,;b');
  run('xgroup create s g 0');
  run('xgroup createconsumer s g c');
  const before = [member.stateDigest, stream().bytes];
  const directory = temporaryDirectory();
  await member.reload(join(directory, 'snapshot.rdb'));
  rmSync(directory, { recursive: true });
  expect([member.stateDigest, stream().bytes]).toEqual(before);
  const migrated = new ArrivingValue(DEFAULT_LIMITS).end(runToEnd(migrationParts(stream(), 0)));
  member.machine.keyspace.database(0).set('migrated', migrated!, 'arrived');
  member.write('restore', 'restored', '0', String(run('dump s')));
  run('copy s copied');
  run('rename s renamed');
  for (const key of ['migrated', 'restored', 'copied', 'renamed'])
    expect(add('a,;b', key)).toBe(id);
});

it('includes a detected duplicate in the digest that members compare', () => {
  const one = memberAt();
  const other = memberAt();
  for (const { add } of [one, other]) add('a');
  one.add('a');
  other.run('xdel s 1');
  expect(one.member.stateDigest).not.toBe(other.member.stateDigest);
});

it('forgets an ID after the duration, and any later XADD frees its memory', () => {
  const { member, run, add, stream } = memberAt();
  const id = add('a');
  member.time += 99_999;
  expect(add('a')).toBe(id);
  member.time += 1;
  expect(add('a')).not.toBe(id);
  const { bytes } = stream();
  member.time += 100_000;
  run('xadd s * f v');
  expect(stream().idempotency).toMatchObject({ size: 0, producerCount: 0 });
  expect(stream().bytes).toBeLessThan(bytes);
});

it('keeps the IDs of tens of thousands of producers, and forgets the oldest beyond 64 MB', () => {
  const state = new Idempotency();
  for (let ms = 0; ms < 80_000; ms++) state.remember(`p${ms}`, 'a', { ms, seq: 0 });
  expect(state.bytes).toBeLessThanOrEqual(64 * 2 ** 20);
  expect(state.find('p0', 'a', 0)).toBeUndefined();
  expect(state.find('p10000', 'a', 0)).toEqual({ ms: 10_000, seq: 0 });
});

it('records an ID from the form in which Redis replicates XADD', () => {
  const { member, run } = memberAt();
  const id = `${member.time}-7`;
  member.write(...withoutTrimLimit(`XADD s IDMP limit 1 MAXLEN = 5 LIMIT 9 ${id} f v`.split(' ')));
  expect(run('xadd s idmp limit 1 * f v')).toBe(id);
});

it('behaves as 0.12.0 at level 11', () => {
  const { member, run, add, stream } = memberAt(11);
  expect(add('a')).toMatchObject({ text: expect.stringContaining('Invalid stream ID') });
  const newer = memberAt();
  newer.add('a');
  expect(member.write('restore', 's', '0', String(newer.run('dump s')))).toBe(OK);
  expect(stream().idempotency).toBeNull();
  run('xgroup create s g 0');
  expect(run('acl setuser default resetkeys ~other +commandlog|get')).toBe(OK);
  expect(run('xreadgroup group g c claim 0 streams s >')).toMatchObject({
    text: 'ERR syntax error',
  });
  member.raise(12);
  expect(run('xreadgroup group g c claim 0 streams s >')).toMatchObject({ code: 'NOPERM' });
});
