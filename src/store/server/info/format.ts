// How INFO and MEMORY print numbers.

/** One line of INFO. */
export type InfoField = readonly [name: string, value: string | number];

export interface SectionTitle {
  /** Lower case. */
  readonly name: string;
  readonly title: string;
  /** `default`: also without arguments; `all`: with INFO all or everything. */
  readonly in: 'default' | 'all';
}

/** The text of the sections named, in the order of the list. Unknown names are ignored. */
export function formatSections<T extends SectionTitle>(
  sections: readonly T[],
  asked: readonly string[],
  fieldsOf: (section: T) => readonly InfoField[],
): string {
  const names = new Set(asked.map((name) => name.toLowerCase()));
  const every = names.has('all') || names.has('everything');
  const usual = names.size === 0 || names.has('default');
  return sections
    .filter((section) => every || names.has(section.name) || (usual && section.in === 'default'))
    .map((section) => {
      const lines = fieldsOf(section).map(([name, value]) => `${name}:${value}\r\n`);
      return `# ${section.title}\r\n${lines.join('')}`;
    })
    .join('\r\n');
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
