// Holds the commands of a leader's clients during a planned handover. Some Sentinel clients close
// their connections at `+switch-master` and resend what has no reply, so the leader must have no
// command in progress by then:
//
// 1. It holds new commands and pops, and answers those that it has taken.
// 2. It transfers leadership. If that fails, the hold ends.
// 3. It drops the held commands of the clients that leave, and then runs all others.

import { pause } from '../../../platform/deadline.js';
import { waitUntil } from '../../../platform/wait-until.js';
import type { Gate, GatedClient, GatedCommand } from '../instruments/gates.js';
import { hasFailoverSubscribers } from '../pubsub/failover-notifications.js';
import { isDataCommand, type QuiesceLimits, quiesce } from './quiesce.js';
import type { RespServer } from './resp-server.js';
import { FINISH_MS_MAX, type Session } from './session.js';

const LIMITS: QuiesceLimits = { finishMs: FINISH_MS_MAX, idleWatchMs: 250 };
/** How long the leader may take to answer the commands that it has taken. */
const ANSWER_MS_MAX = 1000;
/** How long clients have to read their last replies before the transfer begins. */
const READ_MS = 25;
/** How long the hold waits for a new leader. */
const TRANSFER_MS_MAX = 1000;
/** How long clients have to leave after the announcement. */
const LEAVE_MS = 250;

/** Waits up to `limitMs` for the writes that this node has proposed so far. */
type AwaitWrites = (limitMs: number) => Promise<void>;

export class HandoverHold {
  readonly #server: RespServer;
  readonly #awaitWrites: AwaitWrites;
  #current: ActiveHold | null = null;

  constructor(server: RespServer, awaitWrites: AwaitWrites) {
    this.#server = server;
    this.#awaitWrites = awaitWrites;
  }

