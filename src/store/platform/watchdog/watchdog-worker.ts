// The entry point of the watchdog thread (entry-watchdog.ts). It writes its lines itself, in the
// formats of observe/logger.ts, because the logger belongs to the blocked main thread.

import { appendFileSync } from 'node:fs';
import { workerData } from 'node:worker_threads';
import type { WatchdogData } from './entry-watchdog.js';
import { RunningEntry } from './running-entry.js';

const POLL_MS = 1000;
/** Polls are counted instead of time, so that a frozen process blames no entry. */
const FIRST_WARNING_POLLS = 3;
const WARNING_INTERVAL_POLLS = 60;
const STANDARD_OUTPUT = 1;
const EVENT = 'A log entry is taking long to apply';

const { memory, file, format, advice } = workerData as WatchdogData;
const running = new RunningEntry(memory);

function formatLine(seconds: number): string {
  const time = new Date().toISOString();
  const { mark: entry, command } = running;
  if (format === 'json') {
    return JSON.stringify({
      level: 'warn',
      time,
      scope: 'helios',
      entry,
      command,
      seconds,
      next: advice,
      event: EVENT,
    });
  }
  const fields = `entry ${entry} command ${JSON.stringify(command)} seconds ${seconds}`;
  return `${time} [WARN] helios: ${EVENT} [${fields} next ${JSON.stringify(advice)}]`;
}

const neverNotified = new Int32Array(new SharedArrayBuffer(4));
for (let lastIndex = 0, polls = 0; ; Atomics.wait(neverNotified, 0, 0, POLL_MS)) {
  const { index } = running;
  polls = index !== 0 && index === lastIndex ? polls + 1 : 0;
  lastIndex = index;
  if (polls % WARNING_INTERVAL_POLLS !== FIRST_WARNING_POLLS) continue;
  try {
    appendFileSync(file || STANDARD_OUTPUT, `${formatLine((polls * POLL_MS) / 1000)}\n`, {
      mode: 0o640,
    });
  } catch {
    // Like the logger, this thread drops a line that it cannot write.
  }
}
