// Checks SPF and reverse DNS for an address from which a node delivers directly.

import { isIPv6 } from 'node:net';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import { reversedName } from '../address/networks.js';
import type { DnsResolver } from '../platform/dns.js';
import {
  isNoRecord,
  orNoRecords,
  type RecordVerdict,
  spfValue,
  txtLine,
  txtRecords,
} from './dns-records.js';
import type { SendingAddress } from './sending-profile.js';

const SPF_VERSION = /^v=spf1(?= |$)/i;

/** `all` lists the addresses of every node, for the suggested record. Rejects if DNS fails. */
export async function spfVerdict(
  resolver: DnsResolver,
  domain: string,
  { address, helo }: SendingAddress,
  all: readonly string[],
): Promise<RecordVerdict> {
  const records = (await txtRecords(resolver, domain)).filter((text) => SPF_VERSION.test(text));
  const publish = txtLine(domain, spfValue(all, records[0]));
  if (records.length === 0) return { status: 'missing', detail: 'there is no record', publish };
  if (records.length > 1)
    return { status: 'wrong', detail: `there are ${records.length} records; merge them into one` };
  const { spf } = await import('./spf-library.js');
  // The library ignores some failed lookups, such as those of an `include`.
  const failures: unknown[] = [];
  const resolve = async (name: string, type: string): Promise<string[]> => {
    try {
      return (await resolver.resolve(name, type)) as string[];
    } catch (error) {
      if (!isNoRecord(error)) failures.push(error);
      throw error;
    }
  };
  const sender = `postmaster@${domain}`;
  const { status } = await spf({ sender, ip: address, helo, mta: helo, resolver: resolve });
  if (failures.length > 0) throw failures[0];
  if (status.result === 'pass') return { status: 'ok', detail: '' };
  if (status.result === 'permerror' || status.result === 'temperror') {
    const why = status.comment?.split(`${sender}: `)[1] ?? status.result;
    return { status: 'wrong', detail: `the record is invalid: ${why}` };
  }
  return { status: 'wrong', detail: `this address gets the result ${status.result}`, publish };
}

/** Why receivers refuse this name in EHLO; empty if they accept it. */
export function heloProblem(helo: string): string {
  const isQualified = /[^.]\.[^.]|^\[/.test(helo) && !/\.local(?:domain|host)?\.?$/i.test(helo);
  return isQualified ? '' : `the HELO name ${helo} has no public domain; set smtp.hostname`;
}

/** Receivers require a PTR name that resolves back to the address. Rejects if DNS fails. */
export async function ptrVerdict(
  resolver: DnsResolver,
  { address, helo }: SendingAddress,
): Promise<RecordVerdict> {
  // Resolver.reverse() reads the hosts file, and reports a failure as a missing record.
  const names = await orNoRecords(resolver.resolvePtr(reverseName(address)));
  if (names.length === 0) {
    const detail = "there is no record; the address's provider can set it";
    return { status: 'missing', detail, publish: `${reverseName(address)}. PTR ${helo}.` };
  }
  for (const name of names) {
    const lookup = isIPv6(address) ? resolver.resolve6(name) : resolver.resolve4(name);
    if (!(await orNoRecords(lookup)).map(canonicalIp).includes(address)) continue;
    const isHelo = name.toLowerCase() === helo.toLowerCase();
    return { status: 'ok', detail: isHelo ? name : `${name}, but the HELO name is ${helo}` };
  }
  return {
    status: 'wrong',
    detail: `${names[0]} does not resolve to this address`,
    publish: `${names[0]}. ${isIPv6(address) ? 'AAAA' : 'A'} ${address}`,
  };
}

function reverseName(address: string): string {
  return `${reversedName(address)}.${isIPv6(address) ? 'ip6' : 'in-addr'}.arpa`;
}
