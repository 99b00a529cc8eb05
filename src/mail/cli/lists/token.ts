// `smtp token`: prints a token with which the dashboard or a program changes logins and domains.

import { actionText } from '../../../base/reports/audit-text.js';
import { formatDuration } from '../../../base/text/quantities.js';
import type { Flags, Subcommand } from '../../../cli/frame/subcommand.js';
import { parseDurationMs } from '../../../cli/frame/values.js';
import { issueToken } from '../../admin/token.js';
import { NAMESPACE } from '../namespace.js';
import { openSealed, timeText } from './list-access.js';

const DEFAULT_LIFETIME_MS = 90 * 86_400_000;

function lifetimeMs({ validFor }: Flags): number {
  return Number(validFor ?? DEFAULT_LIFETIME_MS);
}

export const TOKEN_SUBCOMMAND: Subcommand = {
  name: 'smtp token',
  args: '<holder>',
  help: 'print a token that changes logins and domains over HTTP and in the dashboard',
  options: [
    { flags: '--valid-for <time>', help: 'its lifetime (default: 90d)', read: parseDurationMs },
    NAMESPACE,
  ],
  audit: ([holder], given) =>
    actionText(`issue mail token ${holder}`, {
      ...given,
      validFor: formatDuration(lifetimeMs(given)),
    }),
  async run({ session, args: [holder = ''], given }) {
    const data = await issueToken(await openSealed(session, given), holder, lifetimeMs(given));
    const line = `This token can change every login and domain until ${timeText(data.expiresAt)}:`;
    return { lines: [line, data.token], data };
  },
};
