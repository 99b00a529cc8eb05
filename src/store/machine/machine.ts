// The replicated state machine of one member. `apply` is the only place that changes the keyspace.
// Its result depends on nothing but the state before and the entry, so that all members stay equal:
// no clock, randomness, I/O or promise is used here. Only the origin of a write gets its reply.

import { assert } from '../../base/assert.js';
import { OperationalError } from '../../base/errors.js';
import {
  ATOMIC_IMPORT_REFUSAL_LEVEL,
  BASE_LEVEL,
  BOUNDED_STATE_LEVEL,
  CHECKED_IMPORT_LEVEL,
  COMPACT_SIZES_LEVEL,
  EXTERNAL_STRINGS_LEVEL,
  FEED_UPKEEP_LEVEL,
  FORWARDING_LEVEL,
  FULL_STORE_LEVEL,
  FUNCTIONS_LEVEL,
  KEY_LAYOUT_LEVEL,
  KEY_RULES_LEVEL,
  KEYED_SUSPENSION_LEVEL,
  MEMORY_LIMITS_LEVEL,
  PINNED_WATCHES_LEVEL,
  RELIABLE_POPS_LEVEL,
  SCRIPT_SUBSCRIBERS_LEVEL,
  SCRIPT_SUSPENSION_LEVEL,
  SHARED_BUDGET_LEVEL,
  WATCH_HISTORY_LIMIT_LEVEL,
} from '../../base/feature-levels.js';
import type { LogRecord, MemoryLimits, OriginRun } from '../base/log-entry.js';
import { type TermHistory, withTerm } from '../base/term-history.js';
import { arityMatches, type Catalogue } from '../commands/catalogue.js';
import {
  execAbort,
  ImportingReply,
  OUT_OF_MEMORY,
  StopReply,
  wrongArity,
} from '../commands/errors.js';
import { EVICT, evict } from '../commands/eviction.js';
import { needsMemory } from '../commands/full-store.js';
import { importRefusal } from '../commands/import.js';
import { noPermission, noPermissionInExec } from '../commands/permissions.js';
import { dataCommands } from '../commands/registry.js';
import { Scripting } from '../commands/scripting/runtime.js';
import type { Execute } from '../commands/scripting/script-run.js';
import {
  type Command,
  type CommandContext,
  FEATURE_LEVEL,
  type Permissions,
  type PopObserver,
  type SubscriberView,
} from '../commands/spec.js';
import type { Database } from '../keyspace/database.js';
import { Keyspace } from '../keyspace/keyspace.js';
import { work } from '../keyspace/work.js';
import type { LuaInterpreter } from '../lua/lua-vm.js';
import { ErrorReply, NULL_ARRAY, OK, type Reply } from '../resp/reply.js';
import { type User, Users } from './acl/users.js';
import { AtomicWrites } from './atomic-writes.js';
import { AuditLog } from './audit-log.js';
import { ClusterSettings } from './cluster-settings.js';
import { EffectRecorder, type EffectsListener } from './effects.js';
import { ExecutionContext, execute } from './executor.js';
import { Exports } from './export.js';
import type { Feeds } from './feeds/feeds.js';
import { Import } from './import.js';
import { KeyPrivileges } from './key-privileges.js';
import { type MachineEvents, noListeners } from './listeners.js';
import { type OriginIdentity, Origins } from './origins.js';
import { fieldOf, type StatePart } from './parts.js';
import { isSelect, PayloadReader } from './payload.js';
import { KeptPops } from './pops/kept-pops.js';
import { OwnPops, takesElements } from './pops/own-pops.js';
import { PoppedKeyEvents } from './pops/popped-keys.js';
import { POPS_COMMAND, PopSettlement } from './pops/settlement.js';
import { legacySurplus } from './replay/collection-sizes.js';
import { legacyAccountingAt } from './replay/read-accounting.js';
import { CommonState } from './sharding/common-state.js';
import { FORWARDED_COMMAND, ForwardedChanges } from './sharding/forwarded-change.js';
import { withoutRetry } from './sharding/slot-guard.js';
import { SLOTS_COMMAND, Slots } from './sharding/slots.js';
import { SUBSCRIBERS_COMMAND, SubscriberTable } from './subscriber-table.js';
import { TransferHistory } from './transfer-history.js';

/** Receives the results of this node's own writes, in sequence order. */
export interface ResultSink {
  beforeApply(seq: number): void;
  applied(seq: number, reply: Reply): void;
}

/** The callback must not change the state. */
export type ReadObserver = (command: Command, args: readonly string[]) => void;

/** What a snapshot carries besides the keys. */
export interface MachineState {
  readonly index: number;
  readonly term: number;
  readonly time: number;
  readonly termHistory?: TermHistory;
  /** JSON values, by the name of their snapshot field. */
  readonly parts: Readonly<Record<string, unknown>>;
}

