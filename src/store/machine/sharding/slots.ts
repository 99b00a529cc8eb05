// Applies the internal SLOTS command to the sharding state (slot-state.ts). The steps are in
// shard-membership.ts, migration-source.ts and migration-target.ts.
//
// Only log entries decide. Each migration attempt has a number that its source never reuses:
// 1. `begin`, `piece`: the target stores the numbered pieces in order. No command sees these keys.
// 2. `freeze`: when little is left to copy, the source stops writes to the slots.
// 3. `complete`: the target records that it has every key. It must keep them until it knows the
//    source's decision.
// 4. `give`: the source decides. Until this entry, it can cancel on its own.
// 5. `take`: the target records the decision and serves the slots.

import {
  FEEDS_LEVEL,
  MARKER_SCRIPTS_LEVEL,
  SHARD_CONDITION_LEVEL,
  SHARD_HEALTH_LEVEL,
  SHARD_RECOVERY_LEVEL,
  STEP_GUARDS_LEVEL,
} from '../../../base/feature-levels.js';
import { keySlot, parseSlots } from '../../../base/protocol/key-slot.js';
import type { FeedDefinition } from '../../commands/feeds/definition.js';
import type { Command, CommandContext } from '../../commands/spec.js';
import { type ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { Feeds } from '../feeds/feeds.js';
import {
  cancelMigration,
  forgetDecision,
  freezeSlots,
  giveSlots,
  restartMigration,
  startMigration,
} from './migration-source.js';
import {
  AWAITS_DECISION,
  abandonArrival,
  awaitsDecision,
  beginArrival,
  completeArrival,
  dropArrival,
  storePiece,
  takeSlots,
  UNCLAIMED,
} from './migration-target.js';
import { changeRebalance } from './rebalance-changes.js';
import {
  createShardedCluster,
  forgetShard,
  joinCluster,
  learnOwners,
  leaveCluster,
  recordClaim,
  recordLostSlots,
  recordShard,
  rejoinCluster,
} from './shard-membership.js';
import { isWellFormed, type SlotChange } from './slot-arguments.js';
import { changesAll, SlotGuard } from './slot-guard.js';
import type { OwnedRange, ShardLocation } from './slot-map.js';
import { COMMON_SLOT, GONE, REMOVED, refusal, SlotState, type SlotsDump } from './slot-state.js';

/** An internal command, absent from the command table: only nodes write it to the log. */
export const SLOTS_COMMAND = 'SLOTS';

const MALFORMED = refusal('malformed message between shards');
const NOT_SHARDED = refusal('there is only one group');

/** Changes that do not affect slot ownership, so listeners are not notified. */
const SILENT_CHANGES: ReadonlySet<string> = new Set([
  'piece',
  'marker',
  'delete',
  'adopt',
  'common',
  'publish',
  'condition',
]);

const UNSHARDED_CHANGES: ReadonlySet<string> = new Set(['found', 'join', 'rejoin', 'rebalance']);

const MIN_LEVELS: Readonly<Partial<Record<SlotChange, number>>> = {
  lost: SHARD_RECOVERY_LEVEL,
  rejoin: SHARD_RECOVERY_LEVEL,
  condition: SHARD_CONDITION_LEVEL,
  feeds: FEEDS_LEVEL,
  marker: MARKER_SCRIPTS_LEVEL,
};

type ChangeHandler = (args: readonly string[], context: CommandContext) => Reply;

export class Slots extends SlotState {
  readonly guard = new SlotGuard(this);
  /** A separate part of the snapshot, because feeds also exist in an unsharded cluster. */
  readonly feeds = new Feeds(this);
  /** True while a message from another shard is being published. */
  relays = false;
  /** Counts the commands that may have had an effect, those in scripts included. Not replicated. */
  writes = 0;
  readonly #handlers: Readonly<Record<SlotChange, ChangeHandler>> = {
    found: ([self, secret]) =>
      this.feeds.shardingRefusal ?? createShardedCluster(this, self!, secret!),
    join: ([invitation, ...secretIds], { level }) =>
      joinCluster(this, JSON.parse(invitation!) as SlotsDump, secretIds, level),
    rejoin: ([invitation, former]) =>
      this.feeds.shardingRefusal ??
      rejoinCluster(this, JSON.parse(invitation!) as SlotsDump, former!),
    leave: ([joinId], { level }) => leaveCluster(this, joinId, level),
    group: ([location, option], { level }) =>
      recordShard(this, JSON.parse(location!) as ShardLocation, level, option === 'revive'),
    reachable: ([shard, answer], { level }) => this.#setReachable(shard!, answer === 'yes', level),
    forget: ([shard], { level }) => forgetShard(this, shard!, level),
    claim: ([self, epoch, slots], { level }) =>
      recordClaim(this, self!, Number(epoch), slots!, level),
    lost: ([self, slots]) => recordLostSlots(this, self!, slots!),
    condition: ([stall = '', ...laggingReplicas]) => {
      this.condition = { stall, laggingReplicas };
      return OK;
    },
    learn: ([owned]) => learnOwners(this, JSON.parse(owned!) as readonly OwnedRange[]),
    move: ([shard, slots]) => startMigration(this, shard!, slots!),
    renew: ([number]) => restartMigration(this, Number(number)),
    freeze: ([number]) => freezeSlots(this, Number(number)),
    give: ([number], { level }) => giveSlots(this, Number(number), level),
    cancel: ([number]) => cancelMigration(this, Number(number)),
    told: ([number]) => forgetDecision(this, Number(number)),
    begin: ([number, shard, slots], { level }) => {
      return beginArrival(this, Number(number), shard!, slots!, level);
    },
    feeds: ([number, shard, definitions]) =>
      this.feeds.receive(Number(number), shard!, JSON.parse(definitions!) as FeedDefinition[]),
    // A marker has no effect on a shard that does not own its key, so a late one is harmless.
    marker: ([, , body], { scripting }) => {
      scripting?.cache.use(scripting.prepare(body!));
      return OK;
    },
    piece: ([number, shard, next, ...keys], { level }) => {
      return storePiece(this, Number(number), shard!, Number(next), keys, level);
    },
    complete: ([number, shard, next]) =>
      completeArrival(this, Number(number), shard!, Number(next)),
    take: ([number, shard, epoch, slots], { level }) => {
      return takeSlots(this, Number(number), shard!, Number(epoch), slots!, level);
    },
    drop: ([number, shard]) => dropArrival(this, Number(number), shard!),
    abandon: ([number, shard]) => abandonArrival(this, Number(number), shard!),
    delete: (keys) => this.#deleteOldKeys(keys),
    deleted: ([slots, stamp], { level }) => this.#finishCleanup(slots!, stamp, level),
    adopt: ([version, dump]) => this.#adoptSharedState(Number(version), dump!),
    common: (args, { level }) => this.common.change(args, level, this.owns(COMMON_SLOT)),
    secret: (args, { level }) => this.secrets.change(args, level),
    rebalance: (args, { level }) => changeRebalance(this, args, level),
    publish: ([channel, message], context) => this.#publish(channel!, message!, context),
  };

  /** Call before each write. A command such as FLUSHALL aborts an incoming migration. */
  beforeWrite(command: Command): void {
    if (!command.flags.includes('readonly')) this.writes += 1;
    if (command.changesCommon) this.common.version += 1;
    if (this.arriving === null || !changesAll(command)) return;
    dropArrival(this, this.arriving.number, this.arriving.group);
    this.feeds.followSlots();
    this.changed();
  }

  // Changes.

  /** Validates a change before it is proposed, because 0.3.0 members would apply it unchecked. */
  refusalToPropose(name: string, args: readonly string[]): ErrorReply | null {
    if (!isWellFormed(name, args)) return MALFORMED;
    if (name === 'begin' && this.isJoined && this.self === '') return UNCLAIMED;
    const isEarly = name === 'begin' && awaitsDecision(this, parseSlots(args[2]!)!);
    return isEarly ? AWAITS_DECISION : null;
  }

  /** Applies a SLOTS command from the log. */
  change(args: readonly string[], context: CommandContext): Reply {
    const [, name = '', ...rest] = args;
    if (!isWellFormed(name, rest) || context.level < (MIN_LEVELS[name] ?? 0)) return MALFORMED;
    if (this.isRemoved && name !== 'join') return name === 'leave' ? OK : REMOVED;
    if (this.map === null && !UNSHARDED_CHANGES.has(name)) return NOT_SHARDED;
    const reply = this.#handlers[name](rest, context);
    if (SILENT_CHANGES.has(name)) return reply;
    this.feeds.followSlots();
    this.changed();
    return reply;
  }

  #setReachable(shard: string, isReachable: boolean, level: number): Reply {
    if (level < SHARD_HEALTH_LEVEL) return MALFORMED;
    const known = this.map!.shards.get(shard);
    return known === undefined
      ? OK
      : recordShard(this, { ...known, isUnreachable: !isReachable }, level);
  }

  // Cleanup of keys left behind by a migration.

  #deleteOldKeys([db, ...keys]: readonly string[]): Reply {
    const database = this.keyspace.database(Number(db));
    for (const key of keys) if (this.old.has(keySlot(key))) database.delete(key, 'left');
    return OK;
  }

  /** A leader found no key of these slots. `stamp` is the `arrivalStamp` from before its scan. */
  #finishCleanup(text: string, stamp: string | undefined, level: number): Reply {
    const slots = new Set(parseSlots(text));
    if (level >= STEP_GUARDS_LEVEL && stamp !== this.arrivalStamp(slots)) return GONE;
    this.old = new Set([...this.old].filter((slot) => !slots.has(slot)));
    return OK;
  }

  // State and messages that all shards share.

  #adoptSharedState(version: number, dump: string): Reply {
    if (this.owns(COMMON_SLOT)) return GONE;
    return this.common.adopt(version, dump);
  }

  #publish(channel: string, message: string, context: CommandContext): Reply {
    this.relays = true;
    const receivers = context.publish(channel, message, false);
    this.relays = false;
    return receivers;
  }

  // Restores.

  /** Gives up all slots after a restore, because the original shard may still own them. */
  disown(): void {
    const { map, self } = this;
    if (map === null) return;
    for (const slot of map.slotsOf(self)) map.set(slot, '', map.epochOf(slot));
    const { arriving } = this;
    // If the source has committed the migration, this is the only copy of its keys.
    if (arriving?.complete && this.guard.level >= SHARD_RECOVERY_LEVEL) {
      this.arriving = { ...arriving, inherited: true };
    } else if (arriving !== null) {
      dropArrival(this, arriving.number, arriving.group);
    }
    Object.assign(this, { self: '', former: self || this.former, leaving: null, given: [] });
    this.feeds.followSlots();
  }

  /** The entries that a disaster recovery has lost may have migrated slots. */
  disownAfterRecovery(): void {
    if (this.map === null) return;
    this.disown();
    this.keyspace.ownersChanged();
    this.changed();
  }

  /** Turns a restored shard into an unsharded cluster with the keys that the shard served. */
  standAlone(): void {
    if (this.arriving !== null) dropArrival(this, this.arriving.number, this.arriving.group);
    this.disown();
    for (const database of this.old.size === 0 ? [] : this.keyspace.databases) {
      const keys = [...database.table.slots()].map((at) => database.table.keyAt(at)!);
      for (const key of keys) if (this.old.has(keySlot(key))) database.delete(key, 'left');
    }
    this.rebalance.keepOnlyAuto();
    this.load(null);
  }
}
