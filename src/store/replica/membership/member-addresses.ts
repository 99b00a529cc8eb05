// Addresses of members as text: `host:port`, and lists of `id=host:port` joined by commas. And the
// roster as a member stores it.

import type { MemberAddress } from '../../peer/links.js';
import { rosterFrom } from '../../raft/membership-json.js';
import { initialRoster, NO_ROSTER } from '../../raft/roster.js';
import type { Roster } from '../../raft/types.js';

const MEMBER = /^([^=,\s]{1,200})=(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:,\s]+)):([1-9][0-9]{0,4})$/;

export function formatAddress(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

export function formatMembers(members: readonly MemberAddress[]): string {
  return members.map(({ id, host, port }) => `${id}=${formatAddress(host, port)}`).join(',');
}

/** Null if the text is no list of members. */
export function parseMembers(text: string): MemberAddress[] | null {
  if (text === '') return [];
  const members: MemberAddress[] = [];
  for (const part of text.split(',')) {
    const match = MEMBER.exec(part);
    if (match === null || Number(match[4]) > 65_535) return null;
    members.push({ id: match[1]!, host: match[2] ?? match[3]!, port: Number(match[4]) });
  }
  return members;
}

export function formatRoster(roster: Roster): string {
  return JSON.stringify(roster);
}

/**
 * Reads what formatRoster() wrote, or the list of addresses that the first release stored; null and
 * anything else is NO_ROSTER.
 */
export function parseRoster(text: string | null): Roster {
  const members = parseMembers(text ?? '');
  if (members !== null) {
    return initialRoster(
      members.map(({ id, host, port }) => ({ id, address: formatAddress(host, port) })),
    );
  }
  try {
    return rosterFrom(JSON.parse(text ?? 'null')) ?? NO_ROSTER;
  } catch {
    return NO_ROSTER;
  }
}

/** Those whose address is known. */
export function addressesOf({ members }: Roster): MemberAddress[] {
  return members.flatMap(({ id, address }) => parseAddress(id, address) ?? []);
}

/** Null if the text is no address. */
export function parseAddress(id: string, text: string): MemberAddress | null {
  const [member] = (text === '' ? null : parseMembers(`${id}=${text}`)) ?? [];
  return member ?? null;
}
