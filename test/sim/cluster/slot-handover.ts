// Hooks into each step of a migration in the profile `slots`, to delay or drop it. Checks that a
// target takes exactly the keys that the source had when it decided.

import { keySlot } from '../../../src/base/protocol/key-slot.js';
import { pause } from '../../../src/platform/time/deadline.js';
import type { Keyspace } from '../../../src/store/keyspace/keyspace.js';
import type { Value } from '../../../src/store/keyspace/value.js';
import { Slots } from '../../../src/store/machine/sharding/slots.js';
import { RefusedError } from '../../../src/store/server/sharding/link.js';
import { Shards } from '../../../src/store/server/sharding/shards.js';
import { RdbOutput } from '../../../src/store/storage/rdb/output.js';
import { writeValue } from '../../../src/store/storage/rdb/value-writer.js';
import type { StateBefore } from './rebalance-checks.js';

export interface StepFault {
  readonly hits: 'request' | 'reply';
  readonly delayMs: number;
  /** After the delay, the step fails. */
  readonly drops: boolean;
}

export interface MigrationListener {
  /** Called with each message to another shard. `change` begins with the name of the step. */
  onMessage(target: string, change: readonly string[]): void;
  /** Called before a leader freezes the slots, when it has copied their keys once. */
  beforeFreeze(source: Shards): void;
  /** Called before and after a leader writes its decision to the log. */
  beforeDecision(source: Shards): void;
  afterDecision(source: Shards): void;
  /** Awaited before a node writes a step to its log. */
  beforeWrite?(shards: Shards, step: readonly string[]): Promise<void>;
  /** Called after a member has applied a SLOTS entry. */
  applied?(slots: Slots, args: readonly string[], before: StateBefore): void;
  faultOf(step: string): StepFault | null;
  fail(what: string): void;
}

let listener: MigrationListener | null = null;
/** By source and number of the migration. */
const keysAtDecision = new Map<string, ReadonlyMap<string, string>>();

/** Replaces the listener of the previous run. */
export function setMigrationListener(next: MigrationListener): void {
  listener = next;
  keysAtDecision.clear();
}

export function extendListener(hooks: Partial<MigrationListener>): void {
  listener = { ...listener!, ...hooks };
}

async function withFault<T>({ server }: Shards, step: string, run: () => Promise<T>): Promise<T> {
  const fault = listener?.faultOf(step) ?? null;
  const inject = async ({ delayMs, drops }: StepFault): Promise<void> => {
    await pause(server.clock, delayMs);
    if (drops) throw new RefusedError(`UNKNOWN the simulator dropped ${step}`);
  };
  if (fault?.hits === 'request') await inject(fault);
  const reply = await run();
  if (fault?.hits === 'reply') await inject(fault);
  return reply;
}

const { ask, exchangeGossip, write } = Shards.prototype;
Shards.prototype.ask = function (this: Shards, target, ...words) {
  const [verb = '', ...args] = words;
  const change = verb === 'TELL' ? args : [verb.toLowerCase(), ...args];
  return withFault(this, change[0]!, () => {
    listener?.onMessage(target, change);
    return ask.call(this, target, ...words);
  });
};

Shards.prototype.exchangeGossip = function (this: Shards, ...args) {
  return withFault(this, 'news', () => exchangeGossip.apply(this, args));
};

Shards.prototype.write = function (this: Shards, step, ...args) {
  return withFault(this, step, async () => {
    if (listener?.beforeWrite) await listener.beforeWrite(this, [step, ...args]);
    if (step === 'freeze') listener?.beforeFreeze(this);
    if (step === 'give') listener?.beforeDecision(this);
    const reply = await write.call(this, step, ...args);
    if (step === 'give') listener?.afterDecision(this);
    return reply;
  });
};

const { change } = Slots.prototype;
Slots.prototype.change = function (this: Slots, args, context) {
  const { leaving, arriving } = this;
  const before = { leaving, policy: this.rebalance.policy, ownsSlotZero: this.owns(0) };
  const reply = change.call(this, args, context);
  listener?.applied?.(this, args, before);
  if (args[1] === 'give' && leaving !== null && this.leaving === null) {
    keysAtDecision.set(
      `${this.self} ${leaving.number}`,
      persistentKeys(context.keyspace, leaving.slots),
    );
  }
  const expected = arriving && keysAtDecision.get(`${arriving.group} ${arriving.number}`);
  if (!expected || this.arriving?.number === arriving.number) return reply;
  if (args[1] !== 'take') listener?.fail(`${args[1]} discards the keys of a decided migration`);
  else compare(expected, persistentKeys(context.keyspace, arriving.slots));
  return reply;
};

function compare(expected: ReadonlyMap<string, string>, taken: ReadonlyMap<string, string>): void {
  for (const [key, value] of expected) {
    if (taken.get(key) !== value) listener?.fail(`${key} was lost or changed in the migration`);
  }
  for (const key of taken.keys()) {
    // The source may evict a spare key after it has sent the last piece.
    if (!expected.has(key) && !key.includes('spare')) listener?.fail(`${key} came back`);
  }
}

/** The values of keys without a TTL, by name and database. */
function persistentKeys(keyspace: Keyspace, slots: ReadonlySet<number>): Map<string, string> {
  const keys = new Map<string, string>();
  for (const db of keyspace.databases) {
    for (const at of db.table.slots()) {
      const key = db.table.keyAt(at)!;
      if (!slots.has(keySlot(key)) || db.expireAt(key) !== 0) continue;
      keys.set(`${key} of database ${db.index}`, withoutTimes(db.peek(key, 0)!));
    }
  }
  return keys;
}

/** A migration shifts the times in streams and hashes by the offset between the clocks. */
function withoutTimes(value: Value): string {
  if (typeof value === 'object' && value.type === 'hash') {
    return JSON.stringify([...value, value.volatileSize]);
  }
  const out = new RdbOutput();
  out.timeShift = Number.NEGATIVE_INFINITY;
  writeValue(out, value);
  return Buffer.concat(out.drain()).toString('latin1');
}
