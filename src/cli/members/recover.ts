// `helios-cli recover`. The node compares its log with those of the other survivors. It has no link
// to a member that has set its log aside, so this program compares those logs.

import { restoreCommand, SET_ASIDE_RUNBOOK } from '../../base/reports/set-aside-log.js';
import { hasLog, isAsNewAs, newestSetAsideLog } from '../../diagnostics/set-aside-advice.js';
import { CliError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import type { Subcommand } from '../frame/subcommand.js';
import { formatReply } from '../keys/data.js';
import { lookAtMembers } from '../monitoring/cluster-watch.js';

export const RECOVER_SUBCOMMAND: Subcommand = {
  name: 'recover',
  args: '<id>',
  help: 'make this voter or read replica the only voter after a permanent loss of quorum',
  options: [{ flags: '--force', help: 'recover even if another survivor has newer data' }],
  run: async ({ session, args, given: { force } }) => {
    if (force !== true) await refuseNewerSetAsideLog(session, args[0]!);
    const flags = force === true ? ['FORCE'] : [];
    return formatReply(await session.ask(['RAFT.RECOVER', ...args, ...flags]));
  },
};

async function refuseNewerSetAsideLog(session: CliSession, id: string): Promise<void> {
  await session.connected();
  // A user may be allowed to recover a node without listing its peers.
  const view = await lookAtMembers(session, ['raft']).catch(() => null);
  if (view === null || view.leader) return;
  const survivor = view.members.find((member) => member.id === id);
  const log = newestSetAsideLog(view);
  if (log === undefined || !survivor?.info || !hasLog(survivor) || isAsNewAs(survivor, log)) return;
  throw new CliError(
    `${log.id} has set aside a log up to entry ${log.index}, which is newer than that of ${id}. ` +
      `Add --force to give up its writes, or follow ${SET_ASIDE_RUNBOOK} with this command on ` +
      `its host: ${restoreCommand(log.id, log)}`,
  );
}
