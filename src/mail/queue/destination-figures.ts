// What has lately happened at each destination: its counts, last delivery and last refusal. Mail
// nodes add to these records (figure-recorder.ts). The keys are beside those of the queue:
//
//   <q>figures         hash, destination -> `<version> <DestinationFigures as JSON>`
//   <q>figure-expiry   zset, destination -> when its record is deleted

import { scanHash } from '../../client/jobs/hash-scan.js';
import type { StoreCommands } from '../../client/jobs/store.js';
import { QueueLayout } from '../queue-layout.js';
import type { OutcomeCounts } from './mail-entry.js';
import {
  DEFERRED_MAILBOXES,
  mergeRuns,
  REJECTED_MESSAGES,
  type RefusalRun,
  refusedSince,
} from './refusal-runs.js';

/** The start of an interval in Unix minutes, then its delivered, deferred, failed and complaints. */
type CountBucket = readonly [number, number, number, number, number];

/** Times are Unix ms, and 0 for never. */
export interface DestinationFigures {
  /** All deliveries since the record was created. */
  readonly deliveries: number;
  readonly deliveredAt: number;
  /** The last delivery other than a bounce. A host that refuses our senders may take those. */
  readonly ordinaryAt: number;
  /** The recipient domains of the latest deliveries. */
  readonly domains: readonly string[];
  readonly refusal?: { readonly at: number; readonly domain: string; readonly reply: string };
  /** The last mailboxes that were deferred at a first attempt. Retries say nothing new. */
  readonly deferrals: RefusalRun;
  /** The last messages since `ordinaryAt` that were rejected, and not because of a recipient. */
  readonly rejections: RefusalRun;
  /** The configured hosts that share a rule of next_hop.limits, since one of them can fail alone. */
  readonly hosts: Readonly<Record<string, HostTimes>>;
  readonly hour: readonly CountBucket[];
  readonly day: readonly CountBucket[];
}

export interface HostTimes {
  readonly deliveredAt: number;
  readonly refusedAt: number;
}

/** What one node has seen since it last saved. */
export interface FigureChange {
  readonly counts: { -readonly [Outcome in keyof OutcomeCounts]: number };
  /** The time of the latest outcome. */
  at: number;
  deliveredAt: number;
  ordinaryAt: number;
  readonly domains: Set<string>;
  refusal?: NonNullable<DestinationFigures['refusal']>;
  deferrals: RefusalRun;
  rejections: RefusalRun;
  readonly hosts: Map<string, HostTimes>;
}

export const NO_FIGURES: DestinationFigures = {
  deliveries: 0,
  deliveredAt: 0,
  ordinaryAt: 0,
  domains: [],
  deferrals: [],
  rejections: [],
  hosts: {},
  hour: [],
  day: [],
};

/** A record has about 400 bytes, and a busy one with long texts about 2 KB. */
export const DESTINATIONS_MAX = 5_000;
export const DOMAINS_MAX = 5;
const HOSTS_MAX = 20;
const MINUTE_MS = 60_000;
const DAY_MS = 86_400_000;
/** Long enough to remember a provider from one monthly mailing to the next. */
export const RETENTION_MS_MAX = 35 * DAY_MS;
const PERIODS = {
  hour: { minutes: 60, stepMinutes: 5 },
  day: { minutes: 1_440, stepMinutes: 60 },
} as const;
const SCAN_PAGE_SIZE = 1_000;

type CountedPeriod = keyof typeof PERIODS;

/**
 * Each delivery adds a day. A mistyped domain thus goes after one day, and a flood of small
 * destinations does not displace a provider.
 */
export function expiryOf({ deliveries }: DestinationFigures, now: number): number {
  return now + Math.min(RETENTION_MS_MAX, (1 + deliveries) * DAY_MS);
}

