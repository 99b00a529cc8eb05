// Signal handling for all daemons: SIGTERM and SIGINT shut down gracefully, and SIGHUP reloads.

import { OperationalError } from '../base/errors.js';
import type { LogOutput } from '../observe/logger.js';
import { exit, onSignal } from '../platform/process.js';

export interface SignalTarget {
  stop(): Promise<void>;
  /** Throws an OperationalError, and changes nothing, if the new configuration is invalid. */
  reload(): void;
  /** By default a second SIGTERM or SIGINT abandons the shutdown and exits with code 1. */
  readonly alwaysFinishesShutdown?: boolean;
}

export function handleSignals(target: SignalTarget, log: LogOutput): void {
  let isStopping = false;
  const stop = (): void => {
    if (isStopping && target.alwaysFinishesShutdown !== true) exit(1);
    isStopping = true;
    exitAfter(target.stop(), log);
  };
  onSignal('SIGTERM', stop);
  onSignal('SIGINT', stop);
  onSignal('SIGHUP', () => {
    log.reopen();
    if (!isStopping) reload(target, log);
  });
}

/** Exits with code 0 after the shutdown. A failed shutdown crashes as an unhandled rejection. */
export function exitAfter(shutdown: Promise<void>, log: LogOutput): void {
  void shutdown.then(() => {
    log.flush();
    exit(0);
  });
}

function reload(target: SignalTarget, log: LogOutput): void {
  try {
    target.reload();
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    for (const problem of error.message.split('\n')) {
      log.error('Configuration reload failed; keeping the previous settings', { problem });
    }
  }
}
