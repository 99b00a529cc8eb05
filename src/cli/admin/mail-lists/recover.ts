// `smtp recover`: has the mail nodes write back the logins and keys that the store has lost, or
// accepts the loss.

import { actionText } from '../../../base/audit-text.js';
import { describeLoss, FLUSH_ADVICE } from '../../../mail/lists/flush-markers.js';
import { listKeys } from '../../../mail/lists/list-keys.js';
import { recoverFromNodes } from '../../../mail/lists/recovery.js';
import { systemClock } from '../../../platform/clock.js';
import { CliError } from '../errors.js';
import { mailKeyPrefix, NAMESPACE } from '../mail-nodes.js';
import type { CliSession } from '../session.js';
import type { Answer, Subcommand } from '../subcommand.js';
import { type ListFlags, openMarkers } from './list-access.js';

export const RECOVER_SUBCOMMAND: Subcommand = {
  name: 'smtp recover',
  args: '',
  help: 'write back the logins and domains that only running nodes still have',
  options: [
    { flags: '--accept-loss', help: 'recover nothing, and stop reporting the erased lists' },
    NAMESPACE,
  ],
  audit: (_, given) =>
    actionText(
      given.acceptLoss ? 'accept the loss of mail lists' : 'recover mail logins and domains',
      given,
    ),
  run: (session, _, given) => (given.acceptLoss ? acceptLoss : recover)(session, given),
};

async function recover(session: CliSession, given: ListFlags): Promise<Answer> {
  const store = await session.store();
  const { finished, unfinished } = await recoverFromNodes(store, mailKeyPrefix(given), systemClock);
  if (unfinished.length > 0)
    throw new CliError(`${unfinished.join(', ')} did not finish; see their logs, and try again`);
  if (finished.length === 0)
    throw new CliError('no running mail node has a copy; use "restore --match" with a backup');
  const lost = await (await openMarkers(session, given)).lostLists();
  const lines = [`The store has the logins and domains of ${finished.join(', ')}.`];
  if (lost.length > 0)
    lines.push(...lost.map((list) => `Not recovered: ${describeLoss(list)}.`), FLUSH_ADVICE);
  return { lines, data: { nodes: finished, lost } };
}

async function acceptLoss(session: CliSession, given: ListFlags): Promise<Answer> {
  const markers = await openMarkers(session, given);
  const lost = await markers.lostLists();
  for (const list of lost) await markers.clear(list);
  const store = await session.store();
  const hadNames = (await store.command('del', listKeys(mailKeyPrefix(given)).lost)) === 1;
  if (hadNames && !lost.includes('records')) lost.unshift('records');
  const lines = lost.map((list) => `Accepted: ${describeLoss(list)}.`);
  return { lines: lines.length > 0 ? lines : ['No list is reported as lost.'], data: { lost } };
}
