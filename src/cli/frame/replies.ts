// Parses the array replies of a store node.

import { peerFields } from '../../diagnostics/cluster-view.js';

/** For a reply in which names and values alternate. */
export function fieldsOf(reply: unknown): Record<string, unknown> {
  const items = reply as readonly unknown[];
  const fields: Record<string, unknown> = {};
  for (let at = 0; at < items.length; at += 2) fields[String(items[at])] = items[at + 1];
  return fields;
}

/** For a reply with lines of `name=value` fields, such as that of RAFT.LISTPEERS. */
export function recordsOf(reply: unknown): Record<string, string>[] {
  return (reply as readonly unknown[]).map((line) => peerFields(String(line)));
}
