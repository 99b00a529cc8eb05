// How INFO and MEMORY print numbers.

/** One line of INFO. */
export type InfoField = readonly [name: string, value: string | number];

/** The sections that INFO shows only by name, or with `all` or `everything`. */
const NON_DEFAULT_SECTIONS: ReadonlySet<string> = new Set(['Commandstats', 'Latencystats']);

/** The entries of `sections` whose titles are asked for, in order. Unknown names are ignored. */
export function selectSections<T>(
  sections: Readonly<Record<string, T>>,
  asked: readonly string[],
): [title: string, section: T][] {
  const names = new Set(asked.map((name) => name.toLowerCase()));
  const every = names.has('all') || names.has('everything');
  const usual = names.size === 0 || names.has('default');
  return Object.entries(sections).filter(
    ([title]) =>
      every || names.has(title.toLowerCase()) || (usual && !NON_DEFAULT_SECTIONS.has(title)),
  );
}

export function formatSection(title: string, fields: readonly InfoField[]): string {
  return `# ${title}\r\n${fields.map(([name, value]) => `${name}:${value}\r\n`).join('')}`;
}

const UNITS: readonly (readonly [limit: number, unit: string])[] = [
  [2 ** 50, 'P'],
  [2 ** 40, 'T'],
  [2 ** 30, 'G'],
  [2 ** 20, 'M'],
  [2 ** 10, 'K'],
];

/** Bytes as `1.03M`, `512B`. */
export function humanBytes(bytes: number): string {
  const found = UNITS.find(([limit]) => bytes >= limit);
  return found === undefined ? `${bytes}B` : `${(bytes / found[0]).toFixed(2)}${found[1]}`;
}

/** `part` of `whole` as `12.34%`. */
export function percentOf(part: number, whole: number): string {
  return `${(whole === 0 ? 0 : (100 * part) / whole).toFixed(2)}%`;
}

/** `part / whole` with two decimals; 0.00 when `whole` is 0. */
export function ratioOf(part: number, whole: number): string {
  return (whole === 0 ? 0 : part / whole).toFixed(2);
}
