// What others must not learn until a savepoint commits: key events, and any other announcement as a
// function. They are delivered in their original order.

import type { EventKind, EventName } from '../events.js';

/** An event takes three items: its key, its name, and these bits. */
const DATABASE_MASK = 15;
const KIND_SHIFT = 4;
const KINDS: readonly EventKind[] = ['change', 'notice', 'pops'];
/** The remaining bits count immediate repeats, so a loop on one key takes no memory. */
const REPEAT = 64;

const PAGE_ITEMS = 3 * 1024;
/** The estimated memory of an event, besides the characters of its key. */
const EVENT_BYTES = 48;

type Item = string | number | (() => void);

export interface EventReceiver {
  announce(db: number, key: string, event: EventName, kind: EventKind): void;
}

export class DeferredEvents {
  /** The estimated memory of the key events. It is equal on all members. */
  bytes = 0;
  readonly #fullPages: Item[][] = [];
  #page = newPage();
  #end = 0;
  #lastKey = '';
  #lastEvent: EventName | '' = '';
  #lastBits = 0;

  addEvent(db: number, key: string, event: EventName, kind: EventKind): void {
    const bits = kind === 'change' ? db : db | (KINDS.indexOf(kind) << KIND_SHIFT);
    const isRepeat = event === this.#lastEvent && bits === this.#lastBits && key === this.#lastKey;
    if (isRepeat && this.#page[this.#end - 2] === event) {
      (this.#page[this.#end - 1] as number) += REPEAT;
      return;
    }
    // Some calls are added on one member only, so a call between two events must not count.
    if (!isRepeat) this.bytes += EVENT_BYTES + key.length;
    this.#lastKey = key;
    this.#lastEvent = event;
    this.#lastBits = bits;
    this.#add(key, event, bits);
  }

  addCall(call: () => void): void {
    this.#add(call, '', 0);
  }

  deliver(receiver: EventReceiver): void {
    if (this.#fullPages.length > 0) {
      for (const page of this.#fullPages) deliverPage(page, PAGE_ITEMS, receiver);
    }
    deliverPage(this.#page, this.#end, receiver);
  }

  clear(): void {
    for (let at = 0; at < this.#end; at += 3) this.#page[at] = '';
    if (this.#fullPages.length > 0) this.#fullPages.length = 0;
    this.#end = 0;
    this.#lastKey = '';
    this.#lastEvent = '';
    this.bytes = 0;
  }

  #add(subject: Item, event: string, bits: number): void {
    if (this.#end === PAGE_ITEMS) {
      this.#fullPages.push(this.#page);
      this.#page = newPage();
      this.#end = 0;
    }
    const page = this.#page;
    page[this.#end] = subject;
    page[this.#end + 1] = event;
    page[this.#end + 2] = bits;
    this.#end += 3;
  }
}

function newPage(): Item[] {
  return new Array<Item>(PAGE_ITEMS).fill('');
}

function deliverPage(page: readonly Item[], end: number, receiver: EventReceiver): void {
  for (let at = 0; at < end; at += 3) {
    const subject = page[at]!;
    if (typeof subject === 'function') {
      subject();
      continue;
    }
    const event = page[at + 1] as EventName;
    const bits = page[at + 2] as number;
    const kind = KINDS[(bits & (REPEAT - 1)) >> KIND_SHIFT]!;
    for (let left = bits; left >= 0; left -= REPEAT) {
      receiver.announce(bits & DATABASE_MASK, subject as string, event, kind);
    }
  }
}
