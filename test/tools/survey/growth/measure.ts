// Measures what all servers together spend beside one size of a state: while idle, and per call.

import { readFileSync } from 'node:fs';
import { Cluster } from '../../../harness/cluster.js';
import { FREE_HTTP_PORT } from '../../../harness/http-api.js';
import { sleep } from '../../../harness/waiting.js';
import { cpuMs } from '../../bench/replicated-pair.js';
import { snapshotsFinished } from '../measure.js';
import { Site } from '../site.js';
import type { SmallCall, State } from './state.js';

const DEFAULT_CALLS = 200;
const DEFAULT_IDLE_MS = 3000;
/** A slow row ends after this time, with fewer calls. */
const CALLS_MS_MAX = 1500;
/** Time for the work that a server does after its reply. */
const AFTERMATH_MS = 50;
/** Time for the compiler and the garbage collector to finish after the state was built. */
const SETTLE_MS = 1000;

export interface Cost {
  readonly cpuMs: number;
  /** Written to files and sockets. */
  readonly bytes: number;
}

export interface Costs {
  /** Per second. */
  readonly idle: Cost;
  /** Per call, or why the row failed. */
  readonly rows: ReadonlyMap<SmallCall<unknown>, Cost | Error>;
}

function bytesOf(pid: number): number {
  return Number(/wchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'latin1'))![1]);
}

function spentSoFar(site: Site): Cost {
  const servers = [...site.cluster!.daemons, ...site.programs].filter(({ running }) => running);
  return {
    cpuMs: cpuMs(servers),
    bytes: servers.reduce((sum, { pid }) => sum + bytesOf(pid), 0),
  };
}

/** `work` returns the number by which its cost is divided. */
async function costOf(site: Site, work: () => Promise<number>): Promise<Cost> {
  await snapshotsFinished(site);
  const before = spentSoFar(site);
  const count = await work();
  const after = spentSoFar(site);
  return {
    cpuMs: (after.cpuMs - before.cpuMs) / count,
    bytes: (after.bytes - before.bytes) / count,
  };
}

async function costPerCall(row: SmallCall<unknown>, site: Site, input: unknown): Promise<Cost> {
  let number = 0;
  const repeat = async (): Promise<number> => {
    const first = number;
    const end = first + (row.calls ?? DEFAULT_CALLS);
    const deadline = performance.now() + CALLS_MS_MAX;
    while (number < end && performance.now() < deadline) await row.call(site, number++, input);
    await sleep(AFTERMATH_MS);
    return number - first;
  };
  await row.before?.(site, input);
  await repeat();
  return costOf(site, repeat);
}

async function costsOn(site: Site, state: State): Promise<Costs> {
  const input = await state.prepare(site);
  await sleep(SETTLE_MS);
  const idle = await costOf(site, async () => {
    const startedAt = performance.now();
    await sleep(state.idleMs ?? DEFAULT_IDLE_MS);
    return (performance.now() - startedAt) / 1000;
  });
  const rows = new Map<SmallCall<unknown>, Cost | Error>();
  for (const row of state.rows) {
    rows.set(row, await costPerCall(row, site, input).catch((error: Error) => error));
  }
  return { idle, rows };
}

/** Each size gets a new cluster, because FLUSHALL leaves users, scripts and rules in place. */
export async function costsBeside(state: State, size: number): Promise<Costs> {
  const cluster = await Cluster.start(3, [FREE_HTTP_PORT, ...(state.flags ?? [])]);
  try {
    await cluster.ready();
    const site = new Site(cluster.others(await cluster.leader())[0]!, cluster, size);
    return await costsOn(site, state).finally(() => site.close());
  } finally {
    await cluster.stop();
  }
}
