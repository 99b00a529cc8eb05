// Collects the input of doctor's checks from all shards.

import { parseSlots, SLOTS } from '../../base/protocol/key-slot.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { type MemberView, peerFields, type StoreView } from '../../diagnostics/cluster-view.js';
import type { Finding } from '../../diagnostics/findings.js';
import { storeViewOf } from '../../diagnostics/member-views.js';
import { shardStatusFindings } from '../../diagnostics/shard-findings.js';
import { type ShardReport, slotFindings } from '../../diagnostics/slot-findings.js';
import { type MemberAccess, survey } from '../../diagnostics/survey.js';
import type { ShardLocation } from '../../store/machine/sharding/slot-map.js';
import type { Server } from '../../store/server/server.js';
import { Shards } from '../../store/server/sharding/shards.js';
import { type AskMember, withMember } from './member-link.js';
import { pollOwnMembers } from './own-shard.js';

export interface PolledShard {
  readonly id: string;
  readonly slots: number;
  readonly view: StoreView;
  readonly shardStatus: readonly Finding[];
}

export interface PolledCluster {
  /** This node's shard comes first. */
  readonly shards: readonly PolledShard[];
  /** When the poll began, in monotonic ms. */
  readonly askedAt: number;
}

/** `askSelf` runs a command on this node. */
export async function pollCluster(server: Server, askSelf: AskMember): Promise<PolledCluster> {
  const { clock, group } = server;
  const askedAt = clock.monotonic();
  const pollOwn = async () => pollOwnMembers(server, await askSelf('RAFT.LISTPEERS'));
  const shards = Shards.of(server);
  const { map, isRemoved } = group.machine.slots;
  if (shards === null || map === null || isRemoved) {
    const view = storeViewOf(await pollOwn(), clock.now());
    const shardStatus = isRemoved ? await checkStatus(askSelf) : [];
    return {
      shards: [{ id: '', slots: isRemoved ? 0 : SLOTS, view, shardStatus }],
      askedAt,
    };
  }
  const localShard = shards.place;
  const all = [localShard, ...map.shards.values()];
  const pollShard = async (shard: ShardLocation): Promise<PolledShard> => {
    const members = await (shard === localShard ? pollOwn() : pollOtherMembers(shards, shard));
    const view = storeViewOf(members, clock.now());
    const leader = shard.members.find(({ id }) => id === view.leader);
    const status =
      leader &&
      withMember(shards, shard.id, leader, checkStatus)
        // Without the shard secret no link opens, and this node reports that itself.
        .catch(() => (shard === localShard ? checkStatus(askSelf) : []));
    return {
      id: shard.id,
      slots: map.slotsOf(shard.id).length,
      view,
      shardStatus: (await status) ?? [],
    };
  };
  return { shards: await Promise.all(all.map(pollShard)), askedAt };
}

/** Takes several seconds while slots migrate. */
export async function checkSlots(server: Server): Promise<Finding[]> {
  const shards = Shards.of(server);
  const { map, isRemoved } = server.group.machine.slots;
  if (shards === null || map === null || isRemoved) return [];
  const all = [shards.place, ...map.shards.values()];
  const pollAll = () => Promise.all(all.map((shard) => pollSlots(shards, shard)));
  return slotFindings(pollAll, server.clock);
}

async function checkStatus(ask: AskMember): Promise<Finding[]> {
  const [text = ''] = await ask('GROUPS', 'STATUS').catch(() => []);
  return shardStatusFindings(text.split('\n').map(peerFields));
}

function pollOtherMembers(shards: Shards, { id, members }: ShardLocation): Promise<MemberView[]> {
  const visit: MemberAccess['visit'] = async (member, work) => {
    const location = members.find((each) => each.id === member.id);
    if (location === undefined) throw new Error('its client address is unknown');
    return withMember(shards, id, location, work);
  };
  return survey({ clock: shards.server.clock, visit }, { ids: members.map((each) => each.id) });
}

/** Asks the first member that answers. The leader is listed first. */
async function pollSlots(shards: Shards, { id, members }: ShardLocation): Promise<ShardReport> {
  const [address = ''] = members.map(formatEndpoint);
  for (const member of members) {
    const report = await withMember(shards, id, member, async (ask) => {
      const [listed] = (await ask('GROUPS', 'LIST')).map(peerFields);
      const moves = (await ask('GROUPS', 'MOVES')).map(peerFields);
      return { id, address, answers: true, slots: new Set(parseSlots(listed?.slots ?? '')), moves };
    }).catch(() => null);
    if (report !== null) return report;
  }
  return { id, address, answers: false, slots: new Set(shards.slots.map?.slotsOf(id)), moves: [] };
}
