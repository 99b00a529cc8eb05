// Reads a YAML file into the text of each setting, with its line and column. Which keys exist is
// known here, which values are good is not. Every scalar is passed on as written, so `9090` and
// "9090" are the same. A value may be a password: no problem shows a part of it, and what YAML
// takes for a mark of its own is reported.

import {
  type Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  visit,
} from 'yaml';
import { didYouMean } from '../base/suggest.js';
import { linesOf } from '../base/text-encoding.js';
import type { Problems } from './problem.js';
import type { Setting } from './setting.js';

interface Reading {
  readonly file: string;
  readonly document: Document;
  readonly lines: LineCounter;
  readonly problems: Problems;
  /** What the operator should know about values that were accepted. */
  readonly notes: string[];
  /** The names of anchors to which an alias refers. */
  readonly anchors: ReadonlySet<string>;
  readonly byPath: ReadonlyMap<string, Setting>;
  /**
   * Receives the text of each setting found; `label` is as `place` makes it. `isRivetq`: it has its
   * name in RivetQ.
   */
  readonly give: (row: Setting, text: string, label: string, isRivetq: boolean) => void;
  /** Reports a bad item of a list; false when there was one. */
  readonly check: (row: Setting, item: string, label: string) => boolean;
}

/** `file` names the source in problems, or is empty; `source` is its content. */
export function readYaml(
  file: string,
  source: string,
  target: Pick<Reading, 'problems' | 'notes' | 'byPath' | 'give' | 'check'>,
): void {
  const lines = new LineCounter();
  const document = parseDocument(plain(source), { lineCounter: lines, prettyErrors: false });
  const anchors = new Set<string>();
  visit(document, { Alias: (_, { source: name }) => void anchors.add(name) });
  const reading = { file, document, lines, anchors, ...target };
  if (document.contents === null && file !== '' && document.errors.length === 0) {
    target.notes.push(`${file}: has no settings: all have their defaults, or come from elsewhere`);
  }
  for (const { code, message, pos } of document.errors) {
    const isTwice = code === 'DUPLICATE_KEY';
    const what = isTwice ? 'this key appears twice' : (QUOTING[code] ?? message.split('\n')[0]);
    const expected = isTwice ? 'each key once' : 'valid YAML';
    report(reading, '', { range: pos }, `${what}; expected ${expected}`);
  }
  const isReadable = document.errors.every(({ code }) => code === 'DUPLICATE_KEY');
  if (isReadable && document.contents !== null) readSection(reading, '', document.contents);
}

/** What stands in a line before its value. */
const BEFORE_VALUE = /^[\s\u200b\u2060-]*(?:[\w.-]+:)?[\s\u200b\u2060]*/;

/**
 * Line ends of all systems become newlines. Spaces of other kinds, as copied from pages, become
 * ordinary ones before a value and are left out behind it.
 */
function plain(source: string): string {
  const lines = linesOf(source).map((line) => {
    let end = line.length;
    while (end > 0 && /[\s\u200b\u2060]/.test(line[end - 1]!)) end--;
    return line.slice(0, end).replace(BEFORE_VALUE, (start) => {
      return start.replace(/[^\S\t]|[\u200b\u2060]/g, ' ');
    });
  });
  return lines.join('\n');
}

const QUOTES = 'put it in single quotes';

/** In place of the messages of the parser that show a part of the file, by their code. */
const QUOTING: Readonly<Record<string, string>> = {
  BAD_ALIAS: `a value begins with *, which refers to another value; ${QUOTES}`,
  BAD_DIRECTIVE: 'a line begins with %',
  BAD_DQ_ESCAPE: `a value in double quotes has a backslash; ${QUOTES}`,
  BAD_SCALAR_START: `a value begins with a character that means something in YAML; ${QUOTES}`,
  TAG_RESOLVE_FAILED: `a value begins with !, which names a type; ${QUOTES}`,
  UNEXPECTED_TOKEN: `a value is followed by something, or begins with | or >; ${QUOTES}`,
};

