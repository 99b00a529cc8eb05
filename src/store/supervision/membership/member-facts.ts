// The input and the output of the functions that plan membership changes.

import type { Fitness } from '../../../base/protocol/conditions.js';
import type { Roster } from '../../raft/types.js';
import type { HealthTimes } from '../health/health-history.js';
import type { DeclaredPlacement } from './declared-placement.js';

/** What a leader knows of a member, or of itself. */
export interface MemberFacts extends Partial<HealthTimes> {
  /** Data from the member's last handshake; null if it never connected. */
  readonly seen: SeenMember | null;
  /** The fitness of the member with the roster's UUID. */
  readonly fitness: Fitness;
  /** True if the member has replicated the log as of the previous check. */
  readonly caughtUp: boolean;
  /** Why the data does not fit into its memory, if it does not. */
  readonly tooSmall?: string | null;
  /** The Raft address at which the member is connected; empty if disconnected. */
  readonly reachedAt: string;
  /** Raft address to use if the roster has none. */
  readonly knownAddress: string;
}

export interface SeenMember {
  readonly uuid: string;
  /** Fingerprint of the key that the member authenticated with. */
  readonly key: string;
  /** The member has the cluster secret or a certificate, so it may connect with any key. */
  readonly trusted?: boolean;
  readonly address: string;
  /** True if the member reports that it is admitted. */
  readonly admitted: boolean;
  /** The feature level that it offers. */
  readonly level: number;
  /** The greeting is recent, so the node is running. */
  readonly fresh: boolean;
  readonly declared?: DeclaredPlacement;
}

export interface PlannedChange {
  readonly voters: readonly string[];
  readonly learners: readonly string[];
  readonly roster: Roster;
  /** For the log message. */
  readonly what: string;
  readonly member: string;
}

export type MemberLookup = (id: string) => MemberFacts;
