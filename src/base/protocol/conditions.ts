// Every condition that a member can be in, and its effects. Replies, readiness, topology, metrics,
// diagnostics and the leader's decisions all follow from this table. A healthy member has none.
// Members exchange conditions by name, so a released name must not change.

import { REPLY_PHRASES } from './error-replies.js';

export interface ConditionEffects {
  /** For the manual and the dashboard. */
  readonly meaning: string;
  /**
   * What fails with `reply`. Each value includes those before it. `reads` are linearizable reads,
   * and `data` is every command that uses keys.
   */
  readonly refuses: 'nothing' | 'readiness' | 'writes' | 'reads' | 'data';
  readonly reply?: string;
  /** A `weak` voter still acknowledges entries, but its shard must not depend on it. */
  readonly quorum: 'counts' | 'weak' | 'lost';
  /** Leadership does not move to an `avoided` member by choice. It may still win an election. */
  readonly leadership: 'eligible' | 'avoided' | 'resigns';
  /** Whether Sentinel and Cluster replies offer the member as a replica. */
  readonly advertised: boolean;
  /** Whether the member is known to follow the log: `master_link_status`. */
  readonly inSync: boolean;
}

/** A member is `behind` beyond this lag, whether it measures the lag itself or the leader does. */
export const BEHIND_MS = 1000;

const HARMLESS = {
  refuses: 'nothing',
  quorum: 'counts',
  leadership: 'eligible',
  advertised: true,
  inSync: true,
} as const;

const OUT_OF_SERVICE = {
  refuses: 'nothing',
  quorum: 'lost',
  leadership: 'avoided',
  advertised: false,
  inSync: false,
} as const;

const NOT_EXECUTED = 'the command was not executed';
const GO_ELSEWHERE = `${NOT_EXECUTED}. Connect to another node`;
const REMOVED_REPLY = `CLUSTERDOWN ${REPLY_PHRASES.removedNode}; ${GO_ELSEWHERE}`;

