// Formats a measured table, and puts it between its markers in the performance page.

/** The first row is the header. */
export type Table = readonly (readonly string[])[];

/** The only table that this tool does not measure, because it needs a build of RedisRaft. */
export const REDISRAFT_TABLE = 'redisraft';

const END_MARKER = '<!-- end -->';

export function formatNumber(value: number): string {
  if (!Number.isFinite(value)) throw new Error(`a measurement is ${value}`);
  return value.toLocaleString('en', { maximumSignificantDigits: 2 });
}

/** The names of the page's measured tables, in their order. */
export function tableNames(page: string): string[] {
  return page.match(/(?<=^<!-- table: )\S+(?= -->$)/gm) ?? [];
}

/** Where the lines between a table's markers start and end. */
function rangeOf(page: string, name: string): [start: number, end: number] {
  const marker = `<!-- table: ${name} -->\n`;
  const start = page.indexOf(marker);
  const end = page.indexOf(END_MARKER, start);
  if (start < 0 || end < 0) throw new Error(`the page has no markers for the table "${name}"`);
  return [start + marker.length, end];
}

/** A table of the page, without its header. */
export function rowsOf(page: string, name: string): Table {
  const lines = page.slice(...rangeOf(page, name)).match(/^\| .* \|$/gm) ?? [];
  return lines.slice(1).map((line) => line.slice(2, -2).split(' | '));
}

/** The cells that follow `label` in a table of the page. */
export function rowOf(page: string, name: string, label: string): string[] {
  const row = rowsOf(page, name).find(([first]) => first === label);
  if (row === undefined) throw new Error(`the table "${name}" has no row "${label}"`);
  return row.slice(1);
}

/** The table as Markdown. */
export function linesOf(table: Table): string[] {
  const [header, ...rows] = table.map((cells) => `| ${cells.join(' | ')} |`);
  return [header!, `|${'---|'.repeat(table[0]!.length)}`, ...rows];
}

/** `stamp` says what was measured, and where. It stays with the table, so tables may differ in age. */
export function withTable(page: string, name: string, table: Table, stamp: string): string {
  const [start, end] = rangeOf(page, name);
  const lines = [...linesOf(table), '', stamp, ''];
  return page.slice(0, start) + lines.join('\n') + page.slice(end);
}
