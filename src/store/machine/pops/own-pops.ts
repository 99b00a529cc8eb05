// What the writes of this node's clients have popped, for as long as a reply may still be lost.
// Nothing here is replicated, so an ordinary pop costs the other members nothing.
//
// Only a write that did nothing but pop is reported, because only then does a return undo all of
// it. A script, or a transaction with other writes, may have stored or counted the element.

import type { Command, MoveTarget, PopPlace, PoppedItem } from '../../commands/spec.js';
import type { Database } from '../../keyspace/database.js';
import { ErrorReply, type Reply } from '../../resp/reply.js';
import { type PoppedKey, type PoppedKeyEvents, PoppedKeys } from './popped-keys.js';

export interface OwnPop {
  readonly source: PoppedKey;
  readonly place: PopPlace;
  readonly items: readonly PoppedItem[];
  readonly movedTo: MoveTarget | undefined;
}

/** True for the pops and moves of lists, sets and sorted sets, blocking or not. */
export function takesElements({ pops, waits, group }: Command): boolean {
  return pops || (waits !== null && group !== 'stream');
}

export class OwnPops {
  /** Called right before the reply to a write. The listener must `release` each pop. */
  onWrite: ((pops: readonly OwnPop[]) => void) | null = null;
  readonly #keys: PoppedKeys;
  #pops: OwnPop[] | null = null;
  #hasOtherWrites = false;

  constructor(events: PoppedKeyEvents) {
    this.#keys = new PoppedKeys(events);
  }

  add(
    db: Database,
    key: string,
    place: PopPlace,
    items: readonly PoppedItem[],
    movedTo: MoveTarget | undefined,
  ): void {
    const pop = { source: this.#keys.retain(db, key), place, items, movedTo };
    if (this.#pops === null) this.#pops = [pop];
    else this.#pops.push(pop);
  }

  noteOtherWrite(): void {
    this.#hasOtherWrites = true;
  }

  /** A write that replies with an error has popped nothing, or was rolled back. */
  endWrite(reply: Reply): void {
    const pops = this.#pops;
    const hasOtherWrites = this.#hasOtherWrites;
    this.#hasOtherWrites = false;
    if (pops === null) return;
    this.#pops = null;
    if (hasOtherWrites || reply instanceof ErrorReply || this.onWrite === null) this.release(pops);
    else this.onWrite(pops);
  }

  /** True if the elements would be gone by now even without the pop. */
  isObsolete({ source }: OwnPop): boolean {
    return source.isDropped || this.#keys.hasExpired(source);
  }

  release(pops: readonly OwnPop[]): void {
    for (const { source } of pops) this.#keys.release(source);
  }
}