/** If several conditions refuse a command, the first one supplies the reply. */
const TABLE = {
  unreachable: { ...OUT_OF_SERVICE, meaning: 'has no Raft connection' },
  unresponsive: { ...OUT_OF_SERVICE, meaning: 'is connected, but does not answer the leader' },
  'awaiting-space': {
    ...OUT_OF_SERVICE,
    meaning: 'needs disk space to start',
    refuses: 'data',
    reply: `LOADING This node is waiting for disk space to start; ${NOT_EXECUTED}`,
  },
  stopping: {
    ...OUT_OF_SERVICE,
    meaning: 'is shutting down',
    refuses: 'writes',
    reply: `CLUSTERDOWN This node is shutting down; ${NOT_EXECUTED}`,
    quorum: 'weak',
    inSync: true,
  },
  diverged: {
    ...OUT_OF_SERVICE,
    meaning: 'has committed writes that the leader lacks',
    refuses: 'data',
    reply: `CLUSTERDOWN This node is fenced, because it has committed writes that the leader lacks; ${GO_ELSEWHERE}`,
  },
  outgrown: {
    ...OUT_OF_SERVICE,
    meaning: 'is a learner with too little memory for the data',
    refuses: 'data',
    reply: `CLUSTERDOWN This replica has too little memory for the data and has stopped replicating; ${GO_ELSEWHERE}`,
  },
  'values-dropped': {
    ...OUT_OF_SERVICE,
    meaning: 'lacks mail bodies that fit neither its disk nor its memory',
    refuses: 'data',
    reply: `LOADING This node is waiting for disk space for the mail queue; ${GO_ELSEWHERE}`,
    quorum: 'weak',
    leadership: 'resigns',
  },
  quarantined: {
    ...OUT_OF_SERVICE,
    meaning: "is replacing data that differs from the quorum's",
    refuses: 'data',
    reply: `LOADING The data of this node differs from the majority's and is being replaced; ${GO_ELSEWHERE}`,
  },
  'awaiting-peers': {
    ...OUT_OF_SERVICE,
    meaning: 'was a single node, and waits for its new peers',
    refuses: 'data',
    reply: `LOADING This node is waiting for its new peers to report whether they have data; ${NOT_EXECUTED}. The log names the missing peers`,
    quorum: 'weak',
  },
  // Client libraries recognize the beginning of the next two replies, and fail over.
  'directory-deleted': {
    ...OUT_OF_SERVICE,
    meaning: 'has lost its data directory',
    refuses: 'reads',
    reply: `MISCONF The disk of this node has lost its data directory; ${NOT_EXECUTED}`,
    leadership: 'resigns',
  },
  'disk-exhausted': {
    ...OUT_OF_SERVICE,
    meaning: 'has no disk space left, not even its reserve',
    refuses: 'writes',
    reply: `MISCONF The disk of this node has no room left at all; ${NOT_EXECUTED}`,
    leadership: 'resigns',
  },
  fenced: {
    ...OUT_OF_SERVICE,
    meaning: "keeps data that is no longer the cluster's",
    refuses: 'reads',
    reply: REMOVED_REPLY,
  },
  removed: {
    ...OUT_OF_SERVICE,
    meaning: 'was removed from the cluster',
    refuses: 'reads',
    reply: REMOVED_REPLY,
  },
  behind: {
    ...OUT_OF_SERVICE,
    meaning: 'lags the leader by more than a second',
    refuses: 'reads',
    reply: `CLUSTERDOWN This node is behind the others and is catching up; ${GO_ELSEWHERE}, or use READONLY for old data`,
    quorum: 'weak',
  },
  overloaded: {
    ...HARMLESS,
    meaning: 'holds over 512 MB of pending writes',
    refuses: 'writes',
    reply: `BUSY Too many writes are waiting on this node; ${NOT_EXECUTED}`,
  },
  leaderless: {
    ...OUT_OF_SERVICE,
    meaning: 'has had no leader for longer than the write timeout',
    refuses: 'writes',
    reply: `CLUSTERDOWN No leader within the time limit; ${NOT_EXECUTED}`,
    quorum: 'weak',
  },
  loading: {
    ...OUT_OF_SERVICE,
    meaning: 'is starting, so commands wait for up to 5 s',
    refuses: 'readiness',
    reply: 'LOADING This node is loading its data or catching up',
    quorum: 'weak',
    inSync: true,
  },
  joining: {
    ...OUT_OF_SERVICE,
    meaning: 'has a new data directory that the cluster has not admitted yet',
    quorum: 'weak',
  },
  'disk-stalled': {
    ...OUT_OF_SERVICE,
    meaning: 'has waited an election timeout for a flush',
    leadership: 'resigns',
  },
  'disk-very-slow': {
    ...HARMLESS,
    meaning: 'is a follower whose slow flushes take over 200 ms',
    refuses: 'readiness',
    reply:
      'CLUSTERDOWN The disk of this node is much slower than those of a quorum. Connect to another node',
    leadership: 'avoided',
    advertised: false,
  },
  'disk-slow': {
    ...HARMLESS,
    meaning: 'needs 50 ms per flush, and four times as long as a quorum',
    leadership: 'avoided',
  },
  'disk-full': {
    ...HARMLESS,
    meaning: 'has less than the minimum of free disk space',
    quorum: 'weak',
    leadership: 'avoided',
  },
  'disk-low': {
    ...HARMLESS,
    meaning: 'would have no room for a snapshot of more data',
    leadership: 'avoided',
  },
  electing: { ...HARMLESS, meaning: 'hears no leader, so commands wait', inSync: false },
  'lag-unknown': {
    ...HARMLESS,
    meaning: 'is measuring its lag after a pause, so writes wait',
    leadership: 'avoided',
    inSync: false,
  },
} as const satisfies Record<string, ConditionEffects>;

