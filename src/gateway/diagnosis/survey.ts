// Collects the input of doctor's checks from all shards.

import { reasonOf } from '../../base/errors.js';
import { parseSlots, SLOTS } from '../../base/protocol/key-slot.js';
import { formatEndpoint } from '../../config/endpoint.js';
import {
  infoOf,
  type MemberView,
  numberIn,
  peerFields,
  type StoreView,
} from '../../diagnostics/cluster-view.js';
import type { Finding } from '../../diagnostics/findings.js';
import { listedMember, storeViewOf, withInfo } from '../../diagnostics/member-views.js';
import { shardStatusFindings } from '../../diagnostics/shard-findings.js';
import { type ShardReport, slotFindings } from '../../diagnostics/slot-findings.js';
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
  const own = shards.place;
  const all = [own, ...map.shards.values()];
  const pollShard = async (shard: ShardLocation): Promise<PolledShard> => {
    const members = await (shard === own ? pollOwn() : pollOtherMembers(shards, shard));
    const view = storeViewOf(members, clock.now());
    const leader = shard.members.find(({ id }) => id === view.leader);
    const status =
      leader &&
      withMember(shards, shard.id, leader, checkStatus)
        // Without the shard secret no link opens, and this node reports that itself.
        .catch(() => (shard === own ? checkStatus(askSelf) : []));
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
  const survey = () => Promise.all(all.map((shard) => pollSlots(shards, shard)));
  return slotFindings(survey, server.clock);
}

async function checkStatus(ask: AskMember): Promise<Finding[]> {
  const [text = ''] = await ask('GROUPS', 'STATUS').catch(() => []);
  return shardStatusFindings(text.split('\n').map(peerFields));
}

async function pollOtherMembers(shards: Shards, shard: ShardLocation): Promise<MemberView[]> {
  const { clock } = shards.server;
  const problems = new Map<string, string>();
  const polls = shard.members.map((member) =>
    withMember(shards, shard.id, member, async (ask) => {
      const sentAt = clock.now();
      const info = infoOf(await ask('INFO'));
      const receivedAt = clock.now();
      const peers = (await ask('RAFT.LISTPEERS')).map(peerFields);
      return [{ id: member.id, info, sentAt, receivedAt, peers }];
    }).catch((error: unknown) => {
      problems.set(member.id, reasonOf(error));
      return [];
    }),
  );
  const replies = (await Promise.all(polls)).flat();
  replies.sort((a, b) => numberIn(b.info, 'raft_term') - numberIn(a.info, 'raft_term'));
  const best = replies.find(({ info }) => info.get('raft_state') === 'Leader') ?? replies[0];
  const peers = best?.peers ?? shard.members.map(({ id }) => ({ id, role: 'voter', match: '0' }));
  return peers.map(listedMember).map((member) => {
    const reply = replies.find(({ id }) => id === member.id);
    if (reply !== undefined) return withInfo(member, reply.info, reply.sentAt, reply.receivedAt);
    return { ...member, problem: problems.get(member.id) ?? 'its client address is unknown' };
  });
}

/** Asks the first member that answers. The leader is listed first. */
async function pollSlots(shards: Shards, { id, members }: ShardLocation): Promise<ShardReport> {
  const [address = ''] = members.map(formatEndpoint);
  for (const member of members) {
    const report = await withMember(shards, id, member, async (ask) => {
      const [own] = (await ask('GROUPS', 'LIST')).map(peerFields);
      const moves = (await ask('GROUPS', 'MOVES')).map(peerFields);
      return { id, address, answers: true, slots: new Set(parseSlots(own?.slots ?? '')), moves };
    }).catch(() => null);
    if (report !== null) return report;
  }
  return { id, address, answers: false, slots: new Set(shards.slots.map?.slotsOf(id)), moves: [] };
}
