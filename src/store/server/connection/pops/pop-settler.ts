// Settles the pops that the state machine keeps under `reliable_pops` (machine/pops/). This node
// confirms each of its own pops once the reply is sent, and returns the others. As the leader, it
// also returns the pops of origins that have failed.
//
// A settlement travels with the next batch of writes, or alone after a short delay. It is repeated
// until it is applied. No timer runs while nothing is unsettled.

import type { Timer } from '../../../../platform/time/clock.js';
import { NODE } from '../../../machine/acl/users.js';
import { abandonCommand, settleCommand } from '../../../machine/pops/settlement.js';
import { waitUntil } from '../../../platform/wait-until.js';
import type { PendingWrite } from '../../../replica/group.js';
import type { WritePath } from '../../../replica/writes/write-path.js';
import { InternalWrite } from '../../internal-write.js';
import type { SessionServer } from '../session.js';
import { ReplyDelivery } from './reply-delivery.js';

/** A settlement waits this long for other writes. Replies in transit are checked as often. */
const DELAY_MS = 40;
/** How long a planned stop waits for the last settlement. */
const FINISH_MS_MAX = 2000;

export interface PopSettlerParts {
  readonly server: SessionServer;
  readonly writes: Pick<WritePath, 'absence' | 'takeCompanion'>;
  /** Valid on the leader. `origin` is the name under which a node numbers its writes. */
  readonly hasFailed: (origin: string) => boolean;
}

interface ReplyInTransit {
  readonly seq: number;
  readonly delivery: ReplyDelivery;
}

class SettlementWrite extends InternalWrite {
  readonly isQuick = true;
}

export class PopSettler {
  readonly #parts: PopSettlerParts;
  readonly #server: SessionServer;
  /** The sequence numbers of own pops, from their application until that of their settlement. */
  readonly #unsettled = new Set<number>();
  /** The replies of this turn, and those that were still pending after their turn. */
  #newReplies: ReplyInTransit[] = [];
  #slowReplies: ReplyInTransit[] = [];
  /** The sequence numbers for the next settlement. */
  #confirmed: number[] = [];
  #returned: number[] = [];
  /** The first settlement after a start returns the pops of this node's earlier incarnations. */
  #firstSettlement: 'due' | 'sent' = 'due';
  #pendingAbandonments = 0;
  #timer: Timer | null = null;
  #isStopped = false;

  constructor(parts: PopSettlerParts) {
    this.#parts = parts;
    this.#server = parts.server;
    parts.server.group.machine.on('popKept', (seq) => this.#track(seq));
    parts.writes.takeCompanion = () => (this.#hasOutcomes ? this.#takeSettlement() : null);
  }

  /** Call after the replies of a turn have been written. */
  endTurn(): void {
    if (this.#newReplies.length === 0) return;
    const replies = this.#newReplies;
    this.#newReplies = [];
    this.#check(replies);
    this.#schedule();
  }

  /** Call about twice per second. */
  tick(): void {
    const { group } = this.#server;
    const { keptPops, keepsPops, localOrigin } = group.machine;
    if ((!keepsPops && keptPops.size === 0) || !this.#mayWrite) return;
    // The pops that this node knows only from a snapshot had no reply.
    for (const seq of keptPops.of(localOrigin)?.pops.keys() ?? []) this.#track(seq);
    if (this.#firstSettlement === 'due' && group.refusal() === null) {
      group.write(this.#takeSettlement());
    }
    if (group.leads) this.#abandonFailedOrigins();
    this.#schedule();
  }

  /** Call before a planned stop closes the connections. Unconfirmed elements would return. */
  async finish(): Promise<void> {
    const { clock, group } = this.#server;
    const isDone = (): boolean => this.#unsettled.size === 0 || !this.#mayWrite;
    if (group.machine.keptPops.size > 0) await waitUntil(clock, FINISH_MS_MAX, isDone);
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
  }

  /** Without a writer, the client has disconnected or has already received an error. */
  #track(seq: number): void {
    if (this.#unsettled.has(seq)) return;
    this.#unsettled.add(seq);
    const { writer } = this.#server;
    if (writer !== null) {
      const { absence } = this.#parts.writes;
      this.#newReplies.push({ seq, delivery: new ReplyDelivery(writer, absence) });
      return;
    }
    this.#returned.push(seq);
    this.#schedule();
  }

  #check(replies: readonly ReplyInTransit[]): void {
    const now = this.#server.clock.monotonic();
    for (const reply of replies) {
      const outcome = reply.delivery.check(now);
      if (outcome === 'sent') this.#confirmed.push(reply.seq);
      else if (outcome === 'lost') this.#returned.push(reply.seq);
      else this.#slowReplies.push(reply);
    }
  }

  get #hasOutcomes(): boolean {
    return this.#confirmed.length + this.#returned.length > 0;
  }

  get #mayWrite(): boolean {
    const { quarantine, removed } = this.#server.group;
    return quarantine === null && !removed && !this.#isStopped;
  }

  #schedule(): void {
    if (this.#timer !== null || this.#isStopped) return;
    if (!this.#hasOutcomes && this.#slowReplies.length === 0) return;
    const { clock } = this.#server;
    // Timers run before input is read, so the check waits for the end of the turn.
    this.#timer = clock.after(DELAY_MS, () => clock.endOfTurn(() => this.#onTimer()));
  }

  #onTimer(): void {
    this.#timer = null;
    this.#check(this.#slowReplies.splice(0));
    if (!this.#mayWrite) return;
    if (this.#hasOutcomes) this.#server.group.write(this.#takeSettlement());
    this.#schedule();
  }

  #takeSettlement(): PendingWrite {
    const confirmed = this.#confirmed;
    const returned = this.#returned;
    const isFirst = this.#firstSettlement === 'due';
    this.#confirmed = [];
    this.#returned = [];
    this.#firstSettlement = 'sent';
    return new SettlementWrite(settleCommand(confirmed, returned), 0, NODE, (_reply, applied) => {
      if (applied) {
        for (const seq of confirmed) this.#unsettled.delete(seq);
        for (const seq of returned) this.#unsettled.delete(seq);
        return;
      }
      if (isFirst) this.#firstSettlement = 'due';
      this.#confirmed = confirmed.concat(this.#confirmed);
      this.#returned = returned.concat(this.#returned);
      this.#schedule();
    });
  }

  #abandonFailedOrigins(): void {
    if (this.#pendingAbandonments > 0) return;
    const { group } = this.#server;
    for (const origin of group.machine.keptPops.origins) {
      if (!this.#parts.hasFailed(origin.node)) continue;
      this.#pendingAbandonments++;
      const onEnd = (): void => void this.#pendingAbandonments--;
      group.write(new InternalWrite(abandonCommand(origin), 0, NODE, onEnd));
    }
  }
}
