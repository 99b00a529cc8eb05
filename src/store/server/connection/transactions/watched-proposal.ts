// A pending transaction with watched keys. The state machine aborts it whenever its bounded history
// cannot rule out a change, for example during a bulk load. The connection's own watch is exact, so
// this node proposes the transaction again if the keys are in fact unchanged.

import { type ErrorReply, NULL_ARRAY, type Reply } from '../../../resp/reply.js';
import { Proposal } from '../dispatch/proposal.js';

/** One retry is normally enough, because the abort pins the keys (keyspace/pinned-keys.ts). */
const RETRIES_MAX = 8;

export class WatchedProposal extends Proposal {
  declare watchIndex: number;
  readonly #arrivedAt = this.session.server.clock.monotonic();
  /** The deletion of a key that had expired before WATCH also ends the retries. */
  readonly #deadKeys = this.session.multi.watch?.dead.size;
  #retries = 0;

  override onApplied(reply: Reply): void {
    if (reply !== NULL_ARRAY || !this.#mayRetry()) {
      this.#complete(reply);
      return;
    }
    const { server } = this.session;
    server.writer = null;
    server.group.machine.observeReads(null);
    this.startedAt = 0;
    // The rest of the entry may still change a watched key.
    server.clock.endOfTurn(() => this.#retry());
  }

  override onFailed(error: ErrorReply): void {
    this.session.multi.unwatch();
    super.onFailed(error);
  }

  #complete(reply: Reply): void {
    this.session.multi.unwatch();
    super.onApplied(reply);
  }

  #retry(): void {
    if (!this.#mayRetry()) {
      this.#complete(NULL_ARRAY);
      return;
    }
    const { group } = this.session.server;
    this.#retries++;
    this.watchIndex = group.appliedIndex;
    group.write(this);
  }

  #mayRetry(): boolean {
    const { server, hasEnded, multi } = this.session;
    if (hasEnded || multi.watch === null || this.#retries >= RETRIES_MAX) return false;
    if (multi.watch.dead.size !== this.#deadKeys) return false;
    const { clock, settings, group, watches } = server;
    if (clock.monotonic() - this.#arrivedAt >= settings.values.writeTimeout) return false;
    return group.refusal() === null && !watches.isTouched(multi.watch, group.now());
  }
}
