// Bounds the memory of a follower that receives the log faster than it can apply it. The follower
// delays its acknowledgements, which closes the leader's send window. Only committed entries count,
// and applying those needs nothing from the leader, so the delay always ends.

import { RingBuffer } from '../../../base/collections/ring-buffer.js';
import type { LoggedRecord } from '../../base/log-entry.js';
import type { RaftCore } from '../../raft/core.js';
import type { AppendResponse, Message } from '../../raft/messages.js';
import { ENTRY_OVERHEAD_BYTES } from '../../storage/log-tail.js';

type FollowerCore = Pick<RaftCore<LoggedRecord>, 'term' | 'unappliedBytes'>;

interface MessageSink {
  send(message: Message<LoggedRecord>): void;
}

export class ApplyBackpressure {
  readonly #core: FollowerCore;
  readonly #links: MessageSink;
  readonly #unappliedBytesMax: number;
  readonly #held = new RingBuffer<AppendResponse>();

  constructor(core: FollowerCore, links: MessageSink, unappliedBytesMax: number) {
    this.#core = core;
    this.#links = links;
    this.#unappliedBytesMax = unappliedBytesMax;
  }

  get isHolding(): boolean {
    return this.#held.length > 0;
  }

  /** Sends a message of the core. Responses to appends may be delayed, but stay in order. */
  send(message: Message<LoggedRecord>): void {
    if (message.type === 'appendResponse' && (this.#held.length > 0 || this.#mustWait(message))) {
      this.#held.push(message);
    } else {
      this.#links.send(message);
    }
  }

  /** Sends the responses that need not wait any longer. Called in each turn. */
  release(): void {
    while (this.#held.length > 0 && !this.#mustWait(this.#held.peek()!)) {
      const response = this.#held.shift()!;
      if (response.term === this.#core.term) this.#links.send(response);
    }
  }

  #mustWait({ accepted, index }: AppendResponse): boolean {
    return (
      accepted && this.#core.unappliedBytes(index, ENTRY_OVERHEAD_BYTES) > this.#unappliedBytesMax
    );
  }
}
