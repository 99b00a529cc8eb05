// Which commands of a replication stream belong to the imported part.

import { expect, it } from 'vitest';
import { Part } from '../../../../src/cli/import/part.js';
import { StreamParser } from '../../../../src/cli/import/stream-parser.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';

const JOBS = new Part(3, 5, ['jobs:', 'lock:', 'jobs:mail:']);

/** The stream begins in database 3. */
function select(stream: string, part = JOBS): string {
  const bytes = Buffer.concat(stream.split('; ').map((line) => encodeCommand(line.split(' '))));
  const commands = new StreamParser(0, 3, (unit) => part.select(unit)).push(bytes);
  return commands.map(([db, args]) => `${db} ${args.join(' ')}`).join('; ');
}

it.each([
  ['SET jobs:1 a; SET page jobs:1; SELECT 5; SET jobs:1 b', '5 SET jobs:1 a'],
  ['MULTI; INCR jobs:n; DEL lock:a; PUBLISH news x; EXEC', '5 INCR jobs:n; 5 DEL lock:a'],
  ['MULTI; INCR a; SELECT 4; INCR jobs:n; EXEC; MOVE a 3; SWAPDB 4 5; SWAPDB 3 3', ''],
  ['COPY jobs:1 jobs:2 DB 3', '5 COPY jobs:1 jobs:2 REPLACE'],
  ['FLUSHDB; SELECT 4; FLUSHDB; FLUSHALL ASYNC', '5 FLUSHDB; 5 FLUSHDB'],
  ['FUNCTION FLUSH; JSON.SET page $ 1; JSON.SET jobs:1 $ 1', '5 JSON.SET jobs:1 $ 1'],
  ['SORT jobs:l BY nosort GET # STORE jobs:m', '5 SORT jobs:l BY nosort GET # STORE jobs:m'],
  // A SCAN has met two expired keys.
  ['MULTI; DEL page; UNLINK lock:a; EXEC', '5 UNLINK lock:a'],
  ['MULTI; HDEL page f; HDEL lock:a f; DEL lock:a; EXEC', '5 HDEL lock:a f; 5 DEL lock:a'],
])('selects from "%s"', (stream, selected) => {
  expect(select(stream)).toBe(selected);
});

it.each([
  ['RENAME page jobs:1', /RENAME .* "jobs:1" in database 3, .* "page" in database 3/],
  ['MULTI; INCR jobs:n; DEL page; EXEC', /transaction .* "jobs:n" .* "page"/],
  ['MOVE jobs:1 4', /"jobs:1" in database 3, .* "jobs:1" in database 4/],
  ['SELECT 4; COPY a jobs:1 DB 3', /"jobs:1" in database 3, .* "a" in database 4/],
  ['SORT jobs:l BY weight:* STORE jobs:m', /"weight:\*"/],
  ['SWAPDB 0 3', /swapped/],
])('refuses "%s", which crosses the border', (stream, message) => {
  expect(() => select(stream)).toThrow(message);
});

it('follows a database that Helios does not have', () => {
  expect(select('SELECT 20; INCR n; FLUSHALL', new Part(20, 1, []))).toBe('1 INCR n; 1 FLUSHDB');
});

it('drops a prefix that another one covers, so that SCAN lists no key twice', () => {
  expect(JOBS.prefixes).toEqual(['jobs:', 'lock:']);
});