/** `now` is the store's time. A later time comes from a wrong clock, and would hide an outage. */
export function withChange(
  old: DestinationFigures,
  change: FigureChange,
  now: number,
): DestinationFigures {
  const latest = (...times: number[]): number => Math.min(now, Math.max(...times));
  const isNewRefusal = change.refusal && change.refusal.at >= (old.refusal?.at ?? 0);
  const refusal = isNewRefusal ? change.refusal : old.refusal;
  const hosts = new Map(Object.entries(old.hosts));
  for (const [host, { deliveredAt, refusedAt }] of change.hosts) {
    hosts.set(host, {
      deliveredAt: latest(deliveredAt, hosts.get(host)?.deliveredAt ?? 0),
      refusedAt: latest(refusedAt, hosts.get(host)?.refusedAt ?? 0),
    });
  }
  const usedHosts = [...hosts].filter(
    ([, { deliveredAt, refusedAt }]) => Math.max(deliveredAt, refusedAt) > now - DAY_MS,
  );
  const ordinaryAt = latest(old.ordinaryAt, change.ordinaryAt);
  const merged = (name: 'deferrals' | 'rejections', max: number): RefusalRun =>
    mergeRuns(old[name], change[name], max).map(([digest, at]) => [digest, latest(at)]);
  return {
    deliveries: old.deliveries + change.counts.delivered,
    deliveredAt: latest(old.deliveredAt, change.deliveredAt),
    ordinaryAt,
    domains: [...new Set([...change.domains, ...old.domains])].slice(0, DOMAINS_MAX),
    ...(refusal && { refusal: { ...refusal, at: latest(refusal.at) } }),
    deferrals: merged('deferrals', DEFERRED_MAILBOXES),
    rejections: refusedSince(merged('rejections', REJECTED_MESSAGES), ordinaryAt),
    hosts: Object.fromEntries(usedHosts.slice(0, HOSTS_MAX)),
    hour: bucketsWith(old, 'hour', change, now),
    day: bucketsWith(old, 'day', change, now),
  };
}

function bucketsWith(
  figures: DestinationFigures,
  period: CountedPeriod,
  { counts, at }: FigureChange,
  now: number,
): CountBucket[] {
  const { stepMinutes } = PERIODS[period];
  const start = Math.floor(Math.min(at, now) / MINUTE_MS / stepMinutes) * stepMinutes;
  const buckets = bucketsIn(figures, period, now);
  const [, delivered = 0, deferred = 0, failed = 0, complaints = 0] =
    buckets.find(([minute]) => minute === start) ?? [];
  return [
    ...buckets.filter(([minute]) => minute !== start),
    [
      start,
      delivered + counts.delivered,
      deferred + counts.deferred,
      failed + counts.failed,
      complaints + counts.complaints,
    ],
  ];
}

function bucketsIn(figures: DestinationFigures, period: CountedPeriod, now: number): CountBucket[] {
  const minute = now / MINUTE_MS;
  return figures[period].filter(
    ([start]) => start > minute - PERIODS[period].minutes && start <= minute,
  );
}

export function countsIn(
  figures: DestinationFigures,
  period: CountedPeriod,
  now: number,
): OutcomeCounts {
  const counts = { delivered: 0, deferred: 0, failed: 0, complaints: 0 };
  for (const [, delivered, deferred, failed, complaints] of bucketsIn(figures, period, now)) {
    counts.delivered += delivered;
    counts.deferred += deferred;
    counts.failed += failed;
    counts.complaints += complaints;
  }
  return counts;
}

/** True if the destination has rejected ten messages within a day, and accepted none since. */
export function isRejecting({ rejections }: DestinationFigures, now: number): boolean {
  return refusedSince(rejections, now - DAY_MS).length >= REJECTED_MESSAGES;
}

export function versionOf(record: string | null): string {
  return record?.split(' ', 1)[0] ?? '';
}

/** A missing or damaged record has no figures, and the next save replaces it. */
export function parseFigures(record: string | null): DestinationFigures {
  if (record === null) return NO_FIGURES;
  try {
    return { ...NO_FIGURES, ...JSON.parse(record.slice(record.indexOf(' ') + 1)) };
  } catch {
    return NO_FIGURES;
  }
}

export async function readFigures(
  store: StoreCommands,
  namespace: string,
  names: readonly string[],
): Promise<Map<string, DestinationFigures>> {
  if (names.length === 0) return new Map();
  const key = new QueueLayout(namespace).key('figures');
  const records = (await store.command('hmget', key, ...names)) as (string | null)[];
  return new Map(records.map((record, at) => [names[at]!, parseFigures(record)]));
}

export async function readAllFigures(
  store: StoreCommands,
  namespace: string,
): Promise<Map<string, DestinationFigures>> {
  const key = new QueueLayout(namespace).key('figures');
  const figures = new Map<string, DestinationFigures>();
  for await (const page of scanHash(store, key, SCAN_PAGE_SIZE)) {
    for (const [name, text] of page) figures.set(name, parseFigures(text));
  }
  return figures;
}
