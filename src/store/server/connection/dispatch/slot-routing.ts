// Redirects requests whose keys belong to another shard. Ownership can change before a request
// runs, so the state machine checks each command again. In an unsharded cluster only
// `recordCrossSlotUse` runs.

import { keySlot, SlotsInBytes } from '../../../../base/protocol/key-slot.js';
import { keyPositions } from '../../../commands/key-specifications.js';
import type { Command } from '../../../commands/spec.js';
import { changesAll, Undecided } from '../../../machine/sharding/slot-guard.js';
import { REMOVED } from '../../../machine/sharding/slot-state.js';
import type { Slots } from '../../../machine/sharding/slots.js';
import type { RequestDecoder } from '../../../resp/decoder.js';
import { ErrorReply } from '../../../resp/reply.js';
import { nextCommand } from '../../../resp/request.js';
import { forwardsChanges } from '../../sharding/forwarding.js';
import type { Session } from '../session.js';
import type { Transaction } from '../transactions/transaction.js';
import type { CommandEntry } from './command-table.js';

const CROSS_SLOT = new ErrorReply("CROSSSLOT Keys in request don't hash to the same slot");
const FORWARD_IN_MULTI = new ErrorReply(
  'ERR functions can be changed in MULTI only on the shard that owns slot 0',
);

/** The slot that a request or transaction touches. */
class SlotUsage {
  /** -1 for none. */
  slot = -1;
  #lastKey = '';
  /** Two keys of different slots. */
  crossing: readonly [string, string] | null = null;
  changesAll = false;

  add(row: Command, args: readonly string[]): void {
    this.changesAll ||= changesAll(row);
    for (const at of routedPositions(row, args)) {
      const key = args[at]!;
      const slot = keySlot(key);
      if (this.slot >= 0 && this.slot !== slot) this.crossing ??= [this.#lastKey, key];
      this.slot = slot;
      this.#lastKey = key;
    }
  }

  addAll(transaction: Transaction): void {
    transaction.visitAll(({ row }, chunk, start) => this.add(row, nextCommand(chunk, start).args));
  }

  /** Inspects a single command in its raw bytes, because decoding it would dominate the cost. */
  set(row: Command, request: RequestDecoder): void {
    this.changesAll = changesAll(row);
    const slots = new SlotsInBytes(request.chunk);
    let before = 0;
    for (const at of routedPositions(row, keyLocatorArgs(row, request))) {
      const slot = slots.slotOf(request.argumentStart(at), request.argumentEnd(at));
      if (this.slot >= 0 && this.slot !== slot) {
        this.crossing = [request.argument(before), request.argument(at)];
        return;
      }
      this.slot = slot;
      before = at;
    }
  }
}

/** The positions of keys and shard channels. SUNSUBSCRIBE is local, so it is never redirected. */
function routedPositions({ name, keys }: Command, args: readonly string[]): readonly number[] {
  const positions = keyPositions(keys, args);
  if (positions.length > 0) return positions;
  if (name === 'ssubscribe') return [...args.keys()].slice(1);
  return name === 'spublish' ? [1] : positions;
}

function keyLocatorArgs({ keys }: Command, request: RequestDecoder): readonly string[] {
  const words = new Array<string>(request.count);
  for (const { place } of keys) {
    if (place.type === 'keynum') words[place.begin] = request.argument(place.begin);
    else if (place.type !== 'range') return request.arguments();
  }
  return words;
}

function slotUsageOf({ multi: { transaction }, decoder }: Session, entry: CommandEntry): SlotUsage {
  const use = new SlotUsage();
  if (entry.route !== 'exec') use.set(entry.row, decoder);
  else if (transaction !== null) use.addAll(transaction);
  return use;
}

/** Sampling: the first requests of each command are all inspected, then one in SAMPLE_EVERY. */
const UNSAMPLED_CALLS = 1000;
const SAMPLE_EVERY = 13;
const SCRIPT_PREVIEW_LENGTH = 60;

/** Called for commands with `mayCrossSlots` while the cluster is unsharded. */
export function recordCrossSlotUse(session: Session, entry: CommandEntry): void {
  // Our own programs change their keys and calls when the cluster becomes sharded.
  if (session.metadata.isHeliosProgram) return;
  const isFrequent = ++entry.severalKeys > UNSAMPLED_CALLS;
  if (isFrequent && entry.severalKeys % SAMPLE_EVERY !== 0) return;
  const { crossing } = slotUsageOf(session, entry);
  if (crossing === null) return;
  const script = entry.runsScript
    ? ` ${session.decoder.argument(1).slice(0, SCRIPT_PREVIEW_LENGTH).replace(/\s+/g, ' ')}`
    : '';
  const { instruments, clock } = session.server;
  const calls = isFrequent ? SAMPLE_EVERY : 1;
  instruments.slotCrossings.note(entry.name + script, crossing, calls, clock.monotonic());
}

/**
 * Null if the request may proceed. `waits`: dispatch it again once the migration of its slot is
 * decided. It has no sequence number yet, so it delays no other write.
 */
export function checkSlotRouting(
  session: Session,
  entry: CommandEntry,
): ErrorReply | 'waits' | null {
  const { server } = session;
  const { transaction } = session.multi;
  const { slots } = server.group.machine;
  const use = slotUsageOf(session, entry);
  if (use.crossing !== null) return CROSS_SLOT;
  const isQueued = transaction !== null && entry.route !== 'exec';
  const needsOwner = isQueued && entry.changesFunctions && slots.commonElsewhere !== '';
  if (needsOwner && forwardsChanges(server)) return FORWARD_IN_MULTI;
  const writes = !isQueued && (entry.mayWrite || transaction?.mayWrite === true);
  const isUndecided = !isQueued && waits(slots, use, writes);
  if (isUndecided && server.undecided.mayWait) return 'waits';
  if (use.slot >= 0) return slots.guard.refusalOf(use.slot, writes);
  // On a removed shard, FLUSHALL and PUBLISH would not reach the rest of the cluster.
  if (slots.isRemoved && (use.changesAll || entry.row.flags.includes('pubsub'))) return REMOVED;
  return isUndecided ? new Undecided(-1) : null;
}

/**
 * The reply to a read-only transaction whose slot migrated while EXEC waited for its read index.
 * Clients follow MOVED only if it is the whole reply.
 */
export function redirectionOf(transaction: Transaction, slots: Slots): ErrorReply | null {
  if (slots.map === null) return null;
  const use = new SlotUsage();
  use.addAll(transaction);
  return use.slot < 0 ? null : slots.guard.refusalOf(use.slot, false);
}

function waits(slots: Slots, { slot, changesAll }: SlotUsage, writes: boolean): boolean {
  if (slot < 0) return changesAll && slots.isUndecided;
  return slots.owns(slot) ? writes && slots.isFrozen(slot) : slots.isArriving(slot);
}
