// Finds the items in a JSON file of suppressions: arrays, one object per line, and objects that
// wrap one or more lists, as the AWS CLI and other providers' APIs print them.

import { reasonOf } from '../../../base/errors.js';
import { CliError } from '../../../cli/frame/errors.js';

export interface JsonSuppressions {
  readonly items: readonly unknown[];
  /** Why these items may not be all that the user wants to import. */
  readonly warnings: string[];
}

/** Tells whether a string field is the address of an item, or just some address. */
type AddressTest = (name: string, value: string) => 'recipient' | 'other' | null;

interface NamedList {
  /** The path of the list in its object. */
  readonly name: string;
  readonly depth: number;
  readonly items: readonly unknown[];
}

const SUPPRESSED =
  /bounce|complain|spam|abuse|unsub|opt(?:ed)?.?out|suppress|block|black.?list|invalid|do.?not/i;
const NOT_SUPPRESSED =
  /^(?:allow|white|subscribe|contacts$|members$|active|delivered|no[nt](?!if)|un(?:supp|block))/i;
const TOTAL = /^total_?(?:count|items)$/i;
const NEXT_TOKEN = /^next_?(?:page_?)?(?:token|cursor)$/i;
const LINKS = /^(?:links|paging)$/;
const DEPTH_MAX = 3;

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

/** Throws CliError. */
export function readJsonSuppressions(text: string, testAddress: AddressTest): JsonSuppressions {
  const pages = parseDocuments(text);
  const taken = new Set<string>();
  const leftOut = new Set<string>();
  const guessed = new Set<string>();
  const items = pages.flatMap((page) => {
    if (Array.isArray(page)) return page;
    const allLists = listsIn(page).sort((a, b) => a.depth - b.depth);
    const lists = allLists.filter((list) => list.items.some(mentionsAddress));
    const kinds = Object.entries(page).map(([name, value]) =>
      typeof value === 'string' ? testAddress(name, value) : null,
    );
    // An export may name its account beside the lists, and an item may list its own events.
    const isItem =
      kinds.includes('recipient') || (kinds.includes('other') && !lists.some(isSuppressionList));
    const chosen = isItem ? [] : chooseLists(allLists).filter((list) => lists.includes(list));
    for (const list of lists) {
      if (chosen.includes(list)) taken.add(list.name);
      else if (!isItem || isSuppressionList(list)) leftOut.add(list.name);
    }
    if (isItem) return page;
    if (chosen.length > 1 && !isSuppressionList(chosen[0]!)) guessed.add(chosen[0]!.name);
    if (chosen.length > 0) return chosen.flatMap((list) => list.items);
    // The suppression lists are empty, which is no reason to read another list.
    if (allLists.some(isSuppressionList))
      return chooseLists(allLists).flatMap((list) => list.items);
    const fields = Object.values(page);
    return fields.find(Array.isArray) ?? fields.find(isObject) ?? page;
  });
  const warnings: string[] = [];
  if (leftOut.size > 0) {
    const read = taken.size > 0 ? ` (read: ${namesOf(taken)})` : '';
    warnings.push(`lists left out: ${namesOf(leftOut)}${read}; to import one, save it as a file`);
  }
  if (guessed.size > 0)
    warnings.push(
      `also read ${namesOf(guessed)}, the first list; check that it holds suppressions`,
    );
  const missing = missingPages(pages, items.length);
  if (missing !== null) warnings.push(`${missing}; import the other pages too`);
  return { items, warnings };
}

function parseDocuments(text: string): object[] {
  try {
    return text.split(/(?<=[}\]])\s*\n(?=[{[])/).map((part) => JSON.parse(part) as object);
  } catch (error) {
    throw new CliError(`invalid JSON: ${reasonOf(error)}`);
  }
}

function listsIn(object: object, path: readonly string[] = []): NamedList[] {
  return Object.entries(object).flatMap(([key, value]): NamedList[] => {
    if (Array.isArray(value))
      return [{ name: [...path, key].join('.'), depth: path.length, items: value }];
    // An object with its own address is a single item, not a group of lists.
    const isGroup = isObject(value) && (path.length > 0 || !Object.values(value).some(isAddress));
    return isGroup && path.length < DEPTH_MAX ? listsIn(value, [...path, key]) : [];
  });
}

function isAddress(value: unknown): boolean {
  return typeof value === 'string' && /^\S+@\S+$/.test(value);
}

function mentionsAddress(item: unknown): boolean {
  const fields = isObject(item) ? Object.values(item) : [item];
  return fields.some((field) => typeof field === 'string' && field.includes('@'));
}

function isSuppressionList({ name }: NamedList): boolean {
  return SUPPRESSED.test(name) && !isNamedAsGood(name);
}

function isNamedAsGood(path: string): boolean {
  return path.split('.').some((name) => NOT_SUPPRESSED.test(name));
}

/** The lists named as suppressions, and the first one unless it is named as their opposite. */
function chooseLists(lists: readonly NamedList[]): NamedList[] {
  const takesFirst = (name: string): boolean =>
    !isNamedAsGood(name) || !lists.some(isSuppressionList);
  return lists.filter((list, at) => isSuppressionList(list) || (at === 0 && takesFirst(list.name)));
}

/** Says why the pages do not seem to be a whole export, or returns null. */
function missingPages(pages: readonly object[], itemCount: number): string | null {
  const fields = pages.flatMap((page) => Object.entries(page));
  const total = fields.find(([name]) => TOTAL.test(name))?.[1];
  if (typeof total === 'number' && total > itemCount) return `has ${itemCount} of ${total} items`;
  // Only the last page names no next one, in whatever order the pages were joined.
  const pointers = pages.map(nextPagePointer);
  return pointers.includes(undefined) ? null : `has a ${pointers[0]}, so it may be incomplete`;
}

function nextPagePointer(page: object): string | undefined {
  const fields = Object.entries(page);
  const token = fields.find(([name, value]) => NEXT_TOKEN.test(name) && value);
  if (token !== undefined) return token[0];
  // Some providers end with an empty page, which still links to a next one.
  if (listsIn(page).every(({ items }) => items.length === 0)) return undefined;
  const links = fields.flatMap(([name, value]) => (LINKS.test(name) ? value : []));
  return links.some((link) => link?.next || link?.rel === 'next')
    ? 'link to a next page'
    : undefined;
}

function namesOf(names: ReadonlySet<string>): string {
  return [...names].join(', ');
}
