// Records a subcommand in the cluster's audit log.

import { reasonOf } from '../../base/errors.js';
import { isUnsupported } from '../../base/protocol/error-replies.js';
import { resultText } from '../../base/reports/audit-text.js';
import type { CliSession } from './session.js';
import type { Answer } from './subcommand.js';

const NOTE_TIMEOUT_MS = 5_000;

/** Announces the action first, so that the node records it even if this process is killed. */
export async function runAudited(
  session: CliSession,
  action: string,
  run: () => Promise<Answer | undefined>,
): Promise<Answer | undefined> {
  const note = (...result: string[]): Promise<unknown> =>
    session.ask(['AUDIT.NOTE', action, ...result], NOTE_TIMEOUT_MS);
  await session.connected();
  // An unavailable audit log must not keep an operator from draining a queue.
  await note().catch(() => {});
  const answer = await run().catch(async (error: unknown) => {
    await note(reasonOf(error)).catch(() => {});
    throw error;
  });
  await note(resultText(answer?.data)).catch((error: unknown) => {
    if (isUnsupported(error)) return;
    session.terminal.error(`helios-cli: not recorded in the audit log: ${reasonOf(error)}`);
  });
  return answer;
}