function readSection(reading: Reading, path: string, given: unknown): void {
  const node = resolve(reading, given);
  const expected = `expected ${childrenOf(reading, path).join(', ')}`;
  if (!isMap(node)) {
    const what = path === '' && reading.file !== '' ? 'the file' : 'this';
    const isEmpty = isScalar(node) && node.value === null;
    if (!isEmpty) report(reading, path, given, `${what} is not a map; ${expected}`);
    return;
  }
  for (const pair of node.items) {
    const name = isScalar(pair.key) ? String(pair.key.source ?? pair.key.value) : '?';
    // `password:secret` without a space is one word.
    const [word = ''] = name.split(':');
    const below = path === '' ? word : `${path}.${word}`;
    if (word !== name) {
      report(reading, below, pair.key, 'has no space after the colon; expected one');
      continue;
    }
    const row = reading.byPath.get(below);
    const value = pair.value ?? pair.key;
    if (row !== undefined) readSetting(reading, row, below === row.rivetq, value);
    else if (below !== '' && childrenOf(reading, below).length > 0)
      readSection(reading, below, value);
    else {
      const hint = suggestion(reading, path, name);
      report(reading, below, pair.key, `unknown key${hint === '' ? `; ${expected}` : hint}`);
    }
  }
}

function readSetting(reading: Reading, row: Setting, isRivetq: boolean, given: unknown): void {
  const node = resolve(reading, given);
  const isList = row.kind.isList && isSeq(node);
  const text = isList
    ? readItems(reading, row, node.items)
    : readScalar(reading, row, row.path, given);
  if (text === null) return;
  const label = place(reading, row.path, given);
  if (row.secret === true && isScalar(node) && /^\S/.test(node.comment ?? '')) {
    reading.notes.push(`${label}: ends before #, which begins a comment; ${QUOTES} if it does not`);
  }
  reading.give(row, text, label, isRivetq);
}

function readScalar(reading: Reading, row: Setting, path: string, given: unknown): string | null {
  const node = resolve(reading, given);
  const mark = markOf(reading, row.secret === true, given);
  if (mark !== null) {
    report(reading, path, given, `begins with ${mark}; ${QUOTES}`);
    return null;
  }
  if (isScalar(node) && node.value !== null) {
    // A plain 0600 or 1e3 stays as written; quoted texts lose their quotes.
    return typeof node.value === 'string' ? node.value : (node.source ?? String(node.value));
  }
  const what = isScalar(node)
    ? 'has no value; expected one'
    : 'is a list or map; expected one value';
  report(reading, path, given, what);
  return null;
}

/** Types of YAML itself, which change nothing: each value is text here. */
const STANDARD_TAG = /^tag:yaml\.org,2002:(?:str|int|float|bool|null|timestamp|map|seq)$/;

/** What YAML takes for a mark and a person may have meant as text. */
function markOf({ document, anchors }: Reading, isSecret: boolean, given: unknown): string | null {
  if (isAlias(given)) {
    return given.resolve(document) === undefined ? '*, which refers to another value' : null;
  }
  if (!isScalar(given)) return null;
  const { tag, anchor, value } = given;
  if (tag !== undefined && !STANDARD_TAG.test(tag)) return '!, which names a type';
  const isName = anchor !== undefined && !anchors.has(anchor);
  if (isName && (value === null || isSecret)) return '&, which names a value';
  if (typeof value === 'string' && /^[“”„‟].*[“”„‟]$/s.test(value)) return 'a typographic quote';
  return null;
}

/** The items as lines, or null when one was reported. */
function readItems(reading: Reading, row: Setting, items: readonly unknown[]): string | null {
  const texts = items.map((item, at) => {
    const path = `${row.path}[${at}]`;
    const { itemKeys, optionalKeys, hasFields } = row.kind;
    const isRecord =
      (itemKeys.length + optionalKeys.length > 0 || hasFields) && isMap(resolve(reading, item));
    const read = hasFields ? readFields : readRecord;
    const text = isRecord ? read(reading, row, path, item) : readScalar(reading, row, path, item);
    return text !== null && reading.check(row, text, place(reading, path, item)) ? text : null;
  });
  return texts.includes(null) ? null : texts.join('\n');
}

