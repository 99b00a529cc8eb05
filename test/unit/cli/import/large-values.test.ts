// The commands that import and restore send for a large value must rebuild that value.

import { expect, it } from 'vitest';
import {
  PIECE_BYTES,
  requestBytes,
  valueCommands,
} from '../../../../src/cli/import/large-values.js';
import type { StreamValue } from '../../../../src/store/keyspace/stream.js';
import { LoneMachine } from '../../../harness/lone-machine.js';

it("keeps a large stream's idempotent IDs and their limits, in requests of bounded size", () => {
  const member = new LoneMachine();
  member.raise(12);
  const run = (line: string) => member.write(...line.split(' '));
  const add = (key: string, n: number) => run(`xadd ${key} idmp p ${`${n}`.padEnd(64, '.')} * f v`);
  const stream = (key: string) =>
    member.machine.keyspace.database(0).peek(key, member.time) as StreamValue;
  run('xadd s * f v');
  run('xcfgset s idmp-duration 900 idmp-maxsize 5000');
  const automatic = run('xadd s idmpauto p * f v');
  const ids = Array.from({ length: 4000 }, (_, n) => add('s', n));
  run(`xdel s ${ids[7]}`);
  add('s', 0);

  for (const command of valueCommands('copy', stream('s'), 0)) {
    expect(requestBytes(command)).toBeLessThan(PIECE_BYTES);
    member.write(...command);
  }

  expect(run('xinfo stream copy')).toEqual(run('xinfo stream s'));
  expect(stream('copy').idempotency?.records).toEqual(stream('s').idempotency?.records);
  expect([add('copy', 0), add('copy', 7)]).toEqual([ids[0], ids[7]]);
  expect(run('xadd copy idmpauto p * f v')).toBe(automatic);
});
