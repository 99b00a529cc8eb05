// The first entry of each recent term of a log. The list outlives compaction, so that two members
// can tell whether their logs have the same past (store/replica/history-check.ts).

export interface TermStart {
  readonly index: number;
  readonly term: number;
  /** The entry's random seed, which tells two leaders of one term apart. */
  readonly seed: number;
}

/** In ascending order and without gaps. The terms before the first one are unknown. */
export type TermHistory = readonly TermStart[];

const TERMS_MAX = 256;

export function withTerm(history: TermHistory, { index, term, seed }: TermStart): TermHistory {
  return [...history.slice(1 - TERMS_MAX), { index, term, seed }];
}

/** The start of the term that contains the entry `index`; undefined if it is unknown. */
export function termStartAt(history: TermHistory, index: number): TermStart | undefined {
  return history.findLast((start) => start.index <= index);
}

/** Validates a JSON value. */
export function isTermHistory(value: unknown): value is TermHistory {
  const isStart = (start: Partial<TermStart> | null): boolean =>
    [start?.index, start?.term, start?.seed].every(Number.isSafeInteger);
  return Array.isArray(value) && value.every(isStart);
}
