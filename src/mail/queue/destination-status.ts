// Which destinations are throttled or paused, for helios-cli, the dashboard and metrics.
// slot-store.ts describes the keys.

import { type JobStore, nullIfDenied } from '../../client/jobs/store.js';
import type { DestinationStatus } from './mail-entry.js';

type Commands = Pick<JobStore, 'command'>;

/** Prefix of the job groups that the scheduler manages. 0.3.0 nodes create no such groups. */
export const GROUP_PREFIX = '>';

/** Maximum entries per state. This bounds the number of time series in metrics. */
const LISTED_MAX = 100;

interface DestinationRecord {
  readonly window: number;
  readonly concurrency: number;
  readonly rate: number;
  readonly reason: string;
}

interface PauseRecord {
  readonly endsAt: number;
  readonly reason: string;
}

export function schedulerKey(namespace: string, name: string): string {
  return `${namespace}{q}:${name}`;
}

/** Ends all pauses. */
export async function resumeDestinations(store: Commands, namespace: string): Promise<void> {
  const keys = ['pauses', 'paused', 'pause-expiry'].map((name) => schedulerKey(namespace, name));
  // Users who may retry mail need not have DEL. For them, the pauses run their course.
  await store.command('del', ...keys).catch(nullIfDenied);
}

/** Paused entries come first. */
export async function restrictedDestinations(
  store: Commands,
  namespace: string,
): Promise<DestinationStatus[]> {
  const keyOf = (name: string): string => schedulerKey(namespace, name);
  const latest = async (name: string): Promise<string[]> =>
    (await store.command('zrevrange', keyOf(name), 0, LISTED_MAX - 1)) as string[];
  const [paused, shrunk, held] = await Promise.all([
    latest('paused'),
    latest('throttled'),
    latest('held'),
  ]);
  const atLimit = held
    .filter((group) => group.startsWith(GROUP_PREFIX))
    .map((group) => group.slice(GROUP_PREFIX.length));
  const throttled = [...new Set([...atLimit, ...shrunk])].slice(0, LISTED_MAX);
  const [pauses, destinations] = await Promise.all([
    recordsOf<PauseRecord>(store, keyOf('pauses'), paused.sort()),
    recordsOf<DestinationRecord>(store, keyOf('destinations'), throttled.sort()),
  ]);
  return [...pauses.map(pausedStatus), ...destinations.map(throttledStatus)];
}

async function recordsOf<T>(store: Commands, key: string, names: string[]): Promise<[string, T][]> {
  if (names.length === 0) return [];
  const texts = (await store.command('hmget', key, ...names)) as (string | null)[];
  return texts.flatMap((text, at) => (text === null ? [] : [[names[at]!, JSON.parse(text) as T]]));
}

function pausedStatus([name, { endsAt, reason }]: [string, PauseRecord]): DestinationStatus {
  const cause = name.startsWith('login ') ? 'login' : 'failures';
  return { name, state: 'paused', cause, connections: 0, until: endsAt, reason };
}

function throttledStatus([name, record]: [string, DestinationRecord]): DestinationStatus {
  const { window, concurrency, rate, reason } = record;
  const status = { name, state: 'throttled', connections: window, until: null } as const;
  if (reason !== '') return { ...status, cause: 'feedback', reason };
  const connections = `${window} of ${concurrency} connections`;
  const limit = rate > 0 ? `${rate} messages per minute, ${connections}` : connections;
  return { ...status, cause: 'limit', reason: `mail is waiting at the limit: ${limit}` };
}
