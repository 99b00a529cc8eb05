// The replicated state of sharding: which slots this shard owns, and which are migrating to or
// from it.
//
// Only log entries decide. Each migration attempt has a number that its source never reuses:
// 1. `begin`, `piece`: the target stores the numbered pieces in order. No command sees these keys.
// 2. `freeze`: when little is left to copy, the source stops writes to the slots.
// 3. `complete`: the target records that it has every key. It must keep them until it knows the
//    source's decision.
// 4. `give`: the source decides. Until this entry, it can cancel on its own.
// 5. `take`: the target records the decision and serves the slots.

import { SHARDING_LEVEL, STEP_GUARDS_LEVEL } from '../../../base/feature-levels.js';
import { formatSlots, KeySpan, keySlot, parseSlots, SLOTS } from '../../../base/key-slot.js';
import { arityMatches } from '../../commands/catalogue.js';
import { keyPositions } from '../../commands/key-specifications.js';
import type { Command, CommandContext } from '../../commands/spec.js';
import type { Keyspace } from '../../keyspace/keyspace.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { ArrivingValue } from '../../storage/rdb/migrated-value.js';
import type { Part } from '../parts.js';
import type { CommonState } from './common-state.js';
import {
  type Arriving,
  type Handover,
  type Leaving,
  loaded,
  type SlotsDump,
  stored,
} from './migration-state.js';
import { ShardSecrets } from './shard-secrets.js';
import { isWellFormed, MORE, type SlotChange } from './slot-arguments.js';
import { type Owned, type ShardLocation, SlotMap } from './slot-map.js';

/** The command that changes this part. It has no row: only nodes write it to the log. */
export const SLOTS_COMMAND = 'SLOTS';

/** Its group has what is common to all. */
export const COMMON_SLOT = 0;

const UNKNOWN_FATE =
  'only the other group knows whether the slots belong here by now: start it, or claim them if ' +
  'it has ended for good (GROUPS CLAIM)';
export const JOINED = 'it is one of several groups already, which can remove it (GROUPS REMOVE)';

const NOT_EXECUTED = 'TRYAGAIN The slot was about to move. The command was not executed';

/** The answer to a write whose slot may be about to move: it was not executed. */
export class Undecided extends ErrorReply {
  /** -1 for a command on all keys. */
  readonly slot: number;

  constructor(slot: number) {
    super(NOT_EXECUTED);
    this.slot = slot;
  }
}

const NO_OWNER = new ErrorReply('CLUSTERDOWN Hash slot not served');
const NOT_LOCAL = new ErrorReply(
  'ERR Script attempted to access a non local key in a cluster node',
);
const GONE = new ErrorReply('GONE there is no such move: it has ended, or another began');
const AWAITS_DECISION = new ErrorReply('BUSY the previous migration still awaits its decision');
const MALFORMED = refusal('malformed message between shards');
const ALONE = refusal('there is only one group');

/** Changes that say nothing about slots. */
const QUIET: ReadonlySet<string> = new Set(['piece', 'delete', 'adopt', 'common', 'publish']);

type Change = (args: readonly string[], context: CommandContext) => Reply;

