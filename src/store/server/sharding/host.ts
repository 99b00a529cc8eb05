// What the parts of this folder ask of shards.ts.

import type { Endpoint } from '../../../config/endpoint.js';
import type { Logger } from '../../../observe/logger.js';
import type { SectionVersions } from '../../machine/sharding/common-state.js';
import type { Owned, ShardLocation } from '../../machine/sharding/slot-map.js';
import type { Slots } from '../../machine/sharding/slots.js';
import type { Reply } from '../../resp/reply.js';
import type { Server } from '../server.js';

/** What a group tells another one, and is told by it. */
export interface Gossip {
  readonly place: ShardLocation;
  /** The leader says it, who knows all members. */
  readonly isSure: boolean;
  /** The shard from whose backup it was restored; empty if none. 0.3.0 does not send this. */
  readonly former?: string;
  /** Bytes that a migration may add to it. 0.3.0 does not send this. */
  readonly room?: number;
  /** Who owns the slots, as far as it knows. Only of its own it is sure. */
  readonly map: readonly Owned[];
  /** The other groups that it knows. */
  readonly others: readonly ShardLocation[];
  /** The version of users, functions and settings, and these if the other group lacks them. */
  readonly common: readonly [version: number, dump?: string];
  /** Missing below feature level 4. Shards that both send it exchange no dump in `common`. */
  readonly sections?: { readonly versions: SectionVersions; readonly functionsDigest: string };
  /** The generation of its newest shard secret. */
  readonly secretGeneration?: number;
  /** Ms since 1970, by which its keys expire. */
  readonly now: number;
}

export interface ShardsHost {
  readonly server: Server;
  readonly slots: Slots;
  readonly logger: Logger;
  /** Where this group is, as its log has to say it. */
  readonly place: ShardLocation;
  /** Why the move from here does not go on at present; empty if it does. */
  problem: string;
  /** The last migration that this node cancelled by itself. */
  cancelled: { readonly number: number; readonly reason: string } | null;
  /** This node still does what the leader does. */
  readonly leads: boolean;
  /** Writes a change of the slots to the log. Rejects with Refused if it is refused there. */
  write(change: string, ...args: readonly string[]): Promise<Reply>;
  /** Asks any member of a group. */
  ask(group: string, ...words: readonly string[]): Promise<string>;
  /** Has a group write a change to its log. */
  tell(group: string, change: string, ...args: readonly string[]): Promise<string>;
  /** Sends users, functions and settings. */
  tellCommon(group: string): Promise<void>;
  exchangeNews(group: string): Promise<Gossip>;
  /** The same with the group of a node, which is known afterwards. */
  meet(at: Endpoint): Promise<void>;
  /** The others serve the slots that they were given from then on. */
  tellDecisions(): void;
}

/** The slots of the group that tells the news. */
export function ownedBy({ map, place }: Gossip): readonly Owned[] {
  return map.filter(([, , group]) => group === place.id);
}
