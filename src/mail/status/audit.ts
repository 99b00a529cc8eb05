// Records the changes that operators make through an SMTP node's HTTP port, in the node's log and
// in the store's audit log.

import { reasonOf } from '../../base/errors.js';
import { isUnsupported } from '../../base/protocol/error-replies.js';
import { resultText } from '../../base/reports/audit-text.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import { HttpError } from '../../platform/http/http.js';

/** Runs an action, and records its outcome. */
export type RequestAuditor = (
  request: { readonly connection: { readonly remote: string } },
  action: string,
  run: () => Promise<unknown>,
) => Promise<unknown>;

export function requestAuditor(
  store: Pick<JobStore, 'command'>,
  nodeId: string,
  log: Logger,
): RequestAuditor {
  return async ({ connection: { remote: from } }, action, run) => {
    const note = (result: string): void => {
      log.info('Administration', { from, action, result });
      store
        .command('audit.note', `${action} (on ${nodeId}, for ${from})`, result)
        .catch((error: unknown) => {
          if (isUnsupported(error)) return;
          log.warn('Failed to write to the cluster audit log', { action, reason: reasonOf(error) });
        });
    };
    try {
      const reply = await run();
      note(resultText(reply));
      return reply;
    } catch (error) {
      // An HttpError is a refusal. After any other error, data may have changed.
      if (!(error instanceof HttpError)) note(reasonOf(error));
      throw error;
    }
  };
}
