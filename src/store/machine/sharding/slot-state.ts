// The replicated state of sharding, and its form in a snapshot. slots.ts applies changes to it.
//
// Snapshots store the field names of these interfaces, so `group` (shard) and `moves` (migrations)
// must keep their names.

import { SHARDING_LEVEL } from '../../../base/feature-levels.js';
import { formatSlots, keySlot, parseSlots } from '../../../base/protocol/key-slot.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { ErrorReply } from '../../resp/reply.js';
import { ArrivingValue } from '../../storage/rdb/migrated-value.js';
import type { StatePart } from '../parts.js';
import type { CommonProgress, CommonState } from './common-state.js';
import { RebalanceState } from './rebalance-state.js';
import type { ShardSecretsDump } from './shard-secrets.js';
import { ShardSecrets } from './shard-secrets.js';
import { type OwnedRange, type ShardLocation, SlotMap } from './slot-map.js';

/** The shard that owns this slot also owns the users, functions and cluster settings. */
export const COMMON_SLOT = 0;

export const GONE = new ErrorReply('GONE there is no such move: it has ended, or another began');

export const REMOVED = new ErrorReply('CLUSTERDOWN This shard was removed from its cluster');

/** The number of past decisions, and of removed shards, that a shard remembers. */
export const HISTORY_MAX = 100;

interface Migration {
  /** Identifies the attempt among those of its source. */
  readonly number: number;
  /** The id of the other shard. */
  readonly group: string;
  readonly slots: ReadonlySet<number>;
}

export interface OutgoingMigration extends Migration {
  readonly frozen: boolean;
  /** Set if the rebalancer started the migration. */
  readonly planned?: true;
}

export interface IncomingMigration extends Migration {
  /** Number of the next piece. */
  readonly next: number;
  /** A partly received value that spans several pieces. */
  readonly begun: ArrivingValue | null;
  /** The target has every key and awaits the source's decision. */
  readonly complete: boolean;
  /** Set if the keys were sent to this shard's former id, before a recovery or a restore. */
  readonly inherited?: true;
}

/** A decision that the target may not know yet. */
export interface Handover extends Migration {
  readonly epoch: number;
}

/** A migration that its source has committed. */
export type PastDecision = readonly [source: string, migration: number, epoch: number];

type Tombstone = readonly [shard: string, joinId: string];

/** What only the leader can observe. It goes through the log, so that any member can report it. */
export interface ShardCondition {
  /** Why an outgoing migration makes no progress; empty if it does. */
  readonly stall: string;
  /** The read replicas that are unreachable or far behind. */
  readonly laggingReplicas: readonly string[];
}

export interface SlotsDump {
  readonly self: string;
  readonly former?: string;
  readonly secret: string;
  readonly groups: readonly ShardLocation[];
  readonly owned: readonly OwnedRange[];
  readonly moves: number;
  readonly leaving: Stored<OutgoingMigration> | null;
  readonly arriving: (Omit<Stored<IncomingMigration>, 'begun'> & { readonly begun: string }) | null;
  readonly given: readonly Stored<Handover>[];
  readonly seen: readonly (readonly [shard: string, migration: number])[];
  readonly old: string;
  readonly common: number;
  readonly commonProgress?: CommonProgress;
  readonly secrets?: ShardSecretsDump;
  // Since feature level 5. Default values are left out, so that digests match those of 0.4.0.
  readonly joinId?: string;
  readonly isRemoved?: boolean;
  readonly tombstones?: readonly Tombstone[];
  readonly decisions?: readonly PastDecision[];
  readonly lost?: string;
  readonly stall?: string;
  readonly laggingReplicas?: readonly string[];
}

/** The form in a snapshot, with the slots as text. */
type Stored<T extends Migration> = Omit<T, 'slots'> & { readonly slots: string };

function toStored<T extends Migration>(migration: T): Stored<T> {
  return { ...migration, slots: formatSlots(migration.slots) };
}

