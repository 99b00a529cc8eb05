// The internal command POPS, which manages kept pops (kept-pops.ts). It is absent from the command
// table, so only nodes write it to the log. `settle` and `abandon` are idempotent.
//
//   POPS settle CONFIRMED RETURNED         from the origin of the pops; lists of sequence numbers
//   POPS abandon NODE INCARNATION LAST     from the leader, for an origin that has failed
//   POPS keep KEY EXPIRY PLACE DESTINATION END ELEMENT...
//                                          from an origin that never sent the reply to a pop
//
// `keep` files the elements under its own sequence number, which is also its reply.

import { UNSENT_POPS_LEVEL } from '../../../base/feature-levels.js';
import { keySlot } from '../../../base/protocol/key-slot.js';
import type { MoveTarget, PopPlace } from '../../commands/spec.js';
import type { Database } from '../../keyspace/database.js';
import { typeName } from '../../keyspace/value.js';
import { OK, type Reply } from '../../resp/reply.js';
import type { OriginIdentity } from '../origins.js';
import { Undecided } from '../sharding/slot-guard.js';
import type { SlotState } from '../sharding/slot-state.js';
import {
  countElements,
  type KeptPop,
  type KeptPops,
  type PoppedElements,
  type PoppingOrigin,
} from './kept-pops.js';
import type { PoppedKey } from './popped-keys.js';

export const POPS_COMMAND = 'POPS';

/** Also returns everything that earlier incarnations of the sender have left. */
export function settleCommand(
  confirmed: readonly number[],
  returned: readonly number[],
): readonly string[] {
  return [POPS_COMMAND, 'settle', confirmed.join(), returned.join()];
}

/** Covers only the present pops, because the origin may be back before the command is applied. */
export function abandonCommand({ node, incarnation, pops }: PoppingOrigin): readonly string[] {
  const lastSeq = [...pops.keys()].at(-1);
  return [POPS_COMMAND, 'abandon', node, String(incarnation), String(lastSeq)];
}

export function keepCommand(
  { key, expireAt }: PoppedKey,
  { place, elements, movedTo }: PoppedElements,
): readonly string[] {
  const destination = [movedTo?.key ?? '', movedTo?.end ?? ''];
  return [POPS_COMMAND, 'keep', key, String(expireAt), place, ...destination, ...elements];
}

/** The command that puts elements back. A member that was added again keeps its new score. */
function reinsertCommand(key: string, { place, elements }: PoppedElements): string[] {
  switch (place) {
    case 'left':
    case 'right':
      return [place === 'left' ? 'LPUSH' : 'RPUSH', key, ...elements.toReversed()];
    case 'set':
      return ['SADD', key, ...elements];
    case 'zset':
      return ['ZADD', key, 'NX', ...elements];
  }
}

/** The command that takes a moved element out of its destination, if it is still there. */
function withdrawCommand({ key, end }: MoveTarget, element: string): string[] {
  return ['LREM', key, end === 'left' ? '1' : '-1', element];
}

const TYPE_OF_PLACE = { left: 'list', right: 'list', set: 'set', zset: 'zset' } as const;

export interface SettlementParts {
  readonly kept: KeptPops;
  readonly slots: Pick<SlotState, 'keyspace' | 'map' | 'self' | 'isFrozen'>;
  readonly level: () => number;
  readonly now: () => number;
  /** Runs a write with its effects and feed events, despite memory limits and frozen slots. */
  readonly run: (db: Database, args: readonly string[]) => Reply;
}

export class PopSettlement {
  readonly #parts: SettlementParts;
  readonly #kept: KeptPops;

  constructor(parts: SettlementParts) {
    this.#parts = parts;
    this.#kept = parts.kept;
  }

  /** `seq` and `db`: the sequence number and the database of the command itself. */
  apply(args: readonly string[], sender: OriginIdentity, seq: number, db: Database): Reply {
    const [, form, first = '', second = '', last] = args;
    if (form === 'keep' && this.#parts.level() >= UNSENT_POPS_LEVEL) {
      return this.#keep(args, sender, seq, db);
    }
    if (form === 'settle') {
      this.#settle(sender, first, second);
    } else {
      const pops = this.#kept.of({ node: first, incarnation: Number(second) })?.pops.values() ?? [];
      this.returnPops([...pops].filter((pop) => pop.seq <= Number(last)));
    }
    return OK;
  }

  /** Returns the latest pop of an origin first, so that its elements regain their order. */
  returnPops(pops: Iterable<KeptPop>): void {
    for (const pop of [...pops].sort((a, b) => b.seq - a.seq)) {
      // Returning one pop can drop others.
      if (this.#kept.has(pop)) this.#returnPop(pop);
    }
  }

  #keep(args: readonly string[], sender: OriginIdentity, seq: number, db: Database): Reply {
    const [, , key = '', expireAt, place, destination = '', end] = args;
    const { slots, now } = this.#parts;
    // The migration has already waited for the kept pops of a frozen slot.
    if (slots.map !== null && slots.isFrozen(keySlot(key))) return new Undecided(keySlot(key));
    const { source } = this.#kept.keep(sender, seq, db, key, {
      place: place as PopPlace,
      elements: args.slice(7),
      movedTo: end === 'left' || end === 'right' ? { key: destination, end } : undefined,
    });
    if (db.peek(key, now()) === undefined) source.expireAt = Number(expireAt);
    return seq;
  }

  #settle(sender: OriginIdentity, confirmed: string, returned: string): void {
    for (const pop of this.#find(sender, confirmed)) this.#kept.remove(pop);
    if (returned !== '') this.returnPops(this.#find(sender, returned));
    for (const { node, incarnation, pops } of this.#kept.origins) {
      if (node === sender.node && incarnation < sender.incarnation) {
        this.returnPops(pops.values());
      }
    }
  }

  #find(origin: OriginIdentity, numbers: string): Set<KeptPop> {
    const pops = this.#kept.of(origin)?.pops;
    const found = new Set<KeptPop>();
    for (const seq of numbers.split(',')) {
      const pop = pops?.get(Number(seq));
      if (pop !== undefined) found.add(pop);
    }
    return found;
  }

  #returnPop(pop: KeptPop): void {
    const { slots, now, run } = this.#parts;
    const { source, place, elements, movedTo } = pop;
    const { key, expireAt } = source;
    this.#kept.remove(pop);
    if (this.#kept.hasExpired(pop)) return;
    const db = slots.keyspace.database(source.database.index);
    const value = db.peek(key, now());
    const isOtherType = value !== undefined && typeName(value) !== TYPE_OF_PLACE[place];
    if (isOtherType || db.isImported(key) || this.#hasOtherOwner(key)) {
      this.#kept.stats.dropped += countElements(pop);
      return;
    }
    // The application may have recovered a moved element itself, as a stalled job.
    if (movedTo !== undefined && run(db, withdrawCommand(movedTo, elements[0]!)) !== 1) return;
    run(db, reinsertCommand(key, pop));
    if (value === undefined && expireAt !== 0) run(db, ['PEXPIREAT', key, String(expireAt)]);
    this.#kept.stats.returned += countElements(pop);
  }

  /** True if the slot was claimed, or has migrated before the origin could hand in its pop. */
  #hasOtherOwner(key: string): boolean {
    const { map, self } = this.#parts.slots;
    const owner = map?.ownerOf(keySlot(key)) ?? '';
    return owner !== '' && owner !== self;
  }
}
