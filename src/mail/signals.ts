// What SIGTERM and SIGINT do: the first signal stops the node, the second ends the process at once.
// On SIGHUP it reads its files again.

import { OperationalError } from '../base/errors.js';
import type { LogOutput } from '../observe/logger.js';
import { exit, onSignal } from '../platform/process.js';

interface Stoppable {
  stop(): Promise<void>;
}

/** `reload` changes nothing if it throws. */
export function obeySignals(node: Stoppable, log: LogOutput, reload: () => void): void {
  let asked = false;
  const stop = (): void => {
    if (asked) exit(1);
    asked = true;
    void node.stop().then(() => {
      log.flush();
      exit(0);
    });
  };
  onSignal('SIGTERM', stop);
  onSignal('SIGINT', stop);
  onSignal('SIGHUP', () => {
    if (asked) return;
    try {
      reload();
    } catch (error) {
      if (!(error instanceof OperationalError)) throw error;
      for (const problem of error.message.split('\n')) {
        log.error('Nothing was changed by reading the configuration again', { problem });
      }
    }
  });
}