export type MemberCondition = keyof typeof TABLE;
/** A bit mask of at most 31 conditions. The bits are valid only within one process. */
export type ConditionSet = number;

export const EFFECTS: Readonly<Record<MemberCondition, ConditionEffects>> = TABLE;
export const CONDITIONS = Object.keys(TABLE) as readonly MemberCondition[];
export const CONDITION = Object.fromEntries(
  CONDITIONS.map((name, bit) => [name, 1 << bit]),
) as Readonly<Record<MemberCondition, ConditionSet>>;

/** Ignores unknown names, which a later version may send. */
export function conditionSet(names: readonly string[]): ConditionSet {
  return CONDITIONS.reduce((set, name) => (names.includes(name) ? set | CONDITION[name] : set), 0);
}

export function conditionNames(set: ConditionSet): MemberCondition[] {
  return CONDITIONS.filter((name) => hasAny(set, CONDITION[name]));
}

export function hasAny(set: ConditionSet, wanted: ConditionSet): boolean {
  return (set & wanted) !== 0;
}

function where(hasEffect: (effects: ConditionEffects) => boolean): ConditionSet {
  return conditionSet(CONDITIONS.filter((name) => hasEffect(EFFECTS[name])));
}

export const REFUSES_DATA = where(({ refuses }) => refuses === 'data');
/** Excludes REFUSES_DATA, which stops a client's command before it asks for a read index. */
export const REFUSES_READ_INDEX = where(({ refuses }) => refuses === 'reads');
export const UNREADY = where(({ refuses }) => refuses !== 'nothing');
export const REFUSES_WRITES = UNREADY & ~where(({ refuses }) => refuses === 'readiness');
export const RESIGNS = where(({ leadership }) => leadership === 'resigns');
export const SHORT_OF_SPACE = CONDITION['disk-low'] | CONDITION['disk-full'];

const SILENT = CONDITION.unreachable | CONDITION.unresponsive;
const LOST = where(({ quorum }) => quorum === 'lost');
/** Commands fail or hang, and not only for a moment or because of a planned stop. */
export const CANNOT_SERVE = (LOST | REFUSES_WRITES) & ~(CONDITION.overloaded | CONDITION.stopping);
const UNDEPENDABLE = where(({ quorum }) => quorum !== 'counts');
const UNADVERTISED = where(({ advertised }) => !advertised);
const INELIGIBLE = where(({ leadership }) => leadership !== 'eligible');
const OUT_OF_SYNC = where(({ inSync }) => !inSync);

/** What a member is good for, given all its conditions. */
export interface Fitness {
  readonly conditions: ConditionSet;
  readonly reachable: boolean;
  /** The member stores entries now. */
  readonly acknowledges: boolean;
  /** The shard would keep working if every quorum needed this member. */
  readonly dependable: boolean;
  /** Clients may be sent to the member. */
  readonly serves: boolean;
  readonly mayLead: boolean;
  readonly inSync: boolean;
}

export function fitnessOf(conditions: ConditionSet): Fitness {
  return {
    conditions,
    reachable: !hasAny(conditions, SILENT),
    acknowledges: !hasAny(conditions, LOST),
    dependable: !hasAny(conditions, UNDEPENDABLE),
    serves: !hasAny(conditions, UNADVERTISED),
    mayLead: !hasAny(conditions, INELIGIBLE),
    inSync: !hasAny(conditions, OUT_OF_SYNC),
  };
}

/** A row of a member list. */
interface ListedHealth {
  readonly connected: boolean;
  readonly unresponsive?: boolean | undefined;
  readonly conditions?: readonly string[] | undefined;
}

export function listedFitness({ connected, unresponsive, conditions }: ListedHealth): Fitness {
  const link = connected ? 0 : CONDITION.unreachable;
  const replies = unresponsive ? CONDITION.unresponsive : 0;
  return fitnessOf(conditionSet(conditions ?? []) | link | replies);
}
