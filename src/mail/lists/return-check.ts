// Checks that the MX records of a return domain lead to the nodes that read its reports.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { escapeControls } from '../../base/text/visible-text.js';
import type { DnsResolver } from '../platform/dns.js';
import { heloProblem } from './address-checks.js';
import { orNoRecords, type RecordVerdict } from './dns-records.js';
import type { ReturnProfile } from './sending-profile.js';

/** `readers` are the nodes that have this return domain; at least one. Rejects if DNS fails. */
export async function mxVerdict(
  resolver: DnsResolver,
  domain: string,
  readers: readonly ReturnProfile[],
): Promise<RecordVerdict> {
  const names = [...new Set(readers.map(({ hostname }) => hostname.toLowerCase()))];
  const usable = names.filter((name) => heloProblem(name) === '');
  const publish = usable.map((name) => `${domain}. MX 10 ${name}.`).join('\n');
  const need =
    usable.length > 0
      ? `late bounces must reach port 25 of ${usable.join(' or ')}`
      : 'late bounces must reach port 25 of a mail node; set smtp.hostname to its public name';
  const records = await orNoRecords(resolver.resolveMx(domain));
  if (records.length === 0)
    return { status: 'missing', detail: `there is no record; ${need}`, publish };
  // Senders use the other hosts only while the preferred ones are down.
  const best = Math.min(...records.map(({ priority }) => priority));
  const hosts = records
    .filter(({ priority }) => priority === best)
    .map(({ exchange }) => exchange.toLowerCase().replace(/\.$/, ''));
  if (hosts.includes(''))
    return { status: 'wrong', detail: `a null MX refuses all mail; ${need}`, publish };
  const known = new Set(readers.flatMap(({ addresses }) => addresses));
  for (const host of hosts) {
    const lookups = [resolver.resolve4(host), resolver.resolve6(host)].map(orNoRecords);
    const addresses = (await Promise.all(lookups)).flat().map(canonicalIp);
    const name = escapeControls(host);
    if (addresses.length === 0)
      return { status: 'wrong', detail: `${name} has no A or AAAA record` };
    if (names.includes(host) || addresses.some((address) => known.has(address))) continue;
    // It may be a load balancer. It may also serve mailboxes, so no replacement is suggested.
    return { status: 'unchecked', detail: `${name} is not known as a mail node; ${need}` };
  }
  return { status: 'ok', detail: escapeControls(hosts.join(', ')) };
}
