// Parses a reply to INFO from Helios, Redis or Valkey.

export type InfoReply = Readonly<Record<string, string>>;

/** The fields of all sections, by name. */
export function parseInfo(reply: unknown): InfoReply {
  const fields = String(reply).matchAll(/^([^#:\r\n][^:\r\n]*):([^\r\n]*)/gm);
  return Object.fromEntries(Array.from(fields, ([, name, value]) => [name!, value!]));
}

/** The number of keys in each non-empty database, summed over the given servers. */
export function keyCounts(infos: readonly InfoReply[]): ReadonlyMap<number, number> {
  const counts = new Map<number, number>();
  for (const [name, text] of infos.flatMap((info) => Object.entries(info))) {
    const keys = /^db\d+$/.test(name) ? Number(/keys=(\d+)/.exec(text)?.[1]) : 0;
    const db = Number(name.slice(2));
    if (keys > 0) counts.set(db, (counts.get(db) ?? 0) + keys);
  }
  return counts;
}
