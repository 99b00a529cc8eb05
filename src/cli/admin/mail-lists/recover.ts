// `smtp recover`: has the mail nodes write back the logins and keys that the store has lost.

import { actionText } from '../../../base/audit-text.js';
import { recoverFromNodes } from '../../../mail/lists/recovery.js';
import { systemClock } from '../../../platform/clock.js';
import { CliError } from '../errors.js';
import { mailKeyPrefix, NAMESPACE } from '../mail-nodes.js';
import type { Subcommand } from '../subcommand.js';

export const RECOVER_SUBCOMMAND: Subcommand = {
  name: 'smtp recover',
  args: '',
  help: 'write back the logins and domains that only running nodes still have',
  options: [NAMESPACE],
  audit: (_, given) => actionText('recover mail logins and domains', given),
  async run(session, _, given) {
    const store = await session.store();
    const { finished, unfinished } = await recoverFromNodes(
      store,
      mailKeyPrefix(given),
      systemClock,
    );
    if (unfinished.length > 0)
      throw new CliError(`${unfinished.join(', ')} did not finish; see their logs, and try again`);
    if (finished.length === 0)
      throw new CliError('no running mail node has a copy; use "restore --match" with a backup');
    return {
      lines: [
        `The store has the logins and domains of ${finished.join(', ')}.`,
        'Suppressions return only from a backup, with "restore --match".',
      ],
      data: { nodes: finished },
    };
  },
};
