// The mail of a pool has job groups of its own. Their names end in the pool, or in the address that
// is to send the mail, so that a node can avoid all the groups that it cannot serve.

const SUFFIX = /\/(?:pool|from):.*$/;
/** With the longest suffix, this still fits the 200 characters of a job group. */
const BASE_LENGTH_MAX = 150;

/** `name` is a job group or a destination. An empty name gives the suffix alone. */
export function withPool(name: string, pool: string): string {
  return `${withoutSource(name).slice(0, BASE_LENGTH_MAX)}/pool:${pool}`;
}

export function withAddress(name: string, address: string): string {
  return `${withoutSource(name).slice(0, BASE_LENGTH_MAX)}/from:${address}`;
}

export function addressOfGroup(group: string): string | undefined {
  return /\/from:([^/]*)/.exec(group)?.[1];
}

export function withoutSource(name: string): string {
  return name.replace(SUFFIX, '');
}
