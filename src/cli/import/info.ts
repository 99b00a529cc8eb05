// Parses INFO and CONFIG GET replies of the source and the target.

export type SourceInfo = Readonly<Record<string, string>>;

export function parseInfo(reply: unknown): SourceInfo {
  const fields = String(reply).matchAll(/^([^#:\r\n]+):(.*)$/gm);
  return Object.fromEntries(Array.from(fields, ([, name, value]) => [name!, value!]));
}

/** The number of keys in each non-empty database, summed over the given servers. */
export function keyCounts(infos: readonly SourceInfo[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const [name, text] of infos.flatMap((info) => Object.entries(info))) {
    const keys = /^db\d+$/.test(name) ? Number(/keys=(\d+)/.exec(text)?.[1]) : 0;
    const db = Number(name.slice(2));
    if (keys > 0) counts.set(db, (counts.get(db) ?? 0) + keys);
  }
  return counts;
}

/** The value in the reply to CONFIG GET for one numeric parameter; null if there is none. */
export function configNumber(reply: unknown): number | null {
  const value: unknown = Object.values(reply ?? []).at(-1);
  return value === undefined ? null : Number(value);
}

/** The server's clock in Unix ms, or the local clock if INFO does not report it. */
export function serverTime({ server_time_usec }: SourceInfo): number {
  return server_time_usec === undefined ? Date.now() : Math.ceil(Number(server_time_usec) / 1000);
}
