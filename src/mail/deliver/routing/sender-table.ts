// Tables keyed by envelope sender, with the keys of Postfix: an address, `@domain`, or `<>`.

import { domainOf, parseDomainEntry } from '../../address/domains.js';

const NULL_SENDER = '<>';

export function parseSenderKey(text: string): string | null {
  if (text === NULL_SENDER) return text;
  const [, local = '', name = ''] = /^([^\s@:<>]*)@([^.].*)$/.exec(text) ?? [];
  const domain = parseDomainEntry(name);
  return domain === null ? null : `${local.toLowerCase()}@${domain}`;
}

/** Tries the address, the address without its `+tag`, and then its domain. */
export function findSender<T>(table: ReadonlyMap<string, T>, sender: string): T | undefined {
  if (table.size === 0) return undefined;
  if (sender === '') return table.get(NULL_SENDER);
  const local = sender.slice(0, sender.lastIndexOf('@')).toLowerCase();
  const domain = `@${domainOf(sender)}`;
  return table.get(local + domain) ?? table.get(local.split('+')[0] + domain) ?? table.get(domain);
}
