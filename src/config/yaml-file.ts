// Extracts each setting's raw text and position from a YAML file. It validates keys but not values,
// and treats `9090` and "9090" alike. Any value may be a password, so errors never quote the file,
// and characters that YAML would silently treat as syntax are reported.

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
import { didYouMean } from '../base/text/suggest.js';
import { linesOf } from '../base/text/text-encoding.js';
import type { Problems } from './problem.js';
import type { Setting } from './setting.js';

interface YamlContext {
  readonly file: string;
  readonly document: Document;
  readonly lines: LineCounter;
  readonly problems: Problems;
  /** Warnings about accepted values. */
  readonly notes: string[];
  /** The names of anchors to which an alias refers. */
  readonly anchors: ReadonlySet<string>;
  readonly byPath: ReadonlyMap<string, Setting>;
  /** Receives each setting's text and location. `isRivetq` is true if it used its RivetQ name. */
  readonly give: (row: Setting, text: string, label: string, isRivetq: boolean) => void;
  /** Validates a list item. Records the problem and returns false if it is invalid. */
  readonly check: (row: Setting, item: string, label: string) => boolean;
}

/** `source` is the YAML text. `file` labels error messages and may be empty. */
export function readYaml(
  file: string,
  source: string,
  target: Pick<YamlContext, 'problems' | 'notes' | 'byPath' | 'give' | 'check'>,
): void {
  const lines = new LineCounter();
  const document = parseDocument(normalizeWhitespace(source), {
    lineCounter: lines,
    prettyErrors: false,
  });
  const anchors = new Set<string>();
  visit(document, { Alias: (_, { source: name }) => void anchors.add(name) });
  const reading = { file, document, lines, anchors, ...target };
  if (document.contents === null && file !== '' && document.errors.length === 0) {
    target.notes.push(`${file}: has no settings: all have their defaults, or come from elsewhere`);
  }
  for (const { code, message, pos } of document.errors) {
    const isDuplicate = code === 'DUPLICATE_KEY';
    const what = isDuplicate
      ? 'this key appears twice'
      : (SAFE_MESSAGES[code] ?? message.split('\n')[0]);
    const expected = isDuplicate ? 'each key once' : 'valid YAML';
    report(reading, '', { range: pos }, `${what}; expected ${expected}`);
  }
  const isReadable = document.errors.every(({ code }) => code === 'DUPLICATE_KEY');
  if (isReadable && document.contents !== null) readSection(reading, '', document.contents);
}

/** Matches a line's indentation, list marker and key. */
const BEFORE_VALUE = /^[\s\u200b\u2060-]*(?:[\w.-]+:)?[\s\u200b\u2060]*/;

/**
 * Normalizes line endings and the Unicode spaces that pasting from web pages introduces. Such
 * spaces become ASCII spaces before a value, and are trimmed after it.
 */
export function normalizeWhitespace(source: string): string {
  const lines = linesOf(source).map((line) => {
    let end = line.length;
    while (end > 0 && /[\s\u200b\u2060]/.test(line[end - 1]!)) end--;
    return line.slice(0, end).replace(BEFORE_VALUE, (start) => {
      return start.replace(/[^\S\t]|[\u200b\u2060]/g, ' ');
    });
  });
  return lines.join('\n');
}

const QUOTE_HINT = 'put it in single quotes';

/** Replacements, by error code, for parser messages that would quote the file. */
const SAFE_MESSAGES: Readonly<Record<string, string>> = {
  BAD_ALIAS: `a value begins with *, which refers to another value; ${QUOTE_HINT}`,
  BAD_DIRECTIVE: 'a line begins with %',
  BAD_DQ_ESCAPE: `a value in double quotes has a backslash; ${QUOTE_HINT}`,
  BAD_SCALAR_START: `a value begins with a character that means something in YAML; ${QUOTE_HINT}`,
  TAG_RESOLVE_FAILED: `a value begins with !, which names a type; ${QUOTE_HINT}`,
  UNEXPECTED_TOKEN: `a value is followed by something, or begins with | or >; ${QUOTE_HINT}`,
};

function readSection(reading: YamlContext, path: string, given: unknown): void {
  const node = resolveAlias(reading, given);
  const expected = `expected ${sectionKeys(reading, path).join(', ')}`;
  if (!isMap(node)) {
    const what = path === '' && reading.file !== '' ? 'the file' : 'this';
    const isEmpty = isScalar(node) && node.value === null;
    if (!isEmpty) report(reading, path, given, `${what} is not a map; ${expected}`);
    return;
  }
  for (const pair of node.items) {
    const name = isScalar(pair.key) ? String(pair.key.source ?? pair.key.value) : '?';
    // Without a space, `password:secret` parses as one key. Keep the secret out of the message.
    const [word = ''] = name.split(':');
    const below = path === '' ? word : `${path}.${word}`;
    if (word !== name) {
      report(reading, below, pair.key, 'has no space after the colon; expected one');
      continue;
    }
    const row = reading.byPath.get(below);
    const value = pair.value ?? pair.key;
    if (row !== undefined) readSetting(reading, row, below, value);
    else if (below !== '' && sectionKeys(reading, below).length > 0)
      readSection(reading, below, value);
    else {
      const hint = suggestKey(reading, path, name);
      report(reading, below, pair.key, `unknown key${hint === '' ? `; ${expected}` : hint}`);
    }
  }
}

