// Authenticates a node's sending profile with `lists.secret`. Any store user can write
// a heartbeat, and the DNS check must not tell the operator to publish a foreign key or address.

import type { ListFacts } from '../list-types.js';
import type { Sealer } from './sealing.js';
import { PROFILE_TTL_MS } from './sending-profile.js';

type ProfileClaim = readonly [namespace: string, nodeId: string, digest: string];

export function proveProfile(
  sealer: Sealer,
  claim: ProfileClaim,
  at: number,
): NonNullable<ListFacts['proof']> {
  return { at, macs: sealer.macs(JSON.stringify([...claim, at])) };
}

/** A proof expires, because the address of a retired node may get another owner. */
export function isProven(
  sealer: Sealer,
  claim: ProfileClaim,
  proof: ListFacts['proof'],
  now: number,
): boolean {
  if (typeof proof?.at !== 'number' || !Array.isArray(proof.macs)) return false;
  const { macs } = proveProfile(sealer, claim, proof.at);
  return now - proof.at < PROFILE_TTL_MS && macs.some((mac) => proof.macs.includes(mac));
}
