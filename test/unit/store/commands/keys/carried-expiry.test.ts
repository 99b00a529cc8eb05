// Commands that put a value under another name or into another database carry its expiry along.

import { describe, expect, it } from 'vitest';
import { LoneMachine } from '../../../../harness/lone-machine.js';

describe.each([
  { line: 'COPY a b REPLACE', db: 0, key: 'b' },
  { line: 'COPY a b DB 3 REPLACE', db: 3, key: 'b' },
  { line: 'COPY a a DB 3', db: 3, key: 'a' },
  { line: 'RENAME a b', db: 0, key: 'b' },
  { line: 'RENAMENX a c', db: 0, key: 'c' },
  { line: 'MOVE a 3', db: 3, key: 'a' },
])('$line', ({ line, db, key }) => {
  function runAfterSet(...options: string[]): LoneMachine {
    const member = new LoneMachine();
    member.write('SET', 'a', 'value', ...options);
    member.writeOwn(db, 'SET', 'b', 'old', 'PX', '9000');
    member.write(...line.split(' '));
    expect(member.writeOwn(db, 'GET', key)).toBe('value');
    return member;
  }

  it('keeps the expiry of the source', () => {
    const member = runAfterSet('PX', '5000');
    expect(member.writeOwn(db, 'PTTL', key)).toBe(5000);
    member.time += 5001;
    expect(member.writeOwn(db, 'EXISTS', key)).toBe(0);
  });

  it('leaves no expiry if the source has none', () => {
    expect(runAfterSet().writeOwn(db, 'PTTL', key)).toBe(-1);
  });
});
