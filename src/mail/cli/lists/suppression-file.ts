// Reads suppressions from plain lists and from the CSV and JSON files of providers and
// spreadsheets, and writes CSV.

import { CsvError, parse } from 'csv-parse/sync';
import { decodeTextLossily, REPLACEMENT_CHARACTER } from '../../../base/text/text-encoding.js';
import { CliError } from '../../../cli/frame/errors.js';
import { parseAddress } from '../../address/mailbox.js';
import type { LineWarning } from '../../list-file.js';
import type { Suppression } from '../../list-types.js';
import {
  findField,
  type RowReading,
  rowReader,
  type SuppressionDetails,
} from './suppression-fields.js';
import { isObject, readJsonSuppressions } from './suppression-json.js';

export interface SuppressionFile {
  readonly entries: (SuppressionDetails & { readonly address: string })[];
  readonly skipped: LineWarning[];
  /** Valid rows that are not among the entries. */
  readonly ignored: { expired: number; marketing: number };
  /** Rows whose entries suppress more mail, or for longer, than the row may have meant. */
  readonly doubtful: { marketing: number; invalidExpiry: number };
  /** The values of a column `login` that may name accounts of another system. */
  readonly unprovenLogins: Set<string>;
  /** About the file as a whole. */
  readonly warnings: string[];
}

export interface ImportChoices {
  /** The heading of the addresses, if it is not a usual one. */
  readonly column?: string | undefined;
  readonly skipMarketing?: boolean;
  readonly skipInvalidExpiry?: boolean;
}

interface Columns {
  /** -1 if no heading names the column. */
  readonly address: number;
  readonly read: ReturnType<typeof rowReader>;
}

/** Headings in lower case without punctuation, in order of preference. */
const ADDRESS_HEADINGS = [
  /^(?:recipient|rcpt|to)(?:e?mail)?(?:address)?$/,
  /^e?mail(?:add?ress?e?)?$/,
  /^address$/,
];
/** A spreadsheet would run a cell that begins like this as a formula. */
const FORMULA = /^'*[=+@-]/;
const TITLE_LINES_MAX = 20;
const ZIP_SIGNATURE = '504b0304';

export const CSV_HEADER = 'address,source,added,expires,reason,login';

