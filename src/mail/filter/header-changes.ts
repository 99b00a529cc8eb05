// Applies the header changes that a content filter requests.

import { headerOf } from '../message/message-head.js';

export type HeaderChange =
  /** Removes occurrences of a field: 1 is the first, -1 the last, and 0 all of them. */
  | { readonly do: 'remove'; readonly name: string; readonly positions: readonly number[] }
  /** Replaces the first field with this name, or appends a field. */
  | { readonly do: 'replace'; readonly name: string; readonly value: string }
  /** `at` is the field's index, counted from the end if negative. */
  | { readonly do: 'insert'; readonly name: string; readonly value: string; readonly at: number };

const FIELD_NAME = /^[!-9;-~]+$/;

/** `first`: the message, or the first part of a large one. */
export function changeHeader(first: Buffer, changes: readonly HeaderChange[]): Buffer {
  const header = headerOf(first);
  const isWhole = header.length < first.length;
  const fields = header.toString('latin1').split(/\r?\n(?![ \t])/);
  // The last field may continue in the next part.
  const rest = isWhole ? [] : fields.splice(-1);
  for (const change of changes) {
    if (FIELD_NAME.test(change.name)) applyChange(fields, change);
  }
  const text = [...fields, ...rest].join('\r\n');
  return Buffer.concat([Buffer.from(text, 'latin1'), first.subarray(header.length)]);
}

function applyChange(fields: string[], change: HeaderChange): void {
  const name = change.name.toLowerCase();
  const isNamed = (field: string): boolean =>
    field.slice(0, field.indexOf(':')).trimEnd().toLowerCase() === name;
  if (change.do === 'insert') {
    const at = change.at < 0 ? fields.length + change.at + 1 : change.at;
    fields.splice(Math.max(0, at), 0, formatField(change));
    return;
  }
  const found = fields.flatMap((field, at) => (isNamed(field) ? [at] : []));
  if (change.do === 'replace') {
    fields.splice(found[0] ?? fields.length, found.length === 0 ? 0 : 1, formatField(change));
    return;
  }
  const positions = new Set(change.positions);
  const removed = found.filter(
    (_, nth) => positions.has(0) || positions.has(nth + 1) || positions.has(nth - found.length),
  );
  for (const at of removed.reverse()) fields.splice(at, 1);
}

/** Formats a field as a latin1 string. Extra lines are folded, to prevent header injection. */
function formatField({ name, value }: { readonly name: string; readonly value: string }): string {
  const lines = value.replaceAll('\0', '').split(/[\r\n]+/);
  const [first = '', ...more] = lines.filter((line) => line.trim() !== '');
  const folded = [first.trimStart(), ...more.map((line) => line.replace(/^(?![ \t])/, '\t'))];
  return `${name}: ${Buffer.from(folded.join('\r\n')).toString('latin1')}`;
}