function fromStored<T extends Migration>(migration: Stored<T>): T {
  return { ...migration, slots: new Set(parseSlots(migration.slots)) } as unknown as T;
}

export class SlotState implements StatePart {
  readonly name = 'slots';
  readonly since = SHARDING_LEVEL;
  /** Null while the cluster is unsharded. */
  map: SlotMap | null = null;
  /** The id of this shard; empty after a restore, until the shard claims slots. */
  self = '';
  /** The id that this shard had before a recovery or a restore. */
  former = '';
  /** Changes each time this shard is added to a cluster. */
  joinId = '';
  /** A removed shard keeps its last slot map, only to redirect clients. */
  isRemoved = false;
  /** Recently removed shards, whose gossip must not add them again. */
  tombstones: readonly Tombstone[] = [];
  /** Recent handovers from this shard, for a target that is recovered from an older log. */
  decisions: readonly PastDecision[] = [];
  /** Unserved slots of the former id, whose current keys are missing here. */
  lost: ReadonlySet<number> = new Set();
  condition: ShardCondition = { stall: '', laggingReplicas: [] };
  /** The founding secret: see shard-secrets.ts. */
  secret = '';
  readonly secrets = new ShardSecrets();
  /** A separate part of the snapshot, because it also exists in an unsharded cluster. */
  readonly rebalance = new RebalanceState();
  leaving: OutgoingMigration | null = null;
  arriving: IncomingMigration | null = null;
  given: readonly Handover[] = [];
  /** Slots of other shards whose leftover keys still have to be deleted here. */
  old: ReadonlySet<number> = new Set();
  /** The number of the last migration attempt from this shard. */
  lastAttempt = 0;
  /** By source shard: the number of the last migration attempt accepted from it. */
  seen = new Map<string, number>();
  readonly common: CommonState;
  readonly keyspace: Keyspace;
  readonly #listeners: (() => void)[] = [];

  constructor(keyspace: Keyspace, common: CommonState) {
    this.keyspace = keyspace;
    this.common = common;
  }

  /** Calls `run` after each change or snapshot load. It must not change the state. */
  onChange(run: () => void): void {
    this.#listeners.push(run);
  }

  owns(slot: number): boolean {
    return this.self !== '' && this.map?.ownerOf(slot) === this.self;
  }

  /** Unlike Keyspace.isElsewhere, this also works between migrations. */
  readonly isOnOtherShard = (key: string): boolean => this.map !== null && !this.owns(keySlot(key));

  /** True if this shard is part of a sharded cluster. */
  get isJoined(): boolean {
    return this.map !== null && !this.isRemoved;
  }

  hasTombstone({ id, joinId = '' }: ShardLocation): boolean {
    return this.tombstones.some((each) => each[0] === id && each[1] === joinId);
  }

  /** All shards including this one, sorted. Empty if the cluster is unsharded. */
  get shardIds(): readonly string[] {
    return this.map === null ? [] : [this.self, ...this.map.shards.keys()].sort();
  }

  /** The other shard that owns users, functions and settings; empty if this shard does. */
  get commonElsewhere(): string {
    return this.map === null || this.owns(COMMON_SLOT) ? '' : this.map.ownerOf(COMMON_SLOT);
  }

  /** True if writes to the slot are blocked until its migration is decided. */
  isFrozen(slot: number): boolean {
    return this.leaving?.frozen === true && this.leaving.slots.has(slot);
  }

  /** True while a migration awaits its decision. Commands such as FLUSHALL must wait. */
  get isUndecided(): boolean {
    return this.leaving?.frozen === true || this.arriving?.complete === true;
  }

  /** True if all keys of the slot have arrived and only the source's decision is missing. */
  isArriving(slot: number): boolean {
    return this.arriving?.complete === true && this.arriving.slots.has(slot);
  }

