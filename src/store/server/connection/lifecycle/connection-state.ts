// What a node intends to do with one connection, as its leadership, health and lifetime change:
//
//   state      the connection                                    next states, besides `closed`
//   serving    runs its commands                                 any
//   held       waits for a planned handover; if the client       serving, leaving, abandoned
//              leaves, its commands are dropped
//   leaving    runs its commands, and closes once they are       held, refusing, abandoned
//              answered
//   dismissed  stays open until its next data command            serving, held, refusing, abandoned
//   refusing   refuses data commands, and closes once they       abandoned
//              are answered
//   abandoned  has a client that gave up while this node was
//              absent; it refuses all commands, and closes
//
// This class holds the state. handover-hold.ts, drain.ts, dismissal.ts and departure.ts drive it.

import { assert } from '../../../../base/assert.js';

type State =
  | { readonly tag: 'serving' | 'leaving' | 'dismissed' | 'refusing' | 'abandoned' }
  /** `after` is the state in which the hold ends. */
  | { readonly tag: 'held'; readonly after: 'serving' | 'leaving' }
  /** `wasFlushed`: the remaining replies were written before the close. */
  | { readonly tag: 'closed'; readonly wasFlushed: boolean };

const SERVING: State = { tag: 'serving' };
const HELD: State = { tag: 'held', after: 'serving' };

export class ConnectionState {
  #state: State = SERVING;

  get tag(): State['tag'] {
    return this.#state.tag;
  }

  get closesWhenAnswered(): boolean {
    const { tag } = this.#state;
    return tag === 'leaving' || tag === 'refusing' || tag === 'abandoned';
  }

  get wasFlushedAtClose(): boolean {
    return this.#state.tag === 'closed' && this.#state.wasFlushed;
  }

  /** A planned handover begins. A connection that refuses its commands has none to hold. */
  hold(): void {
    const { tag } = this.#state;
    assert(tag !== 'held', 'one handover runs at a time');
    if (tag === 'leaving') this.#state = { tag: 'held', after: tag };
    else if (tag === 'serving' || tag === 'dismissed') this.#state = HELD;
  }

  /** The waiting commands of the connection will run, even if the client leaves. */
  release(): void {
    if (this.#state.tag === 'held') this.#state = { tag: this.#state.after };
  }

  /** The connection is to close. A hold postpones that, because its client may have to resend. */
  leave(): void {
    const { tag } = this.#state;
    if (tag === 'serving') this.#state = { tag: 'leaving' };
    else if (tag === 'dismissed') this.#state = { tag: 'refusing' };
    else if (tag === 'held') this.#state = { tag, after: 'leaving' };
  }

  /** This node cannot serve the connection any more. */
  dismiss(): void {
    const { tag } = this.#state;
    assert(tag !== 'held', 'a handover ends before its clients are dismissed');
    if (tag === 'serving') this.#state = { tag: 'dismissed' };
    else if (tag === 'leaving') this.#state = { tag: 'refusing' };
  }

  /** This node serves again. A client that has not noticed its dismissal keeps its connection. */
  reinstate(): void {
    if (this.#state.tag === 'dismissed') this.#state = SERVING;
  }

  abandon(): void {
    if (this.#state.tag !== 'closed') this.#state = { tag: 'abandoned' };
  }

  close(wasFlushed: boolean): void {
    assert(this.#state.tag !== 'closed', 'a connection closes once');
    this.#state = { tag: 'closed', wasFlushed };
  }
}
