// Listens to the steps of moves in the profile `slots`. When a target takes slots, it has the keys
// that the source had when it gave them away.

import { keySlot } from '../../../src/base/key-slot.js';
import type { Keyspace } from '../../../src/keyspace/keyspace.js';
import { Slots } from '../../../src/machine/slots.js';
import { Groups } from '../../../src/server/features/groups/groups.js';
import { GroupLink } from '../../../src/server/features/groups/link.js';

export interface MoveListener {
  /** Called with each message between groups. */
  told(words: readonly string[]): void;
  /** Called before a leader writes its decision to the log. */
  decides(source: Groups): void;
  fail(what: string): void;
}

let listener: MoveListener | null = null;
/** By source and number of the move. */
const given = new Map<string, ReadonlyMap<string, string>>();

/** In place of the listener of the run before. */
export function listenToMoves(next: MoveListener): void {
  listener = next;
  given.clear();
}

const { ask } = GroupLink.prototype;
GroupLink.prototype.ask = function (this: GroupLink, ...words) {
  listener?.told(words);
  return ask.apply(this, [...words]);
};

const { write } = Groups.prototype;
Groups.prototype.write = function (this: Groups, step, ...args) {
  if (step === 'give') listener?.decides(this);
  return write.call(this, step, ...args);
};

const { change } = Slots.prototype;
Slots.prototype.change = function (this: Slots, args, context) {
  const { leaving, arriving } = this;
  const reply = change.call(this, args, context);
  if (args[1] === 'give' && leaving !== null && this.leaving === null) {
    given.set(`${this.self} ${leaving.number}`, lastingKeys(context.keyspace, leaving.slots));
  }
  if (args[1] === 'take' && arriving !== null && this.arriving === null) {
    const taken = lastingKeys(context.keyspace, arriving.slots);
    for (const [key, value] of given.get(`${arriving.group} ${arriving.number}`) ?? []) {
      if (taken.get(key) !== value) listener?.fail(`${key} has not arrived as it was`);
    }
  }
  return reply;
};

/** The values of those that do not expire, by database and name. */
function lastingKeys(keyspace: Keyspace, slots: ReadonlySet<number>): Map<string, string> {
  const keys = new Map<string, string>();
  for (const db of keyspace.databases) {
    for (const at of db.table.slots()) {
      const key = db.table.keyAt(at)!;
      if (!slots.has(keySlot(key)) || db.expireAt(key) !== 0) continue;
      keys.set(`${key} of database ${db.index}`, String(db.peek(key, 0)));
    }
  }
  return keys;
}
