// Counts messages by domain and age. The counts of an unchanged queue can be advanced by a few
// minutes, without reading its messages again.

import type { DomainSummary } from './mail-entry.js';

/** Upper bounds of the buckets in DomainSummary.ages. */
export const AGES_MINUTES = [5, 10, 20, 40, 80, 160, 320, 640, 1280] as const;
/** How far counts can be advanced. */
export const ADVANCE_MINUTES_MAX = 15;

export const SUMMARY_SIDES = ['from', 'to'] as const;
export type SummarySide = (typeof SUMMARY_SIDES)[number];

/** Each domain with its counts by age in minutes. */
export type SavedAges = readonly (readonly [string, Readonly<Record<number, number>>])[];

export class DomainAges {
  readonly #now: number;
  readonly #counts = new Map<string, Record<number, number>>();

  constructor(now: number) {
    this.#now = now;
  }

  add(domains: readonly string[], receivedAt: number): void {
    const minutes = roundedAge(Math.max(0, Math.floor((this.#now - receivedAt) / 60_000)));
    for (const domain of domains) {
      const counts = this.#counts.getOrInsertComputed(domain, () => ({}));
      counts[minutes] = (counts[minutes] ?? 0) + 1;
    }
  }

  get saved(): SavedAges {
    return [...this.#counts];
  }
}

/** The domain with most messages comes first. */
export function summarize(saved: SavedAges, minutesLater = 0): DomainSummary[] {
  return saved
    .map(([domain, counts]) => {
      const ages = Array<number>(AGES_MINUTES.length + 1).fill(0);
      for (const [minutes, count] of Object.entries(counts))
        ages[bucketOf(Number(minutes) + minutesLater)]! += count;
      return { domain, total: ages.reduce((sum, one) => sum + one, 0), ages };
    })
    .sort((a, b) => b.total - a.total || (a.domain < b.domain ? -1 : 1));
}

/** Without repeats. The domain of a bounce's sender is empty. */
export function domainsOf(addresses: readonly string[]): string[] {
  return [...new Set(addresses.map((one) => one.slice(one.lastIndexOf('@') + 1).toLowerCase()))];
}

function bucketOf(minutes: number): number {
  const bucket = AGES_MINUTES.findIndex((limit) => minutes < limit);
  return bucket < 0 ? AGES_MINUTES.length : bucket;
}

/** The start of the age's bucket, unless advancing can move the age to another bucket. */
function roundedAge(minutes: number): number {
  const bucket = bucketOf(minutes);
  if (bucket !== bucketOf(minutes + ADVANCE_MINUTES_MAX)) return minutes;
  return AGES_MINUTES[bucket - 1] ?? 0;
}
