// Reads and controls the units of a host.

import { setTimeout as sleep } from 'node:timers/promises';
import { type FileSet, type ServiceState, textIn, UNIT_DIRECTORY } from '../hosts/protocol.js';
import { listDirectory, outputOf, readText, runProgram } from './system.js';

const POLL_MS = 250;
export const UNIT_SEARCH_PATH = [
  UNIT_DIRECTORY,
  '/run/systemd/system',
  '/usr/local/lib/systemd/system',
  '/usr/lib/systemd/system',
  '/lib/systemd/system',
];

export async function serviceState(service: string): Promise<ServiceState> {
  const { status, out } = await runProgram(['systemctl', 'is-active', service]);
  const pid = Number(await outputOf('systemctl', 'show', '--property=MainPID', '--value', service));
  if (status === 0) return { state: 'running', pid };
  // A crashed service is "activating" too, but has no process until its next attempt.
  return out === 'activating' && pid > 0
    ? { state: 'starting', pid }
    : { state: 'stopped', pid: 0 };
}

/** Returns `stopped` if the start failed, and `starting` if it takes longer than the timeout. */
export async function restartService(service: string, timeoutMs: number): Promise<ServiceState> {
  const { pid: oldPid } = await serviceState(service);
  // Clears the start rate limit that earlier crashes may have reached.
  await runProgram(['systemctl', 'reset-failed', service]);
  const job = runProgram(['systemctl', 'restart', service]);
  const deadline = performance.now() + timeoutMs;
  let newPid = 0;
  while (performance.now() < deadline) {
    const result = await Promise.race([job, sleep(POLL_MS, null)]);
    const { state, pid } = await serviceState(service);
    // Some versions of systemd keep the job pending while they restart a crashing service.
    const hasCrashed = newPid !== 0 && pid !== newPid;
    if (hasCrashed || (result !== null && result.status !== 0)) return { state: 'stopped', pid: 0 };
    if (result !== null) return { state: state === 'running' ? state : 'stopped', pid };
    if (pid !== oldPid) newPid = pid;
  }
  return { state: 'starting', pid: newPid };
}

/** Null if it is unknown. */
export async function systemdVersion(): Promise<number | null> {
  const { out } = await runProgram(['systemctl', '--version']);
  return Number(/^systemd (\d+)/.exec(out)?.[1]) || null;
}

export async function recentLog(service: string): Promise<string> {
  const format = ['--lines=12', '--output=cat', '--no-pager', '--quiet'];
  return (await runProgram(['journalctl', ...format, '--unit', service])).out;
}

/** A unit followed by its own drop-ins, as if `replacements` were installed. */
export function unitText(service: string, replacements: FileSet = {}): string {
  const unit = `${UNIT_DIRECTORY}/${service}.service`;
  const dropIns = [
    ...listDirectory(`${unit}.d`).map((name) => `${unit}.d/${name}`),
    ...Object.keys(replacements).filter((path) => path.startsWith(`${unit}.d/`)),
  ].filter((path) => path.endsWith('.conf'));
  const read = (path: string): string =>
    path in replacements ? textIn(replacements, path) : readText(path);
  const main = UNIT_SEARCH_PATH.map((folder) => read(`${folder}/${service}.service`)).find(Boolean);
  return [main ?? '', ...[...new Set(dropIns)].sort().map(read)].join('\n');
}