  get isMigrating(): boolean {
    const { leaving, arriving, given } = this;
    return leaving !== null || arriving !== null || given.length > 0;
  }

  /** The outcome of an outgoing migration, for a target that missed the decision. */
  fateOf(number: number): string {
    const given = this.given.find((each) => each.number === number);
    if (given !== undefined) return `given ${given.epoch}`;
    return this.leaving?.number === number ? 'open' : 'void';
  }

  /** True if shard `by` has already added this shard, and may be retrying after a lost reply. */
  canJoinAgain(by: string): boolean {
    return this.map?.shards.has(by) === true && this.map.slotsOf(this.self).length === 0;
  }

  /** Changes whenever keys of these slots may have returned, by a migration or a claim. */
  arrivalStamp(slots: ReadonlySet<number>): string {
    const epochs = [...slots].reduce((sum, slot) => sum + this.map!.epochOf(slot), 0);
    return [epochs, ...this.seen.values()].join();
  }

  dump(): SlotsDump | null {
    const { map, self, secret, leaving, arriving, given, old } = this;
    if (map === null) return null;
    const { stall, laggingReplicas } = this.condition;
    return {
      self,
      former: this.former,
      secret,
      groups: [...map.shards.values()],
      owned: map.dump(),
      moves: this.lastAttempt,
      seen: [...this.seen],
      old: formatSlots(old),
      common: this.common.version,
      leaving: leaving && toStored(leaving),
      arriving: arriving && { ...toStored(arriving), begun: arriving.begun?.text ?? '' },
      given: given.map(toStored),
      ...this.common.dumpProgress(),
      ...this.secrets.dump(),
      ...(this.joinId !== '' && { joinId: this.joinId }),
      ...(this.isRemoved && { isRemoved: true }),
      ...(this.tombstones.length > 0 && { tombstones: this.tombstones }),
      ...(this.decisions.length > 0 && { decisions: this.decisions }),
      ...(this.lost.size > 0 && { lost: formatSlots(this.lost) }),
      ...(stall !== '' && { stall }),
      ...(laggingReplicas.length > 0 && { laggingReplicas }),
    };
  }

  load(dump: SlotsDump | null | undefined): void {
    this.map = dump ? new SlotMap(dump.owned, dump.groups) : null;
    this.self = dump?.self ?? '';
    this.former = dump?.former ?? '';
    this.secret = dump?.secret ?? '';
    this.leaving = dump?.leaving ? fromStored(dump.leaving) : null;
    const arriving = dump?.arriving ?? null;
    const begun = arriving?.begun ? new ArrivingValue(this.keyspace.limits, arriving.begun) : null;
    this.arriving = arriving && fromStored({ ...arriving, begun });
    this.given = dump?.given.map(fromStored) ?? [];
    this.old = new Set(dump?.old ? parseSlots(dump.old) : []);
    this.lastAttempt = dump?.moves ?? 0;
    this.common.loadProgress(dump?.common ?? 1, dump?.commonProgress);
    this.secrets.load(dump?.secrets);
    this.seen = new Map(dump?.seen);
    this.joinId = dump?.joinId ?? '';
    this.isRemoved = dump?.isRemoved ?? false;
    this.tombstones = dump?.tombstones ?? [];
    this.decisions = dump?.decisions ?? [];
    this.lost = new Set(dump?.lost ? parseSlots(dump.lost) : []);
    this.condition = { stall: dump?.stall ?? '', laggingReplicas: dump?.laggingReplicas ?? [] };
    this.changed();
  }

  protected changed(): void {
    this.keyspace.isShared = this.map !== null;
    const hides = this.map !== null && (this.old.size > 0 || this.arriving !== null);
    this.keyspace.isElsewhere = hides ? (key) => !this.owns(keySlot(key)) : null;
    for (const listener of this.#listeners) listener();
  }
}

export function refusal(text: string): ErrorReply {
  return new ErrorReply(`ERR ${text}`);
}
