// Parsing and translating the replication stream of an import's source.

import { expect, it } from 'vitest';
import { StreamParser } from '../../../../src/cli/import/stream-parser.js';
import { changesOf, type SourceRole, translate } from '../../../../src/cli/import/translate.js';
import { encodeCommand } from '../../../../src/store/resp/request.js';

const LINES = ['SET a ', 'MULTI', 'INCR n', 'SELECT 2', 'SET b \r\n', 'EXEC', 'DEL c'];
const STREAM = Buffer.concat([
  Buffer.from('\n'),
  ...LINES.map((line) => encodeCommand(line.split(' '))),
]);
const COMMANDS = [
  [1, ['SET', 'a', '']],
  [1, ['INCR', 'n']],
  [2, ['SET', 'b', '\r\n']],
  [2, ['DEL', 'c']],
];

it('returns the same commands wherever the stream is split or resumed', () => {
  for (let cut = 0; cut <= STREAM.length; cut++) {
    const parser = new StreamParser(0, 1);
    const first = parser.push(STREAM.subarray(0, cut));
    const resumed = new StreamParser(parser.offset, parser.db);
    expect([...first, ...resumed.push(STREAM.subarray(parser.offset))]).toEqual(COMMANDS);
    expect([...first, ...parser.push(STREAM.subarray(cut))]).toEqual(COMMANDS);
    expect(parser.offset).toBe(STREAM.length);
  }
});

it.each(['-ERR no\r\n', '*1\r\n$1\r\nabc\r\n', 'x'.repeat(40)])('rejects %j', (text) => {
  expect(() => new StreamParser(0, 0).push(Buffer.from(text))).toThrow('invalid at offset');
});

/** The source has database 0 selected, and the import owns databases 1 and 2. */
function translated(line: string, role: SourceRole = 'only'): string[] {
  return changesOf([[0, line.split(' ')]])
    .flatMap((command) => translate(command, role, [1, 2]))
    .map((command) => command.flat().join(' '));
}

it('drops commands that change no data', () => {
  for (const line of ['ping', 'REPLCONF GETACK *', 'PFCOUNT h', 'XADD s IDMP p 1 * f v'])
    expect(translated(line)).toEqual([]);
});

it('an import applies FLUSHALL and FLUSHDB only to databases that were not already in use on the target', () => {
  expect(translated('FLUSHALL ASYNC')).toEqual(['1 FLUSHDB', '2 FLUSHDB']);
  expect(translated('FLUSHDB')).toEqual([]);
  expect(translated('PUBLISH news x')).toEqual(['1 PUBLISH news x']);
});

it('stops when one primary of a cluster is flushed or receives a slot', () => {
  expect(() => translated('FLUSHALL', 'first')).toThrow('was flushed');
  for (const line of ['CLUSTER FLUSHSLOT 1', 'SFLUSH 1 2'])
    expect(() => translated(line)).toThrow('was flushed');
  expect(() => translated('TRIMSLOTS RANGES 1 1 2')).toThrow('migrating');
  expect(() => translated('RESTORE-ASKING k 0 x', 'further')).toThrow('migrating');
});

it('deletes a function library once for a whole cluster', () => {
  expect(translated('FUNCTION DELETE lib', 'first')).toEqual(['1 FUNCTION DELETE lib']);
  expect(translated('FUNCTION DELETE lib', 'further')).toEqual([]);
});

it('an import strips the LIMIT option from an exact XTRIM, but keeps an XADD field named limit', () => {
  expect(translated('XTRIM s MINID = 5-0 LIMIT 9')).toEqual(['0 XTRIM s MINID = 5-0']);
  expect(translated('XADD s MAXLEN 5 1-0 limit 9')).toEqual(['0 XADD s MAXLEN 5 1-0 limit 9']);
});
