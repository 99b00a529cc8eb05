// The collected state of all members, which the checks of `doctor` take as their input.

import type { InfoListName, InfoName } from '../base/protocol/info-names.js';
import { parseInfo } from '../base/protocol/info-reply.js';

/** A parsed INFO reply. Iterating yields all fields, including those that have no InfoName. */
export interface InfoFields extends Iterable<readonly [string, string]> {
  readonly get: (name: InfoName) => string | undefined;
  readonly has: (name: InfoName) => boolean;
}

export interface MemberView {
  readonly id: string;
  /** leader, voter or learner. */
  readonly role: string;
  /** The client address, `host:port`. Empty if unknown. */
  readonly address: string;
  /** True if the member is connected to the leader. */
  readonly isConnected: boolean;
  /** The member is connected, but its replies do not arrive. */
  readonly isUnresponsive?: boolean;
  /** The member's conditions as its peers know them. Checks should use `memberFitness`. */
  readonly conditions?: readonly string[] | undefined;
  /** True if the member was shut down deliberately, for example for maintenance. */
  readonly isStopped: boolean;
  /** Replication lag in log entries. Null if the leader has not heard from the member. */
  readonly lag: number | null;
  /** Age of the oldest entry that the member lacks. Null if unknown. */
  readonly lagSeconds: number | null;
  /** Empty if unknown. */
  readonly zone: string;
  readonly priority: number;
  /** The role that the member gets once it has caught up. */
  readonly wantedRole: 'voter' | 'spare' | 'replica';
  /** The member's INFO fields, or those that are known. Null if the member is unreachable. */
  readonly info: InfoFields | null;
  /** Why the member is unreachable. */
  readonly problem: string;
  /** The member's clock offset from the local clock in ms, accurate to `clockError`. */
  readonly clockAhead: number;
  readonly clockError: number;
}

export interface StoreView {
  /** Sorted by id. */
  readonly members: readonly MemberView[];
  /** The leader's id, or empty if there is no leader. */
  readonly leader: string;
  readonly term: number;
  /** When the view was taken, in ms on the local clock. */
  readonly at: number;
}

export function infoOf(reply: unknown): InfoFields {
  return new Map(Object.entries(parseInfo(reply)));
}

/** Reads a numeric INFO field, defaulting to 0. */
export function numberIn(info: InfoFields | null, name: InfoName): number {
  return Number(info?.get(name) ?? 0) || 0;
}

/** Counts the keys in all databases. */
export function keysIn(info: InfoFields): number {
  return listIn(info, 'db').reduce(
    (sum, text) => sum + Number(/keys=(\d+)/.exec(text)?.[1] ?? 0),
    0,
  );
}

/** The values of the fields `<name>0`, `<name>1` and so on. */
export function listIn(info: InfoFields | null, name: InfoListName): string[] {
  return [...(info ?? [])]
    .filter(([field]) => field.startsWith(name) && /^\d+$/.test(field.slice(name.length)))
    .map(([, value]) => value);
}

/** Parses a line of `name=value` fields, as in RAFT.LISTPEERS. Values may contain spaces. */
export function peerFields(line: string): Record<string, string> {
  return Object.fromEntries(
    line.split(/ (?=\w+=)/).map((field) => {
      const at = field.indexOf('=');
      return [field.slice(0, at), field.slice(at + 1)];
    }),
  );
}

/** Reads INFO fields of the form `<name><n>:id=ID,key=TEXT` into a map from ID to TEXT. */
export function numberedFields(
  { members }: Pick<StoreView, 'members'>,
  name: InfoListName,
): Map<string, string> {
  const texts = new Map<string, string>();
  for (const value of members.flatMap(({ info }) => listIn(info, name))) {
    const [, id, text = ''] = /^id=([^,]*),\w+=(.*)$/.exec(value) ?? [];
    if (id !== undefined) texts.set(id, text);
  }
  return texts;
}
