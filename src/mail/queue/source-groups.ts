// Job groups that name the source of their mail, so that a node can avoid all the groups that it
// cannot serve. The groups of a pool end in the pool, or in the address that is to send the mail.
// A retry that is reserved for a node has a group that begins with that node's source.

const RESERVED = /^@[^@]*@/;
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

export function reservedGroup(group: string, source: string): string {
  return `@${source}@${unreservedGroup(group)}`;
}

export function unreservedGroup(group: string): string {
  return group.replace(RESERVED, '');
}

export function isReservedGroup(group: string): boolean {
  return RESERVED.test(group);
}
