// A retry is reserved for a node by moving it to a job group of its own, which the other nodes then
// avoid.

const RESERVED = /^@[^@]*@/;

export function reservedGroup(group: string, source: string): string {
  return `@${source}@${unreservedGroup(group)}`;
}

export function unreservedGroup(group: string): string {
  return group.replace(RESERVED, '');
}

export function isReservedGroup(group: string): boolean {
  return RESERVED.test(group);
}