  /** Calls `transfer` once no client has a command in progress. The hold outlasts the result. */
  async around<T>(transfer: () => Promise<T>): Promise<T> {
    while (this.#current?.isEnding) await this.released();
    if (this.#current !== null) return this.#current.quiet.then(transfer);
    if (!this.#server.group.leads || !hasFailoverSubscribers(this.#server)) return transfer();
    const hold = new ActiveHold(this.#server, this.#awaitWrites);
    this.#current = hold;
    void hold.released.then(() => {
      this.#current = null;
    });
    return hold.quiet.then(transfer);
  }

  /** Resolves when the current hold has ended, if there is one. */
  async released(): Promise<void> {
    await this.#current?.released;
  }
}

class ActiveHold {
  /** Resolves when the transfer may begin. */
  readonly quiet: Promise<void>;
  readonly released: Promise<void>;
  /** True once the transfer has succeeded or failed. */
  isEnding = false;
  readonly #server: RespServer;
  /** The connections that were in use before the hold. */
  readonly #established: readonly Session[];
  /** A connection that was reset, while its last commands run. */
  #passing: GatedClient | null = null;

  constructor(server: RespServer, awaitWrites: AwaitWrites) {
    this.#server = server;
    this.#established = [...server.clients.values()].filter((each) => each.commandsProcessed > 0);
    for (const session of this.#established) if (!session.isInProcess) session.state.hold();
    server.onReset = (session) => this.#onReset(session);
    this.quiet = this.#answerClients(awaitWrites);
    this.released = this.quiet.then(() => this.#awaitDepartures()).then(() => this.#release());
  }

  async #answerClients(awaitWrites: AwaitWrites): Promise<void> {
    const { clients, clock, group } = this.#server;
    await quiesce(this.#server, this.#gate(), LIMITS);
    for (const session of this.#established) if (isStreaming(session)) session.state.release();

    const deadline = clock.monotonic() + ANSWER_MS_MAX;
    const msLeft = (): number => (group.leads ? deadline - clock.monotonic() : 0);
    // A blocking pop that waits for a read index may still be proposed.
    let areReadsDone = false;
    const onDone = (): void => {
      areReadsDone = true;
    };
    group.read({ onReadable: onDone, onFailed: onDone });
    await waitUntil(clock, msLeft(), () => areReadsDone);
    await awaitWrites(msLeft());
    await waitUntil(clock, msLeft(), () => ![...clients.values()].some(awaitsReply));
    await pause(clock, READ_MS);
    this.#keepEndedClients();
  }

  #gate(): Gate {
    return {
      name: 'handover',
      until: Number.POSITIVE_INFINITY,
      holds: (command, mayWrite, client) => {
        if (client === this.#passing) return false;
        return isDataCommand(command, mayWrite, client) || beginsHandshake(command, client);
      },
    };
  }

  async #awaitDepartures(): Promise<void> {
    const { clock, group } = this.#server;
    const endOfTurn = (): Promise<void> => new Promise((resolve) => clock.endOfTurn(resolve));
    const isReplaced = (): boolean => !group.leads && (group.leaderId !== '' || group.removed);
    // The transfer begins in this turn.
    await endOfTurn();
    await waitUntil(clock, TRANSFER_MS_MAX, () => {
      this.#keepEndedClients();
      if (!group.leads) return isReplaced();
      const { transferee, pending } = group.membership();
      return transferee === '' && pending === 'none';
    });
    this.isEnding = true;
    if (!isReplaced()) return;
    await waitUntil(clock, LEAVE_MS, () => {
      this.#dropDepartedClients();
      return group.removed;
    });
    // If this node was slow, the ends of some connections are still unread.
    await endOfTurn();
    this.#dropDepartedClients();
  }

  /** A client that has ended its connection while this node leads expects its writes to count. */
  #keepEndedClients(): void {
    if (!this.#server.group.leads) return;
    for (const session of this.#established) if (session.hasEnded) session.state.release();
  }

  /** A removed node could only refuse the held commands, so it makes their clients resend too. */
  #dropDepartedClients(): void {
    const { removed } = this.#server.group;
    for (const session of this.#established) {
      const isHeld = session.backpressure.gate !== null && session.replies.length === 0;
      if (!isHeld || !(session.hasEnded || removed)) continue;
      if (wouldResend(session)) session.close('soon');
      session.state.release();
    }
  }

  /** A client that closes with unread replies resets its connection, which discards the input. */
  #onReset(session: Session): void {
    if (session.backpressure.gate !== 'handover') return;
    if (!this.#server.group.leads && wouldResend(session)) return;
    this.#passing = session;
    session.backpressure.leaveGate('handover');
    this.#server.flushOutputs();
    this.#passing = null;
  }

  #release(): void {
    for (const session of this.#established) session.state.release();
    this.#server.onReset = null;
    this.#server.gates.open('handover');
    // Start the held commands before a stopping node closes other gates.
    this.#server.flushOutputs();
  }
}

/**
 * The commands of a new connection are never dropped, but a pool grows while its connections wait.
 * A library sends nothing that it could repeat until its handshake is answered.
 */
function beginsHandshake({ name }: GatedCommand, client?: GatedClient): boolean {
  if (client?.commandsProcessed !== 0 || client.isInProcess) return false;
  return name === 'hello' || name === 'auth';
}

/** Call while a command is held. A client that ends with QUIT has not abandoned its commands. */
function wouldResend({ isHeld, replyMode, decoder }: Session): boolean {
  return isHeld && replyMode === 'on' && !decoder.isFollowedBy('quit');
}

/** True within a pipeline that outlasts the time limit, such as a bulk import. */
function isStreaming(session: Session): boolean {
  const { blocked, inMulti, continuesPipeline, hasUnfinishedInput } = session;
  return continuesPipeline && hasUnfinishedInput && !blocked && !inMulti;
}

function awaitsReply(session: Session): boolean {
  const { subscribed, monitoring, isReplica, isHeld, outputBytes, replies } = session;
  if (!isHeld || subscribed || monitoring || isReplica) return false;
  return outputBytes > 0 || (replies.length > 0 && !session.answersLater);
}