export function csvLine(entry: Suppression): string {
  const { address, source, addedAt, expiresAt, reason, login = '' } = entry;
  const times = [addedAt, expiresAt].map((ms) => (ms === null ? '' : new Date(ms).toISOString()));
  return [address, source, ...times, reason, login]
    .map((cell) => (FORMULA.test(cell) ? `'${cell}` : cell))
    .map((cell) => (/[",;#]/.test(cell) ? `"${cell.replaceAll('"', '""')}"` : cell))
    .join(',');
}

/**
 * Excel saves CSV in the system's code page, which the file does not name. Its ASCII addresses are
 * still certain, so only the rows with other addresses are skipped later.
 */
export function decodeSuppressionFile(bytes: Buffer): string {
  if (bytes.toString('hex', 0, 4) === ZIP_SIGNATURE)
    throw new Error('is a workbook or ZIP archive; save it as CSV');
  return decodeTextLossily(bytes);
}

export function emptySuppressionFile(): SuppressionFile {
  return {
    entries: [],
    skipped: [],
    ignored: { expired: 0, marketing: 0 },
    doubtful: { marketing: 0, invalidExpiry: 0 },
    unprovenLogins: new Set(),
    warnings: [],
  };
}

/** Throws CliError. */
export function parseSuppressionFile(text: string, choices: ImportChoices = {}): SuppressionFile {
  const { column } = choices;
  const file = emptySuppressionFile();
  if (/^\s*(?:\{\s*["}]|\[\s*[{"\]])/.test(text)) {
    addJsonItems(file, text, choices);
    return file;
  }
  let columns: Columns | null | undefined;
  forEachRow(text, column, (cells, line) => {
    // Below a header, a first cell such as `#A-12` is data.
    if (isComment(cells) && (!columns || cells.length === 1)) return;
    if (columns === undefined) {
      columns = columnsOf(cells, column);
      if (columns !== null) return;
    }
    addRow(file, cells, columns, line, choices);
  });
  return file;
}

function addRow(
  file: SuppressionFile,
  cells: readonly string[],
  columns: Columns | null,
  line: number,
  { skipMarketing, skipInvalidExpiry }: ImportChoices,
): void {
  const addresses = addressesIn(cells, columns);
  const row: RowReading = columns?.read(cells) ?? { details: { reason: '' } };
  if (typeof addresses === 'string') file.skipped.push({ line, what: addresses });
  else if (addresses.some((address) => address.includes(REPLACEMENT_CHARACTER)))
    file.skipped.push({ line, what: 'the address is not UTF-8; save the file as UTF-8' });
  else if (row.isMarketing && skipMarketing) file.ignored.marketing += 1;
  else if (row.isExpired) file.ignored.expired += 1;
  else if (row.hasInvalidExpiry && skipInvalidExpiry)
    file.skipped.push({ line, what: 'invalid expiry; expected a time such as 2026-05-01T14:00Z' });
  else {
    if (row.isMarketing) file.doubtful.marketing += 1;
    if (row.hasInvalidExpiry) file.doubtful.invalidExpiry += 1;
    if (row.hasUnprovenLogin) file.unprovenLogins.add(row.details.login!);
    for (const address of addresses) file.entries.push({ address, ...row.details });
  }
}

/** Warnings give the number of the item as their line. */
function addJsonItems(file: SuppressionFile, text: string, choices: ImportChoices): void {
  const { column } = choices;
  const { items, warnings } = readJsonSuppressions(text, (name, value) => {
    if (parseAddress(value) === null) return null;
    return addressColumn([name], column) === 0 ? 'recipient' : 'other';
  });
  file.warnings.push(...warnings);
  let last: { readonly names: string; readonly columns: Columns | null } | undefined;
  for (const [at, item] of items.entries()) {
    const fields = isObject(item) ? item : { [column ?? 'address']: item };
    const names = Object.keys(fields);
    if (last?.names !== names.join())
      last = { names: names.join(), columns: columnsOf(names, column) };
    const cells = Object.values(fields).map((value) =>
      isObject(value) ? '' : String(value ?? ''),
    );
    addRow(file, cells, last.columns, at + 1, choices);
  }
}

function forEachRow(
  contents: string,
  column: string | undefined,
  visit: (cells: string[], line: number) => void,
): void {
  // Excel may name its delimiter in the first line.
  const [hint = '', named] = /^"?sep=(.)"?(?=[\r\n])/i.exec(contents) ?? [];
  const text = withoutTitle(contents.slice(hint.length).replace(/\r\n?/g, '\n'), column);
  const delimiter = named === undefined ? delimitersOf(text) : [named];
  try {
    parse(text, {
      delimiter,
      comment: '# ',
      comment_no_infix: true,
      // Trimming would swallow the tab after an empty cell.
      ltrim: !delimiter.includes('\t'),
      relax_column_count: true,
      relax_quotes: true,
      skip_empty_lines: true,
      on_record: (row: string[], { lines }) => {
        const cells = row.map((cell) =>
          (FORMULA.test(cell) ? cell.replace(/^'/, '') : cell).trim(),
        );
        if (cells.some(Boolean)) visit(cells, lines);
        return null;
      },
    });
  } catch (error) {
    if (error instanceof CsvError) throw new CliError(`invalid CSV: ${error.message}`);
    throw error;
  }
}

/** Blanks the lines above the header, unless one of them may have an address. */
function withoutTitle(text: string, column: string | undefined): string {
  let start = 0;
  for (const [at, line] of text.split('\n', TITLE_LINES_MAX + 1).entries()) {
    if (line.includes('@')) break;
    if (addressColumn(line.split(/[\t;,]/), column) >= 0)
      return '\n'.repeat(at) + text.slice(start);
    start += line.length + 1;
  }
  return text;
}

/** A first column with the heading `#`, or with numbers such as `#12`, is data. */
function isComment([first = '', ...rest]: readonly string[]): boolean {
  return first.startsWith('#') && !(rest.length > 0 && /^#\d*$/.test(first));
}

/** The most frequent delimiter of the first row. In a plain list, any of them may follow. */
function delimitersOf(text: string): string[] {
  const [first = ''] = /^ *(?:[^#\s]|\t|#[,;\t]).*/m.exec(text) ?? [];
  const unquoted = first.replace(/"[^"]*"/g, '');
  const countOf = (delimiter: string): number => unquoted.split(delimiter).length - 1;
  const all = ['\t', ';', ','].sort((a, b) => countOf(b) - countOf(a));
  return countOf(all[0]!) === 0 ? all : all.slice(0, 1);
}

/** Null if the first row is data. */
function columnsOf(cells: readonly string[], column: string | undefined): Columns | null {
  if (column === undefined && cells.some((cell) => cell.includes('@'))) return null;
  const address = addressColumn(cells, column);
  if (column !== undefined && address < 0)
    throw new CliError(`there is no column "${column}"; the first row has ${cells.join(', ')}`);
  return { address, read: rowReader(cells.map(plainHeading), Date.now()) };
}

function addressColumn(cells: readonly string[], column: string | undefined): number {
  if (column === undefined) return findField(cells.map(plainHeading), ADDRESS_HEADINGS);
  return cells.map(plainHeading).indexOf(plainHeading(column));
}

function plainHeading(text: string): string {
  return text.toLowerCase().replace(/[^\p{L}\p{N}]/gu, '');
}

/** Returns the problem if the row has no address, or if one of several could be a sender. */
function addressesIn(cells: readonly string[], columns: Columns | null): string[] | string {
  const isNamed = columns !== null && columns.address >= 0;
  const comment = columns === null ? cells.findIndex((cell) => /\s#/.test(cell)) : -1;
  const data = comment < 0 ? cells : [...cells.slice(0, comment), cells[comment]!.split(/\s#/)[0]!];
  const candidates = isNamed ? [cells[columns.address] ?? ''] : data.filter(Boolean);
  const addresses = candidates.flatMap((cell) => parseAddress(cell) ?? []);
  if (addresses.length === 0) return 'no valid address';
  if (columns === null && addresses.length === candidates.length) return addresses;
  if (new Set(addresses).size === 1) return addresses.slice(0, 1);
  return 'several addresses; name the heading of the right one with --column';
}