/** `{id: a, address: b:1}` as `a:b:1`. */
function readRecord(reading: Reading, row: Setting, path: string, item: unknown): string | null {
  const node = resolve(reading, item);
  if (!isMap(node)) return null;
  const { itemKeys: keys, optionalKeys } = row.kind;
  const known = [...keys, ...optionalKeys];
  const optional = optionalKeys.length === 0 ? [] : [`any of ${optionalKeys.join(', ')}`];
  const expected = `expected ${[...keys, ...optional].join(' and ')}`;
  const unknown = node.items.filter((pair) => !known.includes(String(pair.key)));
  for (const { key } of unknown) {
    const hint = didYouMean(String(key), known);
    report(reading, `${path}.${key}`, key, `unknown key${hint}; ${expected}`);
  }
  const missing = keys.filter((key) => !node.has(key));
  for (const key of missing) report(reading, `${path}.${key}`, item, `is missing; ${expected}`);
  if (unknown.length + missing.length > 0) return null;
  const given = known.filter((key) => node.has(key));
  const texts = given.map((key) => readScalar(reading, row, `${path}.${key}`, node.get(key, true)));
  if (texts.includes(null)) return null;
  const fields = given.map((key, at) => `${key}=${texts[at]}`).slice(keys.length);
  if (keys.length === 0) return fields.join(' ');
  return [row.kind.joinItem(texts.slice(0, keys.length).map(String)), ...fields].join(' ');
}

/** `{name: a, max: 1}` as `name=a max=1`. */
function readFields(reading: Reading, row: Setting, path: string, item: unknown): string | null {
  const node = resolve(reading, item);
  if (!isMap(node)) return null;
  const fields = node.items.map(({ key, value }) => {
    const text = readScalar(reading, row, `${path}.${key}`, value ?? key);
    return text === null ? null : `${key}=${text}`;
  });
  return fields.includes(null) ? null : fields.join(' ');
}

/** A key that exists in another section, or one that is spelled like `name` in this one. */
function suggestion(reading: Reading, section: string, name: string): string {
  const elsewhere = [...reading.byPath.keys()].filter((path) => path.split('.').at(-1) === name);
  if (elsewhere.length > 0) return ` (did you mean "${elsewhere.join('" or "')}"?)`;
  return didYouMean(name, childrenOf(reading, section), section === '' ? '' : `${section}.`);
}

/**
 * The keys that may stand in `section`; none when it is not one. Those of others are not
 * advertised.
 */
function childrenOf(reading: Reading, section: string): string[] {
  const prefix = section === '' ? '' : `${section}.`;
  const all = [...reading.byPath].filter(([path]) => path.startsWith(prefix));
  const own = all.filter(([path, row]) => path !== row.rivetq && row.isLegacy !== true);
  const below = (own.length > 0 ? own : all).map(([path]) => path);
  return [...new Set(below.map((path) => path.slice(prefix.length).split('.')[0] ?? ''))];
}

function resolve(reading: Reading, node: unknown): unknown {
  return isAlias(node) ? node.resolve(reading.document) : node;
}

function report(reading: Reading, path: string, node: unknown, what: string): void {
  reading.problems.add(place(reading, path, node), what);
}

/** `file:line:column: path`, without what is empty. */
function place(reading: Reading, path: string, node: unknown): string {
  if (reading.file === '') return path === '' ? 'settings' : path;
  const range = (node as Partial<Node> | null | undefined)?.range;
  const { line, col } = reading.lines.linePos(range?.[0] ?? 0);
  const at = `${reading.file}:${Math.max(1, line)}:${Math.max(1, col)}`;
  return path === '' ? at : `${at}: ${path}`;
}