export const DISCARD_RESULTS: ResultSink = { beforeApply: () => {}, applied: () => {} };
const NO_USER = new ErrorReply('NOPERM The user of this connection no longer exists');
const ENTRY_SKIPPED = new ErrorReply(
  'ERR The operator skipped the log entry of this command; it was not executed',
);
const UNDO_TOO_LARGE = new StopReply(
  'OOM the transaction replaces more data than can be kept for undoing it; split it',
);
const EXEC_OUT_OF_MEMORY = execAbort(OUT_OF_MEMORY);
/** The scripts and functions of a machine without an interpreter. */
const EMPTY_SCRIPT_PARTS: readonly StatePart[] = [
  { name: 'scripts', dump: () => [], load: () => {} },
  { name: 'script-groups', since: BOUNDED_STATE_LEVEL, dump: () => [0, 0], load: () => {} },
  { name: 'functions', since: FUNCTIONS_LEVEL, dump: () => [], load: () => {} },
  { name: 'script-suspensions', since: SCRIPT_SUSPENSION_LEVEL, dump: () => [], load: () => {} },
  { name: 'script-completions', since: KEYED_SUSPENSION_LEVEL, dump: () => [], load: () => {} },
];

/** What the machine reads of a config entry. */
interface ConfigPayload {
  readonly roster: {
    readonly level: number;
    readonly timeline?: { readonly fork: { readonly lastIndex: number } };
  };
  /** Alternating names and values. */
  readonly settings?: readonly string[];
}

function levelTooHigh(level: number, supported: number): OperationalError {
  return new OperationalError(
    'E_FEATURE_LEVEL',
    `the cluster uses feature level ${level}, and this program supports ${supported}: upgrade this ` +
      'member. Its data is kept.',
  );
}

/** Maximum expired keys deleted per entry. The rest stay hidden until a later entry. */
const RECLAIM_PER_ENTRY = 256;

export class Machine {
  readonly settings = new ClusterSettings();
  readonly keyspace = new Keyspace(this.settings.limits);
  /** Replicated time: the time of the last entry applied, ms. */
  time = 0;
  /**
   * How far client clocks are ahead of the replicated time, in ms; 0 if negligible. The replica
   * updates it. It never affects the result of a write.
   */
  clocksAhead = 0;
  appliedIndex = 0;
  appliedTerm = 0;
  /** Members may know more or less of it, so no result or digest depends on it. */
  termHistory: TermHistory = [];
  /** The feature level of the cluster: commands above it cannot be used yet. */
  level = BASE_LEVEL;
  /** True if this process has applied the entry that raised older data to KEY_RULES_LEVEL. */
  hasKeysFromBeforeRules = false;
  readonly privileges: KeyPrivileges = new KeyPrivileges(this);
  readonly users: Users;
  readonly audit = new AuditLog(this.keyspace);
  /** Null without an interpreter. */
  readonly scripting: Scripting | null;
  readonly imports: Import;
  readonly exports: Exports;
  readonly transfers = new TransferHistory();
  readonly slots: Slots;
  readonly feeds: Feeds;
  readonly #poppedKeyEvents = new PoppedKeyEvents(this.keyspace, () => this.time);
  readonly keptPops = new KeptPops(this.#poppedKeyEvents);
  readonly ownPops = new OwnPops(this.#poppedKeyEvents);
  readonly subscribers = new SubscriberTable();
  readonly localOrigin: OriginIdentity;
  /** Client writes applied by this process since its start. */
  writes = 0;
  /** Identifies the write that is being applied, within this process. */
  writeNumber = 0;
  /** The work done by long writes, in the units of keyspace/work.ts. */
  work = 0;
  /** The hard limit of the last entry that let the data grow; 0 if this process applied none. */
  lastHardLimit = 0;
  /** True while a write runs. The reads that a client has queued before it do not count. */
  isApplying = false;
  /** Writes of other nodes are being applied. */
  appliesForeign = false;

  readonly #listeners = noListeners();
  readonly #onBug: MachineEvents['bug'] = (command, error) => {
    for (const listener of this.#listeners.bug) listener(command, error);
  };
  #readObserver: ReadObserver | null = null;
  /** Reports the effects of writes to Redis replicas; null while there is no listener. */
  #effectRecorder: EffectRecorder | null = null;
  readonly #commands: Catalogue;
  readonly #levelMax: number;
  readonly #origins = new Origins();
  readonly #forwardedChanges: ForwardedChanges;
  readonly #atomicWrites: AtomicWrites;
  readonly #popSettlement: PopSettlement;
  readonly #parts: readonly StatePart[];
  readonly #reader = new PayloadReader();
  readonly #writeContext: ExecutionContext;
  readonly #readContext: ExecutionContext;
  /** The origin whose writes are being applied. */
  #sender: OriginIdentity;
  /** The user whose writes are being applied; null for internal writes. */
  #user: User | null = null;
  /** The leader has refused growth for the whole entry. */
  #entryIsOutOfMemory = false;
  /** The group's current disk limit. Writes get theirs from the log. */
  #diskLimit = 0;
  #isInReadTransaction = false;

  /**
   * `interpreter` is never null in a cluster member; without it, EVAL fails. `commands` includes
   * those that scripts may not call. `levelMax` is the highest supported feature level.
   */
  constructor(
    self: OriginIdentity,
    interpreter: LuaInterpreter | null = null,
    commands: Catalogue = dataCommands,
    levelMax = FEATURE_LEVEL,
  ) {
    this.localOrigin = self;
    this.#sender = self;
    this.#commands = commands;
    this.#levelMax = levelMax;
    this.keyspace.useSurplus(legacySurplus);
    this.users = new Users(commands, this.settings.history, this.privileges.isReserved);
    this.scripting = interpreter === null ? null : this.#makeScripting(interpreter);
    const { keyspace, settings, users } = this;
    this.imports = new Import(keyspace, commands, (args, db) => this.#runImported(args, db));
    const { imports, scripting } = this;
    this.#writeContext = new ExecutionContext(keyspace, scripting, settings, users, imports);
    this.#readContext = new ExecutionContext(keyspace, scripting, settings.readOnly, null, imports);
    const scripts =
      scripting === null
        ? EMPTY_SCRIPT_PARTS
        : [
            scripting,
            scripting.cache.groupSizes,
            scripting.functions,
            scripting.running.suspensions,
            scripting.running.completions,
          ];
    this.slots = new Slots(
      keyspace,
      new CommonState(settings, users, scripting?.functions ?? null),
    );
    this.feeds = this.slots.feeds;
    this.feeds.recorder.isHidden = this.privileges.isHiddenFromFeeds;
    this.#atomicWrites = this.#makeAtomicWrites();
    this.exports = this.#makeExports();
    this.#connectContexts();
    this.#forwardedChanges = new ForwardedChanges({
      slots: this.slots,
      users,
      functions: scripting?.functions ?? null,
      catalogue: commands,
      run: (args) => this.#applyCommand(args),
    });
    this.#popSettlement = this.#makePopSettlement();
    const level: StatePart = {
      name: 'level',
      dump: () => this.level,
      load: (value) => this.#setLevel(Number(value)),
    };
    this.#parts = [
      level,
      settings,
      users,
      this.#origins,
      this.keyspace.touches,
      ...scripts,
      this.audit,
      imports,
      this.slots,
      this.slots.rebalance,
      this.feeds,
      this.keptPops,
      this.subscribers,
      this.exports,
      this.transfers,
    ];
  }

