// Holds the commands of those clients that will leave the leader in a planned handover. They close
// their connections at the announcement and resend what has no reply, so the leader must have none
// of their commands in progress by then:
//
// 1. It holds their new commands and pops, and answers those that it has taken.
// 2. It transfers leadership. If that fails, the hold ends.
// 3. It drops the held commands of the clients that have left, and then runs the others.
//
// pubsub/failover-listeners.ts selects the clients. If the leader is removed, all of them leave.

import { pause } from '../../../../platform/time/deadline.js';
import { waitUntil } from '../../../platform/wait-until.js';
import type { Gate } from '../../gates.js';
import {
  findLeavers,
  hasFailoverListeners,
  type LibraryFilter,
} from '../../pubsub/failover-listeners.js';
import { takesRedirections } from '../dispatch/referral.js';
import type { Session, SessionServer } from '../session.js';
import { isDataCommand, quiesce } from './quiesce.js';

/** The handover does not wait for a WATCH whose connection has been idle for this long. */
const IDLE_WATCH_MS = 250;
/** How long clients have to read their last replies before the transfer begins. */
const READ_MS = 25;

/** In election timeouts, which operators raise for slow disks and long links. */
const TIMEOUTS = {
  /** For answering the commands that the leader has taken. */
  answer: 2,
  /** For the transfer, which can end in an ordinary election with a split vote. */
  transfer: 6,
  /** For the clients to leave after the announcement. */
  leave: 0.5,
  /** In addition for node-redis, which first connects to a Sentinel and asks for the master. */
  leaveAfterLookup: 3,
} as const;
/** A lower election timeout does not make clients faster. */
const TIMEOUT_MS_MIN = 500;

/** Waits up to `limitMs` for the writes that this node has proposed so far. */
export type AwaitWrites = (limitMs: number) => Promise<void>;

export class HandoverHold {
  readonly #server: SessionServer;
  readonly #awaitWrites: AwaitWrites;
  #current: ActiveHold | null = null;

  constructor(server: SessionServer, awaitWrites: AwaitWrites) {
    this.#server = server;
    this.#awaitWrites = awaitWrites;
  }