function readSetting(reading: YamlContext, row: Setting, key: string, given: unknown): void {
  const isRivetq = key === row.rivetq;
  const path = isRivetq ? row.path : key;
  const node = resolveAlias(reading, given);
  const isList = row.kind.isList && isSeq(node);
  const text = isList ? readItems(reading, row, node.items) : readScalar(reading, row, path, given);
  if (text === null) return;
  const label = locationOf(reading, path, given);
  if (row.secret === true && isScalar(node) && /^\S/.test(node.comment ?? '')) {
    reading.notes.push(
      `${label}: ends before #, which begins a comment; ${QUOTE_HINT} if it does not`,
    );
  }
  reading.give(row, text, label, isRivetq);
}

function readScalar(
  reading: YamlContext,
  row: Setting,
  path: string,
  given: unknown,
): string | null {
  const node = resolveAlias(reading, given);
  const mark = unintendedSyntax(reading, row.secret === true, given);
  if (mark !== null) {
    report(reading, path, given, `begins with ${mark}; ${QUOTE_HINT}`);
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

/** Standard YAML tags are harmless, because every value is read as text. */
const STANDARD_TAG = /^tag:yaml\.org,2002:(?:str|int|float|bool|null|timestamp|map|seq)$/;

/** Detects an alias, tag, anchor or typographic quote that is probably unintended. */
function unintendedSyntax(
  { document, anchors }: YamlContext,
  isSecret: boolean,
  given: unknown,
): string | null {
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

/** Joins list items with newlines. Returns null if an item is invalid. */
function readItems(reading: YamlContext, row: Setting, items: readonly unknown[]): string | null {
  const texts = items.map((item, at) => {
    const path = `${row.path}[${at}]`;
    const { itemKeys, optionalKeys, hasFields } = row.kind;
    const isRecord =
      (itemKeys.length + optionalKeys.length > 0 || hasFields) &&
      isMap(resolveAlias(reading, item));
    const read = hasFields ? readFields : readRecord;
    const text = isRecord ? read(reading, row, path, item) : readScalar(reading, row, path, item);
    return text !== null && reading.check(row, text, locationOf(reading, path, item)) ? text : null;
  });
  return texts.includes(null) ? null : texts.join('\n');
}

/** Converts `{id: a, address: b:1}` to `a:b:1`. */
function readRecord(
  reading: YamlContext,
  row: Setting,
  path: string,
  item: unknown,
): string | null {
  const node = resolveAlias(reading, item);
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

/** Converts `{name: a, max: 1}` to `name=a max=1`. */
function readFields(
  reading: YamlContext,
  row: Setting,
  path: string,
  item: unknown,
): string | null {
  const node = resolveAlias(reading, item);
  if (!isMap(node)) return null;
  const fields = node.items.map(({ key, value }) => {
    const text = readScalar(reading, row, `${path}.${key}`, value ?? key);
    return text === null ? null : `${key}=${text}`;
  });
  return fields.includes(null) ? null : fields.join(' ');
}

/** Suggests the same key in another section, or a similar key in this section. */
function suggestKey(reading: YamlContext, section: string, name: string): string {
  const elsewhere = [...reading.byPath.keys()].filter((path) => path.split('.').at(-1) === name);
  if (elsewhere.length > 0) return ` (did you mean "${elsewhere.join('" or "')}"?)`;
  return didYouMean(name, sectionKeys(reading, section), section === '' ? '' : `${section}.`);
}

/** Lists the keys of a section. RivetQ keys appear only if it has no others. */
function sectionKeys(reading: YamlContext, section: string): string[] {
  const prefix = section === '' ? '' : `${section}.`;
  const all = [...reading.byPath].filter(([path]) => path.startsWith(prefix));
  const own = all.filter(([path, row]) => path === row.path);
  const below = (own.length > 0 ? own : all).map(([path]) => path);
  return [...new Set(below.map((path) => path.slice(prefix.length).split('.')[0] ?? ''))];
}

function resolveAlias(reading: YamlContext, node: unknown): unknown {
  return isAlias(node) ? node.resolve(reading.document) : node;
}

function report(reading: YamlContext, path: string, node: unknown, what: string): void {
  reading.problems.add(locationOf(reading, path, node), what);
}

/** Formats `file:line:column: path`, omitting empty parts. */
function locationOf(reading: YamlContext, path: string, node: unknown): string {
  if (reading.file === '') return path === '' ? 'settings' : path;
  const range = (node as Partial<Node> | null | undefined)?.range;
  const { line, col } = reading.lines.linePos(range?.[0] ?? 0);
  const at = `${reading.file}:${Math.max(1, line)}:${Math.max(1, col)}`;
  return path === '' ? at : `${at}: ${path}`;
}
