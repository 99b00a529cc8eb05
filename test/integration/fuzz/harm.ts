// Checks that a daemon survived hostile input: it replies, its memory stayed below a limit, and it
// printed no stack trace.

import { readFileSync } from 'node:fs';
import type { Daemon } from '../../harness/daemon.js';
import { findStackTrace } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';

/** Resident memory of a process, bytes. */
export function residentBytes(pid: number): number {
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024;
}

/** Describes what is wrong with the daemon; null if nothing is. */
export async function findDaemonProblem(
  daemon: Daemon,
  residentMax: number,
): Promise<string | null> {
  if (!daemon.running) return `it ended: ${daemon.output.slice(-2000)}`;
  const pong = await ask(daemon.port, 'PING');
  if (!/^(?:PONG|NOAUTH .*)$/.test(pong)) return `it answers ${pong}`;
  const trace = findStackTrace(daemon.output);
  if (trace !== null) return `it printed ${trace}: ${daemon.output.slice(-2000)}`;
  const resident = residentBytes(daemon.pid);
  return resident > residentMax
    ? `it uses ${resident} bytes, at most ${residentMax} expected`
    : null;
}
