// Runs command lines on a lone state machine, and reads its feeds.

import { expect } from 'vitest';
import { FEEDS_LEVEL } from '../../../../../src/base/feature-levels.js';
import { ErrorReply } from '../../../../../src/store/resp/reply.js';
import { entryFields, type FeedEntry } from '../../../../harness/feed-reader.js';
import { LoneMachine } from '../../../../harness/lone-machine.js';
import { plain } from '../../../../harness/plain-reply.js';

/** Returns an error reply as its text. */
export function run(lone: LoneMachine, line: string, db = 0): unknown {
  const args = line.split(' ');
  const reply = db === 0 ? lone.write(...args) : lone.writeOwn(db, ...args);
  return reply instanceof ErrorReply ? reply.text : plain(reply);
}

export function runAll(lone: LoneMachine, ...lines: string[]): void {
  for (const line of lines) {
    expect(lone.write(...line.split(' ')), line).not.toBeInstanceOf(ErrorReply);
  }
}

export function machineWith(...lines: string[]): LoneMachine {
  const lone = new LoneMachine();
  lone.raise(FEEDS_LEVEL);
  runAll(lone, ...lines);
  return lone;
}

export function entriesOf(lone: LoneMachine, stream: string, after = '0-0'): FeedEntry[] {
  return plain(lone.read('XRANGE', stream, `(${after}`, '+')) as FeedEntry[];
}

/** Each event as the values of its fields, such as `1 set k string v`. */
export function eventsOf(lone: LoneMachine, stream = 'events'): string[] {
  return entriesOf(lone, stream).map((entry) => Object.values(entryFields(entry)).join(' '));
}