export class Slots implements Part {
  readonly name = 'slots';
  readonly since = SHARDING_LEVEL;
  /** Null while there is one group, which owns all slots. */
  map: SlotMap | null = null;
  /** The id of this group; empty after its data was restored from a backup. */
  self = '';
  /** The id of the group that made that backup. */
  former = '';
  /** The founding secret: see shard-secrets.ts. */
  secret = '';
  readonly secrets = new ShardSecrets();
  leaving: Leaving | null = null;
  arriving: Arriving | null = null;
  given: readonly Handover[] = [];
  /** Slots of others of which keys are still here. */
  old: ReadonlySet<number> = new Set();
  /** Moves that this group has begun. */
  #moves = 0;
  /** By source: the last move of which this group knows. */
  #seen = new Map<string, number>();
  readonly common: CommonState;
  /** A message of another group is being published. */
  relays = false;
  /** Counts the commands that may have had an effect, those in scripts included. Not replicated. */
  writes = 0;
  /** Keys of the last command, if they could be written. In a script that stays true. */
  readonly #writable = new KeySpan();
  readonly #keyspace: Keyspace;
  readonly #listeners: (() => void)[] = [];
  readonly #changes: Readonly<Record<SlotChange, Change>> = {
    found: ([self, secret]) => this.#found(self!, secret!),
    join: ([facts]) => this.#join(JSON.parse(facts!) as SlotsDump),
    leave: () => this.#leaveAll(),
    group: ([place]) => this.#place(JSON.parse(place!) as ShardLocation),
    forget: ([group], { level }) => this.#forget(group!, level),
    claim: ([self, epoch, slots]) => this.#claim(self!, Number(epoch), slots!),
    learn: ([owned]) => this.#learn(JSON.parse(owned!) as readonly Owned[]),
    move: ([group, slots]) => this.#move(group!, slots!),
    renew: ([number]) => this.#renew(Number(number)),
    freeze: ([number]) => this.#freeze(Number(number)),
    give: ([number]) => this.#give(Number(number)),
    cancel: ([number]) => this.#cancel(Number(number)),
    told: ([number]) => this.#told(Number(number)),
    begin: ([number, group, slots], { level }) => {
      return this.#begin(Number(number), group!, slots!, level);
    },
    piece: ([number, group, next, ...keys]) => {
      return this.#piece(Number(number), group!, Number(next), keys);
    },
    complete: ([number, group, next]) => this.#complete(Number(number), group!, Number(next)),
    take: ([number, group, epoch, slots]) => {
      return this.#take(Number(number), group!, Number(epoch), slots!);
    },
    drop: ([number, group]) => this.#drop(Number(number), group!),
    abandon: ([number, group]) => this.#abandon(Number(number), group!),
    delete: (keys) => this.#delete(keys),
    deleted: ([slots, stamp], { level }) => this.#deleted(slots!, stamp, level),
    adopt: ([version, dump]) => this.#adopt(Number(version), dump!),
    common: (args, { level }) => this.common.change(args, level, this.owns(COMMON_SLOT)),
    secret: (args, { level }) => this.secrets.change(args, level),
    publish: ([channel, message], context) => this.#publish(channel!, message!, context),
  };

  constructor(keyspace: Keyspace, common: CommonState) {
    this.#keyspace = keyspace;
    this.common = common;
  }

  /** `run` is called after each change, also by a snapshot. It must not change the state. */
  onChange(run: () => void): void {
    this.#listeners.push(run);
  }

  // Commands of clients.

  /** What keeps a command from running here, as the data is now; null if nothing does. */
  refusal(command: Command, args: readonly string[], writes: boolean): ErrorReply | null {
    // With a wrong number of arguments, keys may be missing. The command then fails by itself.
    if (this.map === null || !arityMatches(command, args.length)) return null;
    const positions = keyPositions(command.keys, args);
    const slot = positions.length > 1 ? this.#writable.setTo(args, positions) : -1;
    if (slot >= 0 && this.owns(slot) && !this.isFrozen(slot)) return null;
    this.#writable.clear();
    return this.#refusalOfEach(command, args, positions, writes);
  }

  /** For a command of the script that `refusal` has just admitted. */
  refusalInScript(command: Command, args: readonly string[], writes: boolean): ErrorReply | null {
    const refused = this.#refusalOfEach(command, args, keyPositions(command.keys, args), writes);
    return refused === null || refused instanceof Undecided ? refused : NOT_LOCAL;
  }

  /** A quick look at the same: most commands of a script use one key that is like its own. */
  isLikeScript({ onlyKeyAt }: Command, args: readonly string[]): boolean {
    return onlyKeyAt > 0 && this.#writable.has(args[onlyKeyAt]!);
  }

  #refusalOfEach(
    command: Command,
    args: readonly string[],
    positions: readonly number[],
    writes: boolean,
  ): ErrorReply | null {
    for (const at of positions) {
      const key = args[at]!;
      const refused = this.#writable.has(key) ? null : this.refusalOf(keySlot(key), writes);
      if (refused !== null) return refused;
    }
    if (!writes) return null;
    if (command.changesCommon) return this.refusalOf(COMMON_SLOT, true);
    return changesAll(command) && this.isUndecided ? new Undecided(-1) : null;
  }

  refusalOf(slot: number, writes: boolean): ErrorReply | null {
    const map = this.map!;
    if (this.owns(slot)) return writes && this.isFrozen(slot) ? new Undecided(slot) : null;
    const member = map.groups.get(map.ownerOf(slot))?.members[0];
    if (member === undefined) return NO_OWNER;
    const host = member.host.includes(':') ? `[${member.host}]` : member.host;
    return new ErrorReply(`MOVED ${slot} ${host}:${member.port}`);
  }

  owns(slot: number): boolean {
    return this.self !== '' && this.map?.ownerOf(slot) === this.self;
  }

  /** Another group changes users, functions and settings; empty if this one does. */
  get commonElsewhere(): string {
    return this.map === null || this.owns(COMMON_SLOT) ? '' : this.map.ownerOf(COMMON_SLOT);
  }

  /** The slot may be about to move: nobody may write to it. */
  isFrozen(slot: number): boolean {
    return this.leaving?.frozen === true && this.leaving.slots.has(slot);
  }

  /** Slots wait for a decision, so nothing may change all keys: some may be in another group. */
  get isUndecided(): boolean {
    return this.leaving?.frozen === true || this.arriving?.complete === true;
  }

  /** Whether the decision about a slot that comes here is about to arrive. */
  isArriving(slot: number): boolean {
    return this.arriving?.complete === true && this.arriving.slots.has(slot);
  }

  /** To be called before each write: it may change all keys, also those on their way here. */
  beforeWrite(command: Command): void {
    if (!command.flags.includes('readonly')) this.writes += 1;
    if (command.changesCommon) this.common.version += 1;
    if (this.arriving === null || !changesAll(command)) return;
    this.#drop(this.arriving.number, this.arriving.group);
    this.#changed();
  }

  /** What became of a move from here; a group that did not hear of the decision asks for it. */
  fateOf(number: number): string {
    const given = this.given.find((each) => each.number === number);
    if (given !== undefined) return `given ${given.epoch}`;
    return this.leaving?.number === number ? 'open' : 'void';
  }

  // Changes.

  /**
   * Why a node must not propose this change; null if it may. Members of 0.3.0 would apply it
   * without these checks.
   */
  refusalToPropose(name: string, args: readonly string[]): ErrorReply | null {
    if (!isWellFormed(name, args)) return MALFORMED;
    const isEarly = name === 'begin' && this.#awaitsDecision(parseSlots(args[2]!)!);
    return isEarly ? AWAITS_DECISION : null;
  }

  /** `args`: those of the log. The command is one of a node. */
  change(args: readonly string[], context: CommandContext): Reply {
    const [, name = '', ...rest] = args;
    if (!isWellFormed(name, rest)) return MALFORMED;
    if (this.map === null && name !== 'found' && name !== 'join') return ALONE;
    const reply = this.#changes[name](rest, context);
    if (!QUIET.has(name)) this.#changed();
    return reply;
  }

  #found(self: string, secret: string): Reply {
    if (this.map !== null) return OK;
    this.map = new SlotMap([[0, SLOTS - 1, self, 1]]);
    Object.assign(this, { self, secret });
    return OK;
  }

  /** An empty group becomes one of several, without slots. */
  #join(facts: SlotsDump): Reply {
    const [by] = facts.groups;
    if (this.map !== null && !this.canJoinAgain(by!.id)) return refusal(JOINED);
    if (this.#keyspace.size > 0) {
      return refusal(`it has ${this.#keyspace.size} keys: only an empty group can be added`);
    }
    const { self, secret, owned, groups } = facts;
    this.map = new SlotMap(owned, groups);
    // Whatever the others have in common replaces what is here, also if it has never changed.
    this.common.version = 0;
    this.secrets.load(undefined);
    Object.assign(this, { self, secret });
    return OK;
  }

  /** This group is the only one again: it owns everything, or it goes and nothing of it is left. */
  #leaveAll(): Reply {
    const map = this.map!;
    const own = map.slotsOf(this.self).length;
    if (this.#isMoving) return refusal('slots are being moved');
    if (own > 0 && own < SLOTS) return refusal(`it owns ${own} slots: move them first`);
    if (own === 0 && this.#keyspace.size > 0) return refusal('old keys are still being deleted');
    if (own > 0 && map.groups.size > 0) return refusal('there are other groups: remove them first');
    this.load(null);
    return OK;
  }

  /** Another group has added this one before, and may not know it. */
  canJoinAgain(by: string): boolean {
    return this.map?.groups.has(by) === true && this.map.slotsOf(this.self).length === 0;
  }

  get #isMoving(): boolean {
    const { leaving, arriving, given } = this;
    return leaving !== null || arriving !== null || given.length > 0;
  }

  #place(place: ShardLocation): Reply {
    if (place.id !== this.self) this.map!.groups.set(place.id, place);
    return OK;
  }

  #forget(group: string, level: number): Reply {
    const owned = this.map!.slotsOf(group).length;
    if (owned > 0) return refusal(`the group owns ${owned} slots: move them first`);
    const moves = [this.leaving, this.arriving, ...this.given];
    if (moves.some((move) => move?.group === group)) return refusal('slots are being moved');
    this.map!.groups.delete(group);
    // If the shard is added again, it numbers its migrations from 1.
    if (level >= STEP_GUARDS_LEVEL) this.#seen.delete(group);
    return OK;
  }

  /**
   * What other groups say of their slots. An own slot has a later owner only if a group that was
   * restored from a backup of this one has claimed it: then this group was meant to have ended.
   */
  #learn(owned: readonly Owned[]): Reply {
    const map = this.map!;
    const lost: number[] = [];
    for (const [from, to, group, epoch] of owned) {
      if (group === this.self) continue;
      for (let slot = from; slot <= to; slot++) {
        if (epoch <= map.epochOf(slot)) continue;
        // Without an owner: its keys are here from a backup.
        if (this.owns(slot) || map.ownerOf(slot) === '') lost.push(slot);
        map.set(slot, group, epoch);
      }
    }
    if (lost.length > 0) this.#lose(lost);
    this.#forgetOverruled();
    return OK;
  }

  #lose(slots: readonly number[]): void {
    this.old = new Set([...this.old, ...slots]);
    if (slots.some((slot) => this.leaving?.slots.has(slot))) this.leaving = null;
    this.#keyspace.ownersChanged();
  }

  /** Decisions about slots that have had another owner since: their target may have ended. */
  #forgetOverruled(): void {
    const isOpen = ({ slots, epoch }: Handover): boolean =>
      [...slots].some((slot) => this.map!.epochOf(slot) <= epoch);
    this.given = this.given.filter(isOpen);
  }

  /**
   * An operator gives this group slots that nobody serves. `epoch`: later than those that other
   * groups know. Slots that have arrived completely from a group that has ended keep their keys.
   */
  #claim(self: string, epoch: number, text: string): Reply {
    const map = this.map!;
    const slots = new Set(parseSlots(text));
    if (this.self !== '' && this.self !== self) return refusal('the group has another id');
    for (const slot of slots) {
      const isServed = this.owns(slot) || map.epochOf(slot) >= epoch;
      if (isServed) return refusal(`slot ${slot} has an owner: see GROUPS LIST`);
      if (this.old.has(slot)) return refusal('old keys of these slots are still being deleted');
    }
    const arriving = [...(this.arriving?.slots ?? [])];
    if (arriving.some((slot) => slots.has(slot))) {
      if (!this.arriving!.complete) return refusal('some are on their way here: GROUPS CANCEL');
      const isAll = arriving.every((slot) => slots.has(slot));
      if (!isAll) return refusal(`claim all that have arrived: ${formatSlots(arriving)}`);
      this.arriving = null;
    }
    this.self = self;
    for (const slot of slots) map.set(slot, self, epoch);
    this.#forgetOverruled();
    return OK;
  }

  // Slots that leave.

  /** Returns the number of the move. */
  #move(group: string, text: string): Reply {
    const map = this.map!;
    const slots = parseSlots(text) ?? [];
    if (this.leaving !== null)
      return refusal('this group is moving slots already: see GROUPS MOVES');
    if (!map.groups.has(group)) return refusal('there is no such group');
    const foreign = slots.find((slot) => !this.owns(slot));
    if (foreign !== undefined)
      return refusal(`slot ${foreign} belongs to another group: see GROUPS LIST`);
    this.leaving = { number: ++this.#moves, group, slots: new Set(slots), frozen: false };
    return this.#moves;
  }

  /** The move begins anew, with another number. */
  #renew(number: number): Reply {
    if (this.leaving?.number !== number) return GONE;
    this.leaving = { ...this.leaving, number: ++this.#moves, frozen: false };
    return this.#moves;
  }

  #freeze(number: number): Reply {
    if (this.leaving?.number !== number) return GONE;
    this.leaving = { ...this.leaving, frozen: true };
    return OK;
  }

  /** The target has recorded that it has everything: the slots are its own from here on. */
  #give(number: number): Reply {
    const { leaving } = this;
    if (leaving?.number !== number || !leaving.frozen) return GONE;
    const map = this.map!;
    const { group, slots } = leaving;
    const epoch = 1 + Math.max(...[...slots].map((slot) => map.epochOf(slot)));
    for (const slot of slots) map.set(slot, group, epoch);
    this.given = [...this.given, { number, group, slots, epoch }];
    this.old = new Set([...this.old, ...slots]);
    this.leaving = null;
    this.#keyspace.ownersChanged();
    return OK;
  }

  #cancel(number: number): Reply {
    if (this.leaving?.number !== number) return GONE;
    this.leaving = null;
    return OK;
  }

  #told(number: number): Reply {
    this.given = this.given.filter((given) => given.number !== number);
    return OK;
  }

  // Slots that arrive.

  #begin(number: number, group: string, text: string, level: number): Reply {
    const slots = parseSlots(text) ?? [];
    // It may come late, after the move has ended.
    if (number <= (this.#seen.get(group) ?? 0)) return GONE;
    if (this.arriving !== null && this.arriving.group !== group) {
      return new ErrorReply('BUSY the group takes over slots of another one');
    }
    if (level >= STEP_GUARDS_LEVEL && this.#awaitsDecision(slots)) return AWAITS_DECISION;
    if (this.arriving !== null) this.#drop(this.arriving.number, group);
    const own = slots.find((slot) => this.owns(slot));
    if (own !== undefined) return refusal(`the group owns slot ${own} already`);
    if (slots.some((slot) => this.old.has(slot))) {
      return new ErrorReply('BUSY old keys of these slots are still being deleted');
    }
    this.#seen.set(group, number);
    this.arriving = { number, group, slots: new Set(slots), next: 0, begun: null, complete: false };
    return OK;
  }

  /**
   * Whether a complete arrival may hold the only copy of its keys. It does not if the source offers
   * the same slots again, because the source then still owns them.
   */
  #awaitsDecision(offered: readonly number[]): boolean {
    const { arriving } = this;
    if (arriving?.complete !== true) return false;
    return offered.filter((slot) => arriving.slots.has(slot)).length < arriving.slots.size;
  }

  #arrivingAs(number: number, group: string): Arriving | null {
    const { arriving } = this;
    return arriving?.number === number && arriving.group === group ? arriving : null;
  }

  /**
   * `keys`: database, name, expiry and value in turn; the value is empty if there is no key. A
   * value with the expiry MORE goes on in the next piece.
   */
  #piece(number: number, group: string, next: number, keys: readonly string[]): Reply {
    const arriving = this.#arrivingAs(number, group);
    if (arriving === null || arriving.complete) return GONE;
    // It was sent again.
    if (next === arriving.next - 1) return OK;
    if (next !== arriving.next) return GONE;
    let { begun } = arriving;
    for (let i = 0; i < keys.length; i += 4) {
      const [db, key, expireAt, value] = keys.slice(i, i + 4) as [string, string, string, string];
      if (!arriving.slots.has(keySlot(key))) return refusal('a key is of another slot');
      const database = this.#keyspace.database(Number(db));
      if (expireAt === MORE) {
        begun ??= new ArrivingValue(this.#keyspace.limits);
        begun.add(value);
      } else if (value === '' && begun === null) {
        database.delete(key, 'left');
      } else {
        const arrived = (begun ?? new ArrivingValue(this.#keyspace.limits)).end(value);
        if (arrived === null) return refusal('a value is damaged');
        database.set(key, arrived, 'arrived', Number(expireAt));
        begun = null;
      }
    }
    this.arriving = { ...arriving, next: next + 1, begun };
    return OK;
  }

  /** `next`: the number of pieces. */
  #complete(number: number, group: string, next: number): Reply {
    const arriving = this.#arrivingAs(number, group);
    if (arriving?.next !== next) return GONE;
    this.arriving = { ...arriving, complete: true };
    return OK;
  }

  /** The source has decided. */
  #take(number: number, group: string, epoch: number, text: string): Reply {
    const map = this.map!;
    const arriving = this.#arrivingAs(number, group);
    if (arriving === null) {
      const isKnown = (parseSlots(text) ?? []).every((slot) => map.epochOf(slot) >= epoch);
      return isKnown ? OK : GONE;
    }
    if (!arriving.complete) return GONE;
    for (const slot of arriving.slots) map.set(slot, this.self, epoch);
    this.arriving = null;
    return OK;
  }

  /** The source has given up the move. */
  #drop(number: number, group: string): Reply {
    const arriving = this.#arrivingAs(number, group);
    if (arriving === null) return GONE;
    this.old = new Set([...this.old, ...arriving.slots]);
    this.arriving = null;
    return OK;
  }

  /** An operator gives up a move to here, which the source cannot have decided. */
  #abandon(number: number, group: string): Reply {
    if (this.#arrivingAs(number, group)?.complete === true) return refusal(UNKNOWN_FATE);
    return this.#drop(number, group);
  }

  // Old keys.

  #delete([db, ...keys]: readonly string[]): Reply {
    const database = this.#keyspace.database(Number(db));
    for (const key of keys) if (this.old.has(keySlot(key))) database.delete(key, 'left');
    return OK;
  }

  /** Changes whenever keys of these slots may have returned, by a migration or a claim. */
  arrivalStamp(slots: ReadonlySet<number>): string {
    const epochs = [...slots].reduce((sum, slot) => sum + this.map!.epochOf(slot), 0);
    return [epochs, ...this.#seen.values()].join();
  }

  /** A leader found no key of these slots. `stamp` is the `arrivalStamp` from before its scan. */
  #deleted(text: string, stamp: string | undefined, level: number): Reply {
    const slots = new Set(parseSlots(text));
    if (level >= STEP_GUARDS_LEVEL && stamp !== this.arrivalStamp(slots)) return GONE;
    this.old = new Set([...this.old].filter((slot) => !slots.has(slot)));
    return OK;
  }

  // What all groups have.

  #adopt(version: number, dump: string): Reply {
    if (this.owns(COMMON_SLOT)) return GONE;
    return this.common.adopt(version, dump);
  }

  #publish(channel: string, message: string, context: CommandContext): Reply {
    this.relays = true;
    const receivers = context.publish(channel, message, false);
    this.relays = false;
    return receivers;
  }

  // As a part.

  /**
   * The data becomes that of a new group, as after a restore: the one it comes from may still own
   * the slots.
   */
  disown(): void {
    const { map, self } = this;
    if (map === null) return;
    for (const slot of map.slotsOf(self)) map.set(slot, '', map.epochOf(slot));
    if (this.arriving !== null) this.#drop(this.arriving.number, this.arriving.group);
    Object.assign(this, { self: '', former: self || this.former, leaving: null, given: [] });
  }

  /** The same for a cluster of its own, with the keys that the group has served. */
  standAlone(): void {
    this.disown();
    for (const database of this.old.size === 0 ? [] : this.#keyspace.databases) {
      const keys = [...database.table.slots()].map((at) => database.table.keyAt(at)!);
      for (const key of keys) if (this.old.has(keySlot(key))) database.delete(key, 'left');
    }
    this.load(null);
  }

  dump(): SlotsDump | null {
    const { map, self, secret, leaving, arriving, given, old } = this;
    if (map === null) return null;
    return {
      self,
      former: this.former,
      secret,
      groups: [...map.groups.values()],
      owned: map.dump(),
      moves: this.#moves,
      seen: [...this.#seen],
      old: formatSlots(old),
      common: this.common.version,
      leaving: leaving && stored(leaving),
      arriving: arriving && { ...stored(arriving), begun: arriving.begun?.text ?? '' },
      given: given.map(stored),
      ...this.common.dumpProgress(),
      ...this.secrets.dump(),
    };
  }

  load(dump: SlotsDump | null | undefined): void {
    this.map = dump ? new SlotMap(dump.owned, dump.groups) : null;
    this.self = dump?.self ?? '';
    this.former = dump?.former ?? '';
    this.secret = dump?.secret ?? '';
    this.leaving = dump?.leaving ? loaded(dump.leaving) : null;
    const arriving = dump?.arriving ?? null;
    const begun = arriving?.begun ? new ArrivingValue(this.#keyspace.limits, arriving.begun) : null;
    this.arriving = arriving && loaded({ ...arriving, begun });
    this.given = dump?.given.map(loaded) ?? [];
    this.old = new Set(dump?.old ? parseSlots(dump.old) : []);
    this.#moves = dump?.moves ?? 0;
    this.common.loadProgress(dump?.common ?? 1, dump?.commonProgress);
    this.secrets.load(dump?.secrets);
    this.#seen = new Map(dump?.seen);
    this.#changed();
  }

  #changed(): void {
    this.#keyspace.isShared = this.map !== null;
    const hides = this.map !== null && (this.old.size > 0 || this.arriving !== null);
    this.#keyspace.isElsewhere = hides ? (key) => !this.owns(keySlot(key)) : null;
    for (const listener of this.#listeners) listener();
  }
}

/**
 * Clients retry after TRYAGAIN. If a script reaches a frozen slot after something was written, this
 * replaces its error with one that they do not retry.
 */
export function withoutRetry(reply: Reply): Reply {
  if (!(reply instanceof ErrorReply && reply.text.startsWith(NOT_EXECUTED))) return reply;
  const location = reply.text.slice(NOT_EXECUTED.length);
  return refusal(
    `Script attempted to write an undeclared key in a migrating slot; earlier writes stay.${location}`,
  );
}

/** FLUSHALL and its like. */
export function changesAll({ keys, databases, flags }: Command): boolean {
  return databases !== null && keys.length === 0 && flags.includes('write');
}

function refusal(text: string): ErrorReply {
  return new ErrorReply(`ERR ${text}`);
}
