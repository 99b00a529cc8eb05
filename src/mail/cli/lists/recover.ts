// `smtp recover`: has the mail nodes write back the logins and keys that the store has lost,
// restores flushed mail data from a backup, or accepts the loss.

import { actionText } from '../../../base/reports/audit-text.js';
import { IDENTITY_OPTION } from '../../../cli/backup/backup-keys.js';
import { type DeploymentBackups, withReadableBackups } from '../../../cli/backup/backup-source.js';
import { CliError } from '../../../cli/frame/errors.js';
import type { Answer, CliCall, Subcommand } from '../../../cli/frame/subcommand.js';
import { RESTORE_POINT_OPTION } from '../../../cli/restore/restore-subcommand.js';
import { systemClock } from '../../../platform/time/clock.js';
import type { RestorePoint } from '../../../store/backup/moment.js';
import { listKeys } from '../../list-keys.js';
import { describeLoss, FLUSH_ADVICE } from '../../lists/flush-markers.js';
import { recoverFromNodes } from '../../lists/recovery.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';
import { openMarkers } from './list-access.js';

export function recoverSubcommand(deployments: DeploymentBackups): Subcommand {
  return {
    name: 'smtp recover',
    help: 'write back lost logins and domains from running nodes, or undo a flush',
    options: [
      {
        flags: '--from <path>',
        help: "restore the lists, overrides and queued mail (on hold) from a backup or a member's data directory",
      },
      IDENTITY_OPTION,
      {
        ...RESTORE_POINT_OPTION,
        help: 'with --from: a time or log index (default: before the last flush)',
      },
      { flags: '--accept-loss', help: 'recover nothing, and stop reporting the erased data' },
      NAMESPACE,
    ],
    audit(_, { at, identity, ...given }) {
      if (given.acceptLoss) return actionText('accept the loss of mail lists', given);
      return actionText(
        given.from ? 'recover flushed mail' : 'recover mail logins and domains',
        given,
      );
    },
    run(call) {
      const { given } = call;
      if (given.from !== undefined && given.acceptLoss)
        throw new CliError('expected either --from or --accept-loss');
      if (given.from !== undefined) return recoverFromBackup(call, deployments);
      if (given.at !== undefined) throw new CliError('--at needs --from');
      return (given.acceptLoss ? acceptLoss : recover)(call);
    },
  };
}

async function recoverFromBackup(call: CliCall, deployments: DeploymentBackups): Promise<Answer> {
  const { session, given } = call;
  // Loaded lazily, because other subcommands do not need the store's modules.
  const { recoverFlushedMail } = await import('../restore/flushed-mail.js');
  const request = {
    from: String(given.from),
    moment: (given.at ?? null) as RestorePoint | null,
    namespace: mailKeyPrefix(given),
  };
  return withReadableBackups(call, deployments, (place) =>
    recoverFlushedMail(session, { ...request, place }),
  );
}

async function recover({ session, given }: CliCall): Promise<Answer> {
  const store = await session.store();
  const { finished, unfinished } = await recoverFromNodes(store, mailKeyPrefix(given), systemClock);
  if (unfinished.length > 0)
    throw new CliError(`${unfinished.join(', ')} did not finish; see their logs, and try again`);
  if (finished.length === 0)
    throw new CliError('no running mail node has a copy; add --from with a backup');
  const lost = await (await openMarkers(session, given)).lostLists();
  const lines = [`The store has the logins and domains of ${finished.join(', ')}.`];
  if (lost.length > 0)
    lines.push(...lost.map((list) => `Not recovered: ${describeLoss(list)}.`), FLUSH_ADVICE);
  return { lines, data: { nodes: finished, lost } };
}

async function acceptLoss({ session, given }: CliCall): Promise<Answer> {
  const markers = await openMarkers(session, given);
  const lost = await markers.lostLists();
  for (const list of lost) await markers.clear(list);
  const store = await session.store();
  const hadNames = (await store.command('del', listKeys(mailKeyPrefix(given)).lost)) === 1;
  if (hadNames && !lost.includes('records')) lost.unshift('records');
  const lines = lost.map((list) => `Accepted: ${describeLoss(list)}.`);
  return { lines: lines.length > 0 ? lines : ['No list is reported as lost.'], data: { lost } };
}
