// The model's immutable values, and their canonical serialization.

export type Value =
  | { readonly kind: 'text'; readonly text: string }
  | { readonly kind: 'list'; readonly items: readonly string[] }
  | { readonly kind: 'hash'; readonly fields: ReadonlyMap<string, string> }
  | { readonly kind: 'set'; readonly members: ReadonlySet<string> };

/**
 * The key may be gone from `earliest` on (ms on the clock of the test). `ttlMs` is its time to live
 * in ms.
 */
export interface Deadline {
  readonly earliest: number;
  readonly ttlMs: number;
}

export interface KeyEntry {
  readonly value: Value;
  readonly deadline: Deadline | null;
}

/** Values by key. Missing keys have no entry. */
export type State = ReadonlyMap<string, KeyEntry>;

function textOf(value: Value): string {
  if (value.kind === 'text') return JSON.stringify(value.text);
  if (value.kind === 'list') return JSON.stringify(value.items);
  if (value.kind === 'set') return `s${JSON.stringify([...value.members].sort())}`;
  return `h${JSON.stringify([...value.fields].sort(([a], [b]) => (a < b ? -1 : 1)))}`;
}

export function stateKey(state: State): string {
  return [...state.keys()]
    .sort()
    .map((key) => {
      const { value, deadline } = state.get(key)!;
      return `${key}=${textOf(value)}${deadline === null ? '' : `@${deadline.earliest}`}`;
    })
    .join(';');
}