  /** Calls `transfer` once no leaving client has a command in progress. The hold outlasts it. */
  async around<T>(transfer: () => Promise<T>, { isRemoval } = { isRemoval: false }): Promise<T> {
    const server = this.#server;
    const mayHold = server.group.leads && hasFailoverListeners(server);
    const leavers = isRemoval ? () => true : mayHold ? await findLeavers(server) : null;
    while (this.#current?.isEnding) await this.released();
    if (this.#current !== null) return this.#current.quiet.then(transfer);
    if (!server.group.leads || leavers === null) return transfer();
    const hold = new ActiveHold(server, leavers, this.#awaitWrites);
    this.#current = hold;
    void hold.released.then(() => {
      this.#current = null;
    });
    return hold.quiet.then(transfer);
  }

  /** Call before the input of a broken connection is discarded. */
  noteReset(session: Session): void {
    this.#current?.noteReset(session);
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
  readonly #server: SessionServer;
  #mayLeave: LibraryFilter;
  /** Read at the start, because a removal closes this node's subscribers. */
  readonly #hasListeners: boolean;
  /** The connections that have entered the state `held`. */
  readonly #sessions = new Set<Session>();
  /** A connection that was reset, while its last commands run. */
  #passing: Session | null = null;

  constructor(server: SessionServer, mayLeave: LibraryFilter, awaitWrites: AwaitWrites) {
    this.#server = server;
    this.#mayLeave = mayLeave;
    this.#hasListeners = hasFailoverListeners(server);
    for (const session of server.clients.values()) {
      const isSelected = !session.isInProcess && mayLeave(session);
      if (isSelected && session.activity.commandsProcessed > 0) this.#hold(session);
    }
    this.quiet = this.#answerClients(awaitWrites);
    this.released = this.quiet.then(() => this.#awaitDepartures()).then(() => this.#release());
  }

  #hold(session: Session): void {
    this.#sessions.add(session);
    session.lifecycle.handle('hold');
  }

  #limitMs(step: keyof typeof TIMEOUTS): number {
    const { raftElectionTimeout } = this.#server.settings.values;
    return TIMEOUTS[step] * Math.max(raftElectionTimeout, TIMEOUT_MS_MIN);
  }

  async #answerClients(awaitWrites: AwaitWrites): Promise<void> {
    const { clock, group } = this.#server;
    await quiesce(this.#server, this.#gate(), IDLE_WATCH_MS, this.#mayLeave);
    for (const session of this.#sessions)
      if (isStreaming(session)) session.lifecycle.handle('release');

    const deadline = clock.monotonic() + this.#limitMs('answer');
    const msLeft = (): number => (group.leads ? deadline - clock.monotonic() : 0);
    // A blocking pop that waits for a read index may still be proposed.
    let areReadsDone = false;
    const onDone = (): void => {
      areReadsDone = true;
    };
    group.read({ onReadable: onDone, onFailed: onDone });
    await waitUntil(clock, msLeft(), () => areReadsDone);
    await awaitWrites(msLeft());
    await waitUntil(clock, msLeft(), () => ![...this.#sessions].some(awaitsReply));
    await pause(clock, READ_MS);
    this.#review();
  }

  #gate(): Gate {
    return {
      name: 'handover',
      until: Number.POSITIVE_INFINITY,
      holds: (command, mayWrite, client) =>
        client !== undefined &&
        client !== this.#passing &&
        isDataCommand(command, mayWrite, client) &&
        this.#mayLeave(client),
    };
  }

  async #awaitDepartures(): Promise<void> {
    const { clock, group } = this.#server;
    const isReplaced = (): boolean => !group.leads && (group.leaderId !== '' || group.removed);
    // The transfer begins in this turn.
    await this.#endOfTurn();
    await waitUntil(clock, this.#limitMs('transfer'), () => {
      this.#review();
      if (!group.leads) return isReplaced();
      const { transferee, pending } = group.membership();
      return transferee === '' && pending === 'none';
    });
    this.isEnding = true;
    if (!isReplaced()) return;
    // Even a removed node waits: ioredis must not be reconnecting when the announcement arrives.
    await this.#letClientsLeave(this.#hasListeners ? this.#limitMs('leave') : 0);
    if (!group.removed) {
      this.#releaseAllBut(isNodeRedis);
      await this.#letClientsLeave(this.#limitMs('leaveAfterLookup'));
    }
    // A removed node could only refuse the commands, so it makes standalone clients resend too.
    if (group.removed) this.#dropCommands((session) => !takesRedirections(session));
  }

  async #letClientsLeave(limitMs: number): Promise<void> {
    const haveLeft = (): boolean => {
      this.#dropCommands((session) => session.hasEnded);
      return ![...this.#sessions].some(sendsCommands);
    };
    if (await waitUntil(this.#server.clock, limitMs, haveLeft)) return;
    // If this node was slow, the ends of some connections are still unread.
    await this.#endOfTurn();
    haveLeft();
  }

  #releaseAllBut(staysHeld: LibraryFilter): void {
    const mayLeave = this.#mayLeave;
    this.#mayLeave = (client) => mayLeave(client) && staysHeld(client);
    for (const session of this.#sessions) if (!staysHeld(session)) release(session);
    this.#server.gates.recheck('handover');
  }

  #endOfTurn(): Promise<void> {
    return new Promise((resolve) => this.#server.clock.endOfTurn(resolve));
  }

  #review(): void {
    for (const session of this.#server.clients.values()) {
      if (this.#sessions.has(session) || !hasFinishedHandshake(session)) continue;
      this.#hold(session);
      // The connection reads ahead from now on, to see its end.
      session.wake();
    }
    // A client that has ended its connection while this node leads expects its writes to count.
    if (!this.#server.group.leads) return;
    for (const session of this.#sessions) if (session.hasEnded) session.lifecycle.handle('release');
  }

  #dropCommands(isSelected: (session: Session) => boolean): void {
    this.#review();
    for (const session of this.#sessions) {
      const isWaiting = session.backpressure.gate !== null && session.replies.length === 0;
      if (!isWaiting || !isSelected(session)) continue;
      if (wouldResend(session)) session.close('soon');
      session.lifecycle.handle('release');
    }
  }

  /** A client that closes with unread replies resets its connection, which discards the input. */
  noteReset(session: Session): void {
    if (session.backpressure.gate !== 'handover') return;
    this.#review();
    if (!this.#server.group.leads && wouldResend(session)) return;
    this.#passing = session;
    session.backpressure.leaveGate('handover');
    this.#server.flushOutputs();
    this.#passing = null;
  }

  #release(): void {
    for (const session of this.#sessions) release(session);
    this.#server.gates.open('handover');
    // Start the held commands before a stopping node closes other gates.
    this.#server.flushOutputs();
  }
}

const isNodeRedis: LibraryFilter = ({ metadata }) => metadata.library === 'node-redis';

function release(session: Session): void {
  session.lifecycle.handle('release');
  if (session.lifecycle.closesWhenAnswered) session.needsFlush();
}

/**
 * True for a connection that a pool has opened during the hold. A library waits for the reply to
 * its handshake, whereas a script that pipes its commands to the port must not lose them.
 */
function hasFinishedHandshake(session: Session): boolean {
  const { backpressure, activity, continuesPipeline } = session;
  return backpressure.gate === 'handover' && activity.commandsProcessed > 0 && !continuesPipeline;
}

/** Call while a command is held. A client that ends with QUIT has not abandoned its commands. */
function wouldResend({ isHeld, replyMode, decoder }: Session): boolean {
  return isHeld && replyMode.sending === 'on' && !decoder.isFollowedBy('quit');
}

/** True within a pipeline that outlasts the time limit, such as a bulk import. */
function isStreaming(session: Session): boolean {
  const { blocked, inMulti, continuesPipeline, hasUnfinishedInput } = session;
  return continuesPipeline && hasUnfinishedInput && !blocked && !inMulti;
}

function sendsCommands({ isHeld, subscribed, monitoring, isReplica }: Session): boolean {
  return isHeld && !subscribed && !monitoring && !isReplica;
}

function awaitsReply(session: Session): boolean {
  if (!sendsCommands(session)) return false;
  return session.outputBytes > 0 || (session.replies.length > 0 && !session.answersLater);
}
