// A confirmation covers only what it has counted. The page therefore lists the IDs of the jobs or
// messages before it asks, and afterwards changes exactly those.

import type { IdPage } from '../gateway/api-types.js';
import { api } from './connection.js';
import { count, pluralize } from './format.js';
import { notify } from './shell/notification.js';
import { type UrlParams, withQuery } from './shell/url.js';

/** Words the result of an action. */
export interface ResultWords {
  /** Such as `deleted` in "3 jobs deleted". */
  readonly done: string;
  /** Explains why the action skips an item that was counted. */
  readonly skips: string;
}

/** The most that the API accepts. */
const IDS_PER_CHANGE = 5000;
const PAGE_TIMEOUT_MS = 20_000;

/** Reads all parts of an ID listing. Returns the oldest first, if the listing has an order. */
export async function listIds(path: string, params: UrlParams = {}): Promise<string[]> {
  const ids = new Set<string>();
  let cursor: string | undefined;
  do {
    if (cursor !== undefined) notify(`Counting: ${count(ids.size)} so far.`);
    const page = await api.get<IdPage>(withQuery(path, { ...params, cursor }), PAGE_TIMEOUT_MS);
    for (const id of page.ids) ids.add(id);
    cursor = page.next;
  } while (cursor !== undefined);
  return [...ids].reverse();
}

/** Like `change`, resolves with the number of changed items. */
export async function changeInBatches(
  ids: readonly string[],
  change: (batch: readonly string[]) => Promise<number>,
): Promise<number> {
  let changed = 0;
  for (let at = 0; at < ids.length; at += IDS_PER_CHANGE) {
    if (ids.length > IDS_PER_CHANGE)
      notify(`${count(at)} of ${count(ids.length)} done. Closing this page stops the rest.`);
    changed += await change(ids.slice(at, at + IDS_PER_CHANGE)).catch((error: Error) => {
      throw at === 0
        ? error
        : new Error(`Stopped after changing ${count(changed)}: ${error.message}`);
    });
  }
  return changed;
}

export function resultText(
  changed: number,
  counted: number,
  noun: string,
  { done, skips }: ResultWords,
): string {
  const result = `${pluralize(changed, noun)} ${done}.`;
  return changed < counted ? `${result} ${count(counted - changed)} skipped: ${skips}.` : result;
}

/** Resolves with null if counting fails or the user has left the view, so that no dialog opens. */
export async function countOrReport<Counted>(counting: Promise<Counted>): Promise<Counted | null> {
  const { hash } = location;
  try {
    const counted = await counting;
    return location.hash === hash ? counted : null;
  } catch (error) {
    notify(`Nothing was changed: ${(error as Error).message}`);
    return null;
  }
}
