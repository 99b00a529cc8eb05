// The result of a health check: what is wrong, and the suggested fix.

import type { InfoFields, MemberView, StoreView } from './cluster-view.js';
import type { Advised } from './deployed-advice.js';

export interface Finding extends Advised {
  /** A `problem` affects clients now, or will after the next failure. */
  readonly level: 'problem' | 'warning';
  /** Empty for a cluster-wide finding. */
  readonly member: string;
  readonly what: string;
}

export type HealthCheck = (view: StoreView) => readonly Finding[];

/** A finding's level, description and advice, or null if the check passed. */
export type CheckResult = readonly [Finding['level'], string, string] | null;

/** Applies a check to each reachable member. */
export function perMember(
  check: (info: InfoFields, member: MemberView) => CheckResult,
): HealthCheck {
  return ({ members }) =>
    members.flatMap((member) => {
      const found = member.info === null ? null : check(member.info, member);
      if (found === null) return [];
      const [level, what, advice] = found;
      return [{ level, member: member.id, what, advice }];
    });
}
