// Ready describes the driver's work after each turn. Reporter builds it from the changes since the
// previous Ready.

import { announce } from './announcements.js';
import { startReadRound } from './leader-reads.js';
import type { Message } from './messages.js';
import { Outbox } from './outbox.js';
import { replicate } from './replication.js';
import type { RaftState } from './state.js';
import type {
  Admission,
  Entry,
  HardState,
  ReadState,
  Role,
  RoleChange,
  SnapshotMeta,
} from './types.js';

/**
 * Work for the driver, in this order:
 *
 *  1. Send `messages`.
 *  2. Write, as one ordered stream: `hardState`, the truncation of the log before the first of
 *     `entries`, then `entries`.
 *  3. When all that was written so far is durable, send `afterDurable` and call
 *     core.appended(token). This also applies when there was nothing to write in step 2.
 *  4. Apply entries up to `commitIndex` and call core.applied(index).
 */
export interface Ready<B> {
  readonly messages: readonly Message<B>[];
  readonly hardState: HardState | null;
  readonly entries: readonly Entry<B>[];
  /**
   * A received snapshot to install once all earlier writes are durable or dropped. It replaces the
   * log and the state; then call core.snapshotInstalled(meta). Until then there are no entries to
   * write and none to apply. A snapshot that was stepped and is not in the next Ready was not
   * needed: discard it.
   */
  readonly snapshot: SnapshotMeta | null;
  readonly afterDurable: readonly Message<B>[];
  /** For core.appended; 0 when there is nothing to write. */
  readonly token: number;
  /** The last entry that is committed and durable on this node. Never decreases. */
  readonly commitIndex: number;
  readonly reads: readonly ReadState[];
  /** Set when role, term or known leader changed in this turn. */
  readonly change: RoleChange | null;
  /** This node was admitted in this turn; the driver stores that for BootState.admission. */
  readonly admitted: boolean;
  /** Peers that need the driver's newest snapshot. core.snapshotSent reports the end of each. */
  readonly sendSnapshotTo: readonly string[];
  /**
   * Empty, or why this node must stop now: its log lacks entries that it had acknowledged, or the
   * leader's log does (core.hasDiverged).
   */
  readonly fault: string;
}

/** The fields of Ready that do not come from the outbox. */
type TurnChanges<B> = Pick<
  Ready<B>,
  'hardState' | 'entries' | 'token' | 'change' | 'admitted' | 'commitIndex'
>;

export class Reporter<B> {
  readonly #state: RaftState<B>;
  #role: Role = 'follower';
  #term: number;
  #leader = '';
  #reportedCommit: number;
  #reportedFault = '';
  /** The log on disk already showed that this node is admitted; not reported yet. */
  #admittedAtStart: boolean;

  constructor(state: RaftState<B>, admission: Admission) {
    this.#state = state;
    this.#admittedAtStart = admission !== state.admission;
    this.#term = state.term;
    this.#reportedCommit = state.applicableIndex;
  }

  /** Null when there is nothing to do. */
  take(): Ready<B> | null {
    const state = this.#state;
    if (state.fault !== '') return this.#takeFault();
    if (state.role === 'leader') {
      replicate(state);
      announce(state);
      startReadRound(state);
    } else if (state.forwardedReads.collecting) {
      forwardReads(state);
    }
    const hardState = this.#unsavedHardState();
    const entries = this.#unsavedEntries();
    const change = this.#takeRoleChange();
    const admitted = state.checkAdmission() || this.#admittedAtStart;
    const commitIndex = state.applicableIndex;
    const persists = hardState !== null || entries.length > 0;
    if (
      !persists &&
      !admitted &&
      change === null &&
      commitIndex <= this.#reportedCommit &&
      state.outbox.empty
    ) {
      return null;
    }
    const { lastIndex } = state.log;
    const token = persists ? state.durability.submit(state.term, state.vote, lastIndex) : 0;
    this.#admittedAtStart = false;
    return this.#buildReady({ hardState, entries, token, change, admitted, commitIndex });
  }

  #buildReady(turn: TurnChanges<B>): Ready<B> {
    const { outbox } = this.#state;
    this.#state.outbox = new Outbox();
    if (turn.commitIndex > this.#reportedCommit) this.#reportedCommit = turn.commitIndex;
    return {
      messages: outbox.messages,
      hardState: turn.hardState,
      entries: turn.entries,
      snapshot: outbox.snapshot,
      afterDurable: outbox.afterDurable,
      token: turn.token,
      commitIndex: this.#reportedCommit,
      reads: outbox.reads,
      change: turn.change,
      admitted: turn.admitted,
      sendSnapshotTo: outbox.sendSnapshotTo,
      fault: this.#reportedFault,
    };
  }

  /** Reports a fault once, with the reads that were answered and no messages. */
  #takeFault(): Ready<B> | null {
    if (this.#reportedFault !== '') return null;
    this.#reportedFault = this.#state.fault;
    const { reads } = this.#state.outbox;
    this.#state.outbox = new Outbox();
    this.#state.outbox.reads = reads;
    return this.#buildReady({
      hardState: null,
      entries: [],
      token: 0,
      change: null,
      admitted: false,
      commitIndex: this.#reportedCommit,
    });
  }

  #unsavedHardState(): HardState | null {
    const { term, vote, durability } = this.#state;
    return durability.isSubmitted(term, vote) ? null : { term, vote };
  }

  #unsavedEntries(): readonly Entry<B>[] {
    const { log, durability } = this.#state;
    const from = durability.submittedIndex + 1;
    return from > log.lastIndex ? [] : log.slice(from, log.lastIndex);
  }

  get hasRoleChange(): boolean {
    const { role, term, leader, fault } = this.#state;
    return fault === '' && (role !== this.#role || term !== this.#term || leader !== this.#leader);
  }

  #takeRoleChange(): RoleChange | null {
    if (!this.hasRoleChange) return null;
    const { role, term, leader } = this.#state;
    this.#role = role;
    this.#term = term;
    this.#leader = leader;
    return { role, term, leader };
  }
}

function forwardReads<B>(state: RaftState<B>): void {
  const id = state.forwardedReads.forward(state.now + state.config.electionTicks);
  state.send({ type: 'readIndex', from: state.id, to: state.leader, term: state.term, id });
}
