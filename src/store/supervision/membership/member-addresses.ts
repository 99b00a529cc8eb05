// Parses and formats member addresses (`host:port`), member lists (`id=host:port,...`) and the
// stored roster.

import { parseJson } from '../../../base/text/json.js';
import { formatEndpoint } from '../../../config/endpoint.js';
import type { MemberAddress } from '../../peer/links.js';
import { rosterFrom } from '../../raft/membership-json.js';
import { initialRoster, NO_ROSTER } from '../../raft/roster.js';
import type { Roster } from '../../raft/types.js';

const MEMBER_PATTERN =
  /^([^=,\s]{1,200})=(?:\[([0-9A-Fa-f:.]+)\]|([^[\]:,\s]+)):([1-9][0-9]{0,4})$/;

export function formatMembers(members: readonly MemberAddress[]): string {
  return members.map((member) => `${member.id}=${formatEndpoint(member)}`).join(',');
}

/** Returns null for invalid input. */
export function parseMembers(text: string): MemberAddress[] | null {
  if (text === '') return [];
  const members: MemberAddress[] = [];
  for (const part of text.split(',')) {
    const match = MEMBER_PATTERN.exec(part);
    if (match === null || Number(match[4]) > 65_535) return null;
    members.push({ id: match[1]!, host: match[2] ?? match[3]!, port: Number(match[4]) });
  }
  return members;
}

export function formatRoster(roster: Roster): string {
  return JSON.stringify(roster);
}

/** Parses formatRoster()'s output or the address list of 0.1.0. Otherwise returns NO_ROSTER. */
export function parseRoster(text: string | null): Roster {
  const members = parseMembers(text ?? '');
  if (members !== null) {
    return initialRoster(
      members.map((member) => ({ id: member.id, address: formatEndpoint(member) })),
    );
  }
  return rosterFrom(parseJson(text ?? '')) ?? NO_ROSTER;
}

/** Skips members without a known address. */
export function addressesOf({ members }: Roster): MemberAddress[] {
  return members.flatMap(({ id, address }) => parseAddress(id, address) ?? []);
}

/** Returns null for invalid input. */
export function parseAddress(id: string, text: string): MemberAddress | null {
  const [member] = (text === '' ? null : parseMembers(`${id}=${text}`)) ?? [];
  return member ?? null;
}
