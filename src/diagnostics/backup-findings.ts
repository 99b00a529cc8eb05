// `doctor` checks of scheduled backups: their age, whether they can be restored, and encryption.

import type { InfoName } from '../base/protocol/info-names.js';
import { formatDuration } from '../base/text/quantities.js';
import { type MemberView, numberIn, type StoreView } from './cluster-view.js';
import { editAndDeploy } from './deployed-advice.js';
import type { Finding } from './findings.js';

export function backupFindings({ members }: StoreView): Finding[] {
  const scheduled = members.filter(({ info }) => info?.has('backup_last_status'));
  const isUnprotected = scheduled.every(
    ({ info }) =>
      info?.get('backup_last_status') === 'err' && numberIn(info, 'backup_age_seconds') < 0,
  );
  return [
    ...members.flatMap((member) => checkLastBackup(member, isUnprotected)),
    ...checkAge(members),
    ...checkRecipients(members),
  ];
}

/** `isUnprotected`: every member fails, and none knows of a backup. */
function checkLastBackup({ id: member, info }: MemberView, isUnprotected: boolean): Finding[] {
  if (info?.get('backup_last_status') !== 'err') return [];
  const problem = info.get('backup_restore_problem');
  if (problem) {
    const advice =
      'The member replaces a lost or damaged backup automatically. If this persists, check its ' +
      'log and backup_to. Meanwhile, run: helios-cli backup --to PLACE';
    return [{ level: 'problem', member, what: `backups cannot be restored: ${problem}`, advice }];
  }
  const what = `its last backup failed: ${info.get('backup_last_error')}`;
  const advice =
    'Fix the cause. If that changes backup_to or an environment variable, restart the node.';
  return [{ level: isUnprotected ? 'problem' : 'warning', member, what, advice }];
}

function checkAge(members: readonly MemberView[]): Finding[] {
  const late = members.find(({ info }) => info?.get('backup_overdue') === '1');
  if (late === undefined) return [];
  const ageOf = (field: InfoName): string => formatDuration(numberIn(late.info, field) * 1000);
  const what =
    numberIn(late.info, 'backup_age_seconds') < 0
      ? 'backups are scheduled, but none has succeeded'
      : `backups are overdue: the last one is ${ageOf('backup_age_seconds')} old, and the log ` +
        `was archived ${ageOf('backup_log_age_seconds')} ago`;
  const advice =
    'Check that the members can write to backup_to. Meanwhile, run: helios-cli backup --to PLACE';
  return [{ level: 'problem', member: '', what, advice }];
}

/** Any member with backup_to may take the next backup, with its own keys or none. */
function checkRecipients(members: readonly MemberView[]): Finding[] {
  const keysOf = ({ info }: MemberView): string =>
    [...new Set(info?.get('backup_recipients')?.split(','))].sort().join();
  const scheduled = members.filter(({ info }) => info?.has('backup_last_status'));
  const groups = [...new Set(scheduled.map(keysOf))].map((keys) => {
    const ids = scheduled.filter((member) => keysOf(member) === keys).map(({ id }) => id);
    return `${ids.join(', ')} (${keys.replace(/(age1\w{8})\w+/g, '$1...') || 'no encryption'})`;
  });
  if (groups.length < 2) return [];
  const what = `backup_recipients differs between ${groups.join(' and ')}`;
  const advice = 'Give all members the same keys, and restart them one at a time.';
  const deployedAdvice = editAndDeploy("put the same keys in each node's etc/atlasd.yaml");
  return [{ level: 'warning', member: '', what, advice, deployedAdvice }];
}
