// What `doctor` advises if the voters have set their logs aside, and so have lost the quorum.

import {
  parseSetAsideLog,
  restoreCommand,
  SET_ASIDE_RUNBOOK,
  type SetAsideLog,
} from '../base/reports/set-aside-log.js';
import { isoTime } from '../platform/time/iso-time.js';
import { type MemberView, numberIn, type StoreView } from './cluster-view.js';
import type { Advised } from './deployed-advice.js';

function setAsideLogOf({ info }: MemberView): SetAsideLog | null {
  return parseSetAsideLog(info?.get('raft_set_aside_log'));
}

export function newestSetAsideLog({
  members,
}: StoreView): (SetAsideLog & { readonly id: string }) | undefined {
  return members
    .flatMap((member) => {
      const log = setAsideLogOf(member);
      return log === null ? [] : [{ ...log, id: member.id }];
    })
    .sort((a, b) => b.term - a.term || b.index - a.index)[0];
}

/** Also true for a member that does not answer. */
export function hasLog({ info }: MemberView): boolean {
  return info?.get('raft_last_log_index') !== '0';
}

/** A longer log is still older if its member has not reached the other log's term. */
export function isAsNewAs({ info }: MemberView, { index, term }: SetAsideLog): boolean {
  return numberIn(info, 'raft_last_log_index') >= index && numberIn(info, 'raft_term') >= term;
}

/** For an empty voter. Null unless it has a readable log beside its empty one. */
export function diagnoseSetAside(member: MemberView): (Advised & { readonly what: string }) | null {
  const log = setAsideLogOf(member);
  if (log === null) return null;
  return {
    what: `has set its log aside, so it cannot vote. That log ends at entry ${log.index} of ${isoTime(log.time)}`,
    advice: `Keep ${log.path} until the cluster serves its data again.`,
  };
}

/** For a cluster whose voters with data are no quorum. */
export function lostDataAdvice(view: StoreView): Advised {
  const recover =
    'run helios-cli recover on a member that has data, after reading "Permanent loss of quorum" ' +
    'in docs/operate/disaster-recovery.md.';
  const { members } = view;
  const survivors = members.filter(hasLog);
  const newest = newestSetAsideLog(view);
  if (newest === undefined) {
    const areAllEmpty = members.length > 0 && survivors.length === 0;
    const remedy = areAllEmpty ? 'follow "Restore" in docs/operate/backup.md.' : recover;
    return { advice: `If their volumes are permanently lost, ${remedy}` };
  }
  const { id, path } = newest;
  if (survivors.some((survivor) => isAsNewAs(survivor, newest)))
    return { advice: `To continue without their logs, ${recover}` };
  const choice = `Of the members that answer, ${id} has the newest log.`;
  return {
    advice:
      `${choice} Follow ${SET_ASIDE_RUNBOOK}: stop all members, and restore that log on its ` +
      `host. Then start ${id} on NEW, and the others on empty directories. The command is: ` +
      restoreCommand(id, newest),
    deployedAdvice:
      `${choice} Follow ${SET_ASIDE_RUNBOOK}: copy ${path} from its host to this machine, and ` +
      'run: helios-cli deploy --restore --from COPY',
  };
}
