// Hands the shard secrets to a shard that is being added (GROUPS ADD, GROUPS JOIN).

import { sha256 } from '../../../platform/crypto/checksum.js';
import { isHex256 } from '../../machine/sharding/shard-secrets.js';
import { isShard } from '../../machine/sharding/slot-arguments.js';
import type { ShardLocation } from '../../machine/sharding/slot-map.js';
import { resolveLoopback } from './addresses.js';
import type { ShardSecret } from './keyring.js';
import { RefusedError } from './link.js';
import type { Shards } from './shards.js';

/** Sent along with GROUPS JOIN. It must never enter a log. */
export interface InvitationSecrets {
  readonly acceptsFounding: boolean;
  readonly valid: readonly ShardSecret[];
}

/** Undefined if the founding secret suffices. */
export async function secretsForInvitation(shards: Shards): Promise<InvitationSecrets | undefined> {
  const { keyring } = shards;
  const { secrets, map } = shards.slots;
  if (map!.shards.size === 0 && keyring.newest === null) {
    await shards.write('secret', 'retire-founding');
    await keyring.create();
  }
  if (secrets.acceptsFounding && secrets.valid.length === 0) return undefined;
  if (keyring.newest === null) {
    throw new RefusedError('ERR this node does not have the shard secret: see helios-cli doctor');
  }
  return { acceptsFounding: secrets.acceptsFounding, valid: keyring.held };
}

export function isShardSecret(value: unknown): value is ShardSecret {
  const { generation, text } = (value ?? {}) as Record<string, unknown>;
  const isCount = Number.isSafeInteger(generation) && Number(generation) > 0;
  return isCount && typeof text === 'string' && isHex256(text);
}

function isInvitationSecrets(value: unknown): value is InvitationSecrets {
  const { acceptsFounding, valid } = (value ?? {}) as Record<string, unknown>;
  return typeof acceptsFounding === 'boolean' && Array.isArray(valid) && valid.every(isShardSecret);
}

/** Joins this empty shard to the cluster whose node at `host` has sent the JSON `invitation`. */
export async function acceptInvitation(
  shards: Shards,
  invitation: string,
  host: string,
): Promise<void> {
  const { secrets, force, ...facts } = JSON.parse(invitation) as Record<string, unknown>;
  if (secrets !== undefined && !isInvitationSecrets(secrets)) {
    throw new RefusedError('ERR this shard cannot use the secrets of the invitation');
  }
  if (Array.isArray(facts.groups) && facts.groups.every(isShard)) {
    facts.groups = facts.groups.map((shard: ShardLocation) => resolveLoopback(shard, host));
  }
  const secretIds = secrets?.valid.map(({ text }) => sha256(text)) ?? [];
  const entry = JSON.stringify({
    ...facts,
    self: shards.place.id,
    joinId: shards.randomText().slice(0, 16),
  });
  const former = force === true ? formerIdAmong(shards, facts.groups) : undefined;
  if (former === undefined) await shards.write('join', entry, ...secretIds);
  else await shards.write('rejoin', entry, former);
  if (secrets === undefined) return;
  if (!secrets.acceptsFounding) await shards.write('secret', 'retire-founding');
  for (const secret of secrets.valid) {
    try {
      await shards.keyring.store(secret);
    } catch (error) {
      // GONE: the shard has joined before, and is further along in a rotation.
      if (!(error instanceof RefusedError && error.code === 'GONE')) throw error;
    }
  }
}

/** True for a recovered cluster without a shard id. It may have been a shard without knowing it. */
export function mayRejoin({ server: { group }, slots }: Shards): boolean {
  const isRecovered = Boolean(group.membership().timeline?.id);
  return isRecovered && slots.self === '' && !slots.isRemoved;
}

/** The id under which the inviting cluster knew this shard before its recovery. */
function formerIdAmong(shards: Shards, known: unknown): string | undefined {
  if (!mayRejoin(shards) || !Array.isArray(known) || !known.every(isShard)) return undefined;
  const { clusterId, timeline } = shards.server.group.membership();
  const earlierIds = [...(timeline?.ancestors ?? []), clusterId];
  return earlierIds.find((id) => known.some((shard: ShardLocation) => shard.id === id));
}