  /** True if popped list elements are kept until their reply is confirmed. */
  get keepsPops(): boolean {
    return this.settings.reliablePops && this.level >= RELIABLE_POPS_LEVEL;
  }

  #connectContexts(): void {
    this.#readContext.memory.isLocal = true;
    this.#writeContext.subscribers = this.subscribers;
    this.#writeContext.publish = (channel, message, toShard) => {
      const { inScript } = this.#writeContext;
      let receivers = 0;
      if (this.keyspace.savepoint.isOpen) {
        const send = (): number => this.#publish(channel, message, toShard);
        this.#atomicWrites.deferMessage(send, channel.length + message.length, inScript);
      } else {
        receivers = this.#publish(channel, message, toShard);
      }
      // Below SCRIPT_SUBSCRIBERS_LEVEL, the table is empty.
      return inScript ? this.subscribers.receiversOf(channel, toShard) : receivers;
    };
    for (const context of [this.#writeContext, this.#readContext]) {
      context.feeds = this.feeds;
      context.exports = this.exports;
      context.transfers = this.transfers;
      context.memory.onPressure = (bytes) => {
        for (const listener of this.#listeners.memoryPressure) listener(bytes);
      };
      context.stop = (ms) => {
        if (!this.appliesForeign) for (const listener of this.#listeners.sleep) listener(ms);
      };
    }
  }

  #publish(channel: string, message: string, toShard: boolean): number {
    let receivers = 0;
    for (const listener of this.#listeners.publish)
      receivers += listener(channel, message, toShard);
    return receivers;
  }

  /** Applies the first entry of a new single-node cluster. */
  beginCluster(level = this.#levelMax): void {
    const payload = Buffer.from(JSON.stringify({ roster: { level } }));
    const { time, appliedIndex } = this;
    const position = { index: appliedIndex + 1, term: 1, time, seed: 0, outOfMemory: false };
    this.apply({ ...position, kind: 'config', runs: [], payload }, DISCARD_RESULTS);
  }

  on<Name extends keyof MachineEvents>(event: Name, listener: MachineEvents[Name]): void {
    this.#listeners[event].push(listener);
  }

  /**
   * Reports the reads of the request that runs next, including those in its transaction or script.
   * The caller passes null when that request has finished.
   */
  observeReads(observer: ReadObserver | null): void {
    this.#readObserver = observer;
  }

  /** Sets the subscriptions that read-only scripts see. */
  setLiveSubscribers(view: SubscriberView): void {
    this.#readContext.subscribers = view;
  }

  /** Sets the listener for the effects of writes. Null removes it. */
  setEffectsListener(listener: EffectsListener | null): void {
    this.#effectRecorder?.stop();
    this.#effectRecorder = listener === null ? null : new EffectRecorder(this.keyspace, listener);
  }

  /** Applies the next entry. `sink` gets the replies to writes of this incarnation of this node. */
  apply(record: LogRecord, sink: ResultSink): void {
    this.#beginEntry(record);
    this.deleteExpired(RECLAIM_PER_ENTRY);
    if (record.kind === 'config') this.#applyConfig(record);
    this.#effectRecorder?.endWrite(this.time);
    if (record.kind !== 'batch') return;
    for (const run of record.runs) this.writes += run.count;
    // Reset the counter so that all members count alike: large values would lose precision.
    work.units = 0;
    this.#reader.reset(record.payload);
    this.#writeContext.begin(this.time, this.time, record.seed, 0);
    this.#setMemoryLimits(record);
    for (const run of record.runs) this.#applyRun(run, sink);
    assert(this.#reader.isAtEnd(), 'an entry has the writes its runs count');
    this.work += work.units;
    this.#useDiskLimit(this.#diskLimit);
  }

  /** Deletes up to `budget` expired keys and fields. Only `apply` and a restore may call it. */
  deleteExpired(budget: number): void {
    const { recorder } = this.feeds;
    recorder.now = this.time;
    this.keyspace.deleteExpired(this.time, budget);
    // Redis replicas get feed events in one transaction with their deletions.
    if (recorder.hasEvents) recorder.appendEvents(this.#effectRecorder);
    else this.#effectRecorder?.endExpiry();
  }

  /** Returns all kept elements to their lists. Only a restore may call it. */
  returnKeptPops(): void {
    this.feeds.recorder.now = this.time;
    this.#writeContext.begin(this.time, this.time, 0, 0);
    this.#popSettlement.returnPops(this.keptPops.all());
  }

  /** Skips an entry that cannot be applied. Its writes count as done, so they are not resent. */
  skip(record: LogRecord, sink: ResultSink): void {
    this.#beginEntry(record);
    for (const run of record.runs) {
      const own = this.#isLocalOrigin(run);
      const origin = this.#origins.open(run.node, run.incarnation);
      for (let seq = run.firstSeq; seq < run.firstSeq + run.count; seq++) {
        if (!(origin?.admit(seq) && own)) continue;
        sink.beforeApply(seq);
        sink.applied(seq, ENTRY_SKIPPED);
      }
    }
  }

  /** The entry's most recently executed command, for crash reports; null if none ran. */
  lastCommand({ payload }: LogRecord): readonly string[] | null {
    return this.#reader.lastOf(payload);
  }

  /**
   * Runs a read-only command on the current state. `clock`: the time that it sees, in ms.
   * `permissions`: null for unrestricted access. Keys that expire by `goneBy` are hidden, even if
   * the replicated time is earlier.
   */
  read(
    command: Command,
    args: readonly string[],
    db: number,
    clock: number,
    seed = 0,
    permissions: Permissions | null = null,
    goneBy = 0,
  ): Reply {
    const context = this.#readContext;
    context.permissions = permissions;
    const denial = permissions?.denial(command, args, db) ?? null;
    if (denial !== null) {
      this.#reportDenial(permissions!, command, args, denial, 'toplevel');
      return noPermission(permissions!, command, denial);
    }
    const shown = Math.max(this.time, clock);
    context.begin(Math.max(this.time, goneBy), shown, seed, db);
    context.clocksAhead = this.clocksAhead;
    if (!this.#isInReadTransaction) context.memory.beginRead();
    const reply = this.#execute(command, context, args);
    if (!this.#isInReadTransaction) return reply;
    context.memory.keepReply();
    return context.memory.holdReply(reply);
  }

  /** Runs the reads of one transaction, whose scripts share a budget. */
  readTogether(reads: () => Reply): Reply {
    const budget = this.scripting?.running.budget;
    budget?.begin();
    this.#readContext.memory.beginRead();
    this.#isInReadTransaction = true;
    try {
      return reads();
    } finally {
      this.#isInReadTransaction = false;
      budget?.end();
    }
  }

  /** Sets the limits for read-only scripts. Writes get their limits from the log. */
  limitReads(limits: MemoryLimits): void {
    this.#readContext.memory.limits = limits;
  }

  /** Sets the disk limit with which the memory use is computed outside `apply`. */
  limitDisk(bytes: number): void {
    this.#diskLimit = bytes;
    this.#useDiskLimit(bytes);
  }

  #useDiskLimit(bytes: number): void {
    this.keyspace.diskLimit = this.level >= EXTERNAL_STRINGS_LEVEL ? bytes : 0;
  }

  /** The last sequence number applied for an incarnation of a node. */
  lastSeq(node: string, incarnation: number): number {
    return this.#origins.lastSeq(node, incarnation);
  }

  /** The snapshot fields of the parts that exist at a feature level. */
  fieldsAt(level: number): readonly string[] {
    return this.#partsAt(level).map(fieldOf);
  }

  #partsAt(level: number): readonly StatePart[] {
    return this.#parts.filter(({ since = BASE_LEVEL }) => since <= level);
  }

  dumpState(): MachineState {
    const { appliedIndex: index, appliedTerm: term, time, termHistory } = this;
    const parts = Object.fromEntries(
      this.#partsAt(this.level).map((part) => [fieldOf(part), part.dump(index)]),
    );
    return { index, term, time, termHistory, parts };
  }

  /** Loads the parts of a snapshot whose keys are already in the keyspace. */
  loadState(state: MachineState): void {
    this.appliedIndex = state.index;
    this.appliedTerm = state.term;
    this.time = state.time;
    this.termHistory = state.termHistory ?? [];
    for (const part of this.#parts) part.load(state.parts[fieldOf(part)]);
  }

  /**
   * The Raft core handles the membership. The machine reads only the feature level, and the first
   * settings of a new cluster, which only the first entry of a log has.
   */
  #applyConfig({ index, payload }: LogRecord): void {
    const { roster, settings } = JSON.parse(Buffer.from(payload).toString()) as ConfigPayload;
    if (this.level < KEY_LAYOUT_LEVEL && roster.level >= KEY_LAYOUT_LEVEL) {
      this.keyspace.canonicalize();
    }
    if (this.level < KEY_RULES_LEVEL && roster.level >= KEY_RULES_LEVEL) {
      this.hasKeysFromBeforeRules = this.keyspace.totalBytes > 0;
    }
    this.#setLevel(roster.level);
    this.audit.setLevel(roster.level, this.time);
    if (settings !== undefined) this.settings.set(settings);
    // The first entry after a recovery.
    if (roster.timeline?.fork.lastIndex !== index - 1) return;
    if (this.level >= FEED_UPKEEP_LEVEL) this.feeds.reportRollback(this.time, this.#effectRecorder);
    this.slots.disownAfterRecovery();
  }

  #setLevel(level: number): void {
    if (level > this.#levelMax) throw levelTooHigh(level, this.#levelMax);
    this.level = level;
    this.#useDiskLimit(this.#diskLimit);
    this.keyspace.useSurplus(level < COMPACT_SIZES_LEVEL ? legacySurplus : null);
    this.#writeContext.legacyAccounting = legacyAccountingAt(level);
    this.#atomicWrites.level = level;
    this.settings.level = level;
    this.users.level = level;
    this.imports.level = level;
    this.keptPops.setLevel(level);
    this.slots.guard.level = level;
    if (this.scripting !== null) this.scripting.level = level;
    if (level >= WATCH_HISTORY_LIMIT_LEVEL) this.keyspace.touches.limitLength();
    this.keyspace.touches.pinsKeys = level >= PINNED_WATCHES_LEVEL;
    this.feeds.recorder.dropsTrimmedIds = level >= FEED_UPKEEP_LEVEL;
    this.#writeContext.level = level;
    this.#readContext.level = level;
  }

  #makeScripting(interpreter: LuaInterpreter): Scripting {
    const run: Execute = (command, context, args) => this.#execute(command, context, args);
    const scripting = new Scripting(interpreter, this.#commands, run, this.settings);
    scripting.running.exemptions = this.privileges;
    scripting.running.onEngineStart = () => {
      for (const listener of this.#listeners.engineStart) listener();
    };
    scripting.running.budget.onStart = () => {
      for (const listener of this.#listeners.scriptStart) listener();
    };
    scripting.running.onLong = () => {
      for (const listener of this.#listeners.longScript) listener();
    };
    scripting.running.userOf = (context) =>
      (context === this.#writeContext ? this.#user?.name : context.permissions?.userName) ?? '';
    scripting.running.onDenied = (...denied) => this.#reportDenial(...denied, 'lua');
    return scripting;
  }

  #makeAtomicWrites(): AtomicWrites {
    const { scripting } = this;
    return new AtomicWrites({
      savepoint: this.keyspace.savepoint,
      parts: [
        ...(scripting === null ? [] : [scripting.cache.withGroups, scripting.functions]),
        this.slots,
        this.feeds,
      ],
      onRollBack: () => {
        this.#effectRecorder?.discardWrite();
        // Restored libraries must load, whatever they cost.
        scripting?.running.budget.end();
      },
    });
  }

  #makePopSettlement(): PopSettlement {
    return new PopSettlement({
      kept: this.keptPops,
      slots: this.slots,
      level: () => this.level,
      now: () => this.time,
      run: (db, args) => this.#runUnchecked(db, args),
    });
  }

  #makeExports(): Exports {
    const { slots, imports, transfers, keptPops } = this;
    const run = (db: Database, args: readonly string[]): Reply => {
      const selected = this.#writeContext.db;
      const reply = this.#runUnchecked(db, args);
      this.#writeContext.db = selected;
      return reply;
    };
    return new Exports({ slots, imports, transfers, keptPops, run });
  }

  /** Selects `db`, and runs a write whatever the slots of its keys, and even if they are read-only. */
  #runUnchecked(db: Database, args: readonly string[]): Reply {
    const context = this.#writeContext;
    context.db = db;
    return this.#withFeedEvents(
      this.#executeWithEffects(this.#commands.find(args)!, context, args),
    );
  }

  #reportDenial(...denied: Parameters<MachineEvents['denied']>): void {
    for (const listener of this.#listeners.denied) listener(...denied);
  }

  #beginEntry(record: LogRecord): void {
    assert(record.index === this.appliedIndex + 1, 'entries are applied in order, once');
    if (record.term !== this.appliedTerm) this.termHistory = withTerm(this.termHistory, record);
    this.appliedIndex = record.index;
    this.appliedTerm = record.term;
    this.time = Math.max(this.time, record.time);
    this.keyspace.beginEntry(record.index);
  }

  #setMemoryLimits({ outOfMemory, memoryLimits }: LogRecord): void {
    const limits = this.level >= MEMORY_LIMITS_LEVEL ? (memoryLimits ?? null) : null;
    this.#entryIsOutOfMemory = outOfMemory;
    this.#writeContext.memory.limits = limits;
    this.#useDiskLimit(limits?.disk ?? 0);
    if (limits !== null && !outOfMemory) this.lastHardLimit = limits.hard;
  }

  #isLocalOrigin({ node, incarnation }: OriginRun): boolean {
    return node === this.localOrigin.node && incarnation === this.localOrigin.incarnation;
  }

  #applyRun(run: OriginRun, sink: ResultSink): void {
    const own = this.#isLocalOrigin(run);
    const origin = this.#origins.open(run.node, run.incarnation);
    const user = this.users.authorOf(run);
    this.#user = user;
    this.#sender = run;
    this.appliesForeign = !own;
    const context = this.#writeContext;
    const budget = this.level >= SHARED_BUDGET_LEVEL ? this.scripting?.running.budget : undefined;
    for (let i = 0; i < run.count; i++) {
      const seq = run.firstSeq + i;
      const fresh = origin?.admit(seq) ?? false;
      if (own && fresh) sink.beforeApply(seq);
      const isGone = user?.deleted === true;
      context.outOfMemory = context.memory.beginWrite() || this.#entryIsOutOfMemory;
      budget?.begin();
      this.writeNumber++;
      this.isApplying = true;
      const reply = this.#applyWrite(run, fresh && !isGone);
      this.isApplying = false;
      budget?.end();
      this.#effectRecorder?.endWrite(this.time);
      if (!(own && fresh)) continue;
      this.ownPops.endWrite(reply);
      sink.applied(seq, isGone ? NO_USER : reply);
    }
    this.appliesForeign = false;
  }

  /** Reads the next command or transaction, and executes it if `wanted`. */
  #applyWrite(run: OriginRun, wanted: boolean): Reply {
    const command = this.#reader.nextWrite(run.watchIndex > 0);
    const untouched = run.watchIndex === 0 || this.#isUntouchedSince(run.watchIndex);
    const runs = wanted && untouched;
    if (command !== null) return runs ? this.#applyCommand(command) : null;
    // A transaction is refused as a whole, as when EXEC is refused before it enters the log.
    const refused = runs ? this.#transactionError() : null;
    if (runs && refused === null) return this.#atomicWrites.run(this.#applyTransaction);
    this.#skipTransaction();
    return refused ?? NULL_ARRAY;
  }

  /** True if none of the current write's watched keys has changed since `watchIndex`. */
  #isUntouchedSince(watchIndex: number): boolean {
    const { db, watch } = this.#reader;
    return this.keyspace.touches.admit(db, watch.slice(1), watchIndex, this.appliedIndex);
  }

  readonly #applyTransaction = (): Reply => {
    const replies: Reply[] = [];
    const reader = this.#reader;
    this.#atomicWrites.replies = replies;
    let stop: ErrorReply | null = null;
    for (let args = reader.nextInTransaction(); args !== null; args = reader.nextInTransaction()) {
      if (stop !== null) continue;
      if (isSelect(args)) {
        replies.push(OK);
        continue;
      }
      const reply = this.#applyCommand(args, true);
      if (reply instanceof ErrorReply && this.#abortsTransaction(reply)) stop = reply;
      else replies.push(this.#holdReply(reply));
    }
    this.#atomicWrites.replies = null;
    return stop === null ? replies : execAbort(stop);
  };

  #abortsTransaction(error: ErrorReply): boolean {
    if (error instanceof ImportingReply) return this.level >= ATOMIC_IMPORT_REFUSAL_LEVEL;
    return error instanceof StopReply && this.#atomicWrites.isEnabled;
  }

  #skipTransaction(): void {
    while (this.#reader.nextInTransaction() !== null);
  }

  /** Only the origin of a transaction needs its replies. */
  #holdReply(reply: Reply): Reply {
    this.#writeContext.memory.keepReply();
    if (this.appliesForeign) return null;
    return this.#writeContext.memory.holdReply(reply, this.#readContext.memory.limits);
  }

  #transactionError(): ErrorReply | null {
    if (this.#writeContext.outOfMemory && this.#transactionNeedsMemory()) return EXEC_OUT_OF_MEMORY;
    if (this.slots.map === null) return null;
    let refused: ErrorReply | null = null;
    this.#reader.transactionHas((args) => {
      const command = this.#commands.find(args);
      refused = command === null ? null : this.slots.guard.refusal(command, args, true);
      return refused !== null;
    });
    return refused;
  }

  #transactionNeedsMemory(): boolean {
    return this.#reader.transactionHas((args) => {
      const command = this.#commands.find(args);
      if (command?.isDenyOom !== true) return this.scripting?.needsMemory(args) === true;
      // A consumer's command is checked when it runs, and its refusal undoes the transaction.
      return command.consumes === null || this.level < FULL_STORE_LEVEL;
    });
  }

  #applyCommand(args: readonly string[], inExec = false): Reply {
    const context = this.#writeContext;
    const { db } = this.#reader;
    if (this.#user === null && this.audit.takes(args, db)) return this.audit.add(args, this.time);
    if (context.db.index !== db) context.db = this.keyspace.database(db);
    const command = this.#commands.find(args);
    if (command === null) return this.#applyInternalCommand(args);
    if (this.appliesForeign && command.waits !== null) {
      for (const listener of this.#listeners.remotePop) listener();
    }
    context.permissions = this.#user === null ? null : this.#user.permissionsAt(this.level);
    if (context.permissions !== null) {
      const refusal = this.#permissionError(context.permissions, command, args, inExec);
      if (refusal !== null) return refusal;
    }
    if (context.outOfMemory && needsMemory(context, command, args)) return OUT_OF_MEMORY;
    if (inExec && command.isWrite && context.memory.isUndoTooLarge) return UNDO_TOO_LARGE;
    if (inExec && command.isDenyOom) {
      if (context.memory.isSpent) return OUT_OF_MEMORY;
      context.memory.allowFor(args);
    }
    if (command.mayBeSlow) for (const listener of this.#listeners.slowCommand) listener(args);
    if (this.#user !== null && (this.keepsPops || !this.appliesForeign)) {
      if (takesElements(command)) return this.#runPop(command, args, inExec);
      if (inExec && !this.appliesForeign && (command.isWrite || command.logged)) {
        this.ownPops.noteOtherWrite();
      }
    }
    if (command.runsScript && !inExec)
      return this.#atomicWrites.run(this.#runScript, command, args);
    return this.#runWrite(command, args, inExec);
  }

  readonly #runScript = (command: Command, args: readonly string[]): Reply =>
    this.#runWrite(command, args, false);

  #runWrite(command: Command, args: readonly string[], inExec: boolean): Reply {
    if (this.slots.map !== null) return this.#runInShard(command, args, inExec);
    return this.#execute(command, this.#writeContext, args);
  }

  /** Runs a command that is absent from the command table. */
  #applyInternalCommand(args: readonly string[]): Reply {
    const context = this.#writeContext;
    if (args[0] === EVICT) return this.#withFeedEvents(evict(context, args));
    if (args[0] === SLOTS_COMMAND && this.#user === null) return this.#changeSlots(args);
    if (args[0] === FORWARDED_COMMAND && this.#user === null && this.level >= FORWARDING_LEVEL) {
      return this.#forwardedChanges.apply(args.slice(1), this.time);
    }
    if (args[0] === POPS_COMMAND && this.#user === null && this.level >= RELIABLE_POPS_LEVEL) {
      return this.#popSettlement.apply(args, this.#sender, this.#senderSeq, context.db);
    }
    if (
      args[0] === SUBSCRIBERS_COMMAND &&
      this.#user === null &&
      this.level >= SCRIPT_SUBSCRIBERS_LEVEL
    ) {
      return this.subscribers.apply(args);
    }
    return new ErrorReply(`ERR unknown command '${args[0]!.slice(0, 128)}'`);
  }

  #runPop(command: Command, args: readonly string[], inExec: boolean): Reply {
    const context = this.#writeContext;
    const keeps = this.keepsPops && command.group === 'list' && !inExec;
    context.onPop = keeps ? this.#keepPop : this.#noteOwnPop;
    const reply = this.#runWrite(command, args, inExec);
    context.onPop = null;
    return reply;
  }

  readonly #keepPop: PopObserver = (key, place, items, movedTo) => {
    // A moved element is safe in its destination.
    if (movedTo !== undefined) return this.#noteOwnPop(key, place, items, movedTo);
    const seq = this.#senderSeq;
    const elements = items as readonly string[];
    this.keptPops.keep(this.#sender, seq, this.#writeContext.db, key, { place, elements });
    if (!this.appliesForeign) for (const listener of this.#listeners.popKept) listener(seq);
  };

  readonly #noteOwnPop: PopObserver = (key, place, items, movedTo) => {
    if (!this.appliesForeign) this.ownPops.add(this.#writeContext.db, key, place, items, movedTo);
  };

  /** The sequence number of the write that is being applied. */
  get #senderSeq(): number {
    return this.lastSeq(this.#sender.node, this.#sender.incarnation);
  }

  /** Only the reply is rewritten, so this needs no feature level. */
  #runInShard(command: Command, args: readonly string[], inExec: boolean): Reply {
    const before = this.slots.writes;
    const reply = this.#execute(command, this.#writeContext, args);
    // A script counts as one write itself.
    const hadEffects = inExec || this.slots.writes > before + 1;
    return hadEffects ? withoutRetry(reply) : reply;
  }

  #changeSlots(args: readonly string[]): Reply {
    // Libraries that another shard has accepted must load here too, whatever they cost.
    this.scripting?.running.budget.end();
    const run = (): Reply => this.slots.change(args, this.#writeContext);
    return this.#effectRecorder === null ? run() : this.#effectRecorder.withoutResync(run);
  }

  /** The error that prevents a command from running on this shard; null if it may run. */
  #refusalOfSlot(
    command: Command,
    context: CommandContext,
    args: readonly string[],
  ): ErrorReply | null {
    const { slots } = this;
    if (context.inScript && slots.guard.isLikeScript(command, args)) return null;
    const writes = context === this.#writeContext && !command.flags.includes('readonly');
    if (context.inScript) return slots.guard.refusalInScript(command, args, writes);
    return slots.guard.refusal(command, args, writes);
  }

  #execute(command: Command, context: CommandContext, args: readonly string[]): Reply {
    const { savepoint, total } = this.keyspace;
    if (!savepoint.isOpen || command.runsScript)
      return this.#executeChecked(command, context, args);
    this.#atomicWrites.beforeCommand(command);
    const before = total.bytes;
    const reply = this.#executeChecked(command, context, args);
    savepoint.size.endCommand(args, total.bytes - before);
    return reply;
  }

  #executeChecked(command: Command, context: CommandContext, args: readonly string[]): Reply {
    const onRead = this.#readObserver;
    if (this.slots.map !== null) {
      const refused = this.#refusalOfSlot(command, context, args);
      if (refused !== null) return refused;
      if (context === this.#writeContext) this.slots.beforeWrite(command);
    }
    if (onRead !== null && command.flags.includes('readonly')) onRead(command, args);
    if (context.db.hasReadOnlyKeys) {
      const refused = this.imports.refusalOf(command, args, context.db);
      if (refused !== null) return refused;
    }
    if (this.keyspace.feeds === null) return this.#executeWithEffects(command, context, args);
    const refused = this.feeds.refusalOf(command, args, context.db.index, this.level);
    return refused ?? this.#withFeedEvents(this.#executeWithEffects(command, context, args));
  }

  /** Appends the events of the command that has just returned `reply`. */
  #withFeedEvents(reply: Reply): Reply {
    const { recorder } = this.feeds;
    if (recorder.hasEvents) recorder.appendEvents(this.#effectRecorder);
    return reply;
  }

  #executeWithEffects(command: Command, context: CommandContext, args: readonly string[]): Reply {
    const effects = context === this.#writeContext ? this.#effectRecorder : null;
    if (effects === null) return execute(command, context, args, this.#onBug);
    effects.begin(command, context, args);
    const reply = execute(command, context, args, this.#onBug);
    effects.end(command, context, args, reply);
    return reply;
  }

  /** Runs at time 0, because the import source decides what has expired and sends its own times. */
  #runImported(args: readonly string[], db: number): Reply {
    const context = this.#writeContext;
    const { db: before, now } = context;
    const clock = this.level < CHECKED_IMPORT_LEVEL ? 0 : now;
    Object.assign(context, { db: this.keyspace.database(db), now: 0, clock });
    const reply = this.#execute(this.#commands.find(args)!, context, args);
    Object.assign(context, { db: before, now, clock: now });
    return reply;
  }

  /** The user may have been changed after the node that received the command accepted it. */
  #permissionError(
    user: Permissions,
    command: Command,
    args: readonly string[],
    inExec: boolean,
  ): ErrorReply | null {
    if (!arityMatches(command, args.length)) return wrongArity(command.name);
    const denial = user.denial(command, args, this.#writeContext.db.index);
    if (denial === null) {
      if (this.level < CHECKED_IMPORT_LEVEL) return null;
      return importRefusal(user, command, args, this.#commands);
    }
    this.#reportDenial(user, command, args, denial, inExec ? 'multi' : 'toplevel');
    return inExec ? noPermissionInExec(denial) : noPermission(user, command, denial);
  }
}
