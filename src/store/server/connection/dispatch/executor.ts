// Runs reads and server commands on this node, and counts every command: INFO commandstats,
// COMMANDLOG and LATENCY. Writes run in the machine and are only counted here.

import type { Clock } from '../../../../platform/time/clock.js';
import { Rng } from '../../../base/rng.js';
import { noPermissionInExec } from '../../../commands/permissions.js';
import type { Command } from '../../../commands/spec.js';
import type { ReadObserver } from '../../../machine/machine.js';
import type { Group } from '../../../replica/group.js';
import { encodedBytes, encodedRequestBytes } from '../../../resp/encoder.js';
import { ErrorReply, OK, type Reply } from '../../../resp/reply.js';
import { recordDenial } from '../../acl/denials.js';
import type { Client } from '../../client.js';
import { DEFERRED, NO_REPLY, type ServerResult } from '../../command.js';
import { Profiler } from '../../inspect/profiler.js';
import { type CommandLog, reaches } from '../../monitoring/command-log.js';
import { redact, redactAction } from '../../monitoring/redaction.js';
import { CommandStats, type ServerStats } from '../../monitoring/stats.js';
import type { Server } from '../../server.js';
import type { Settings } from '../../settings/settings.js';
import type { WriteAction } from '../../write-actions.js';
import type { QueuedRead } from '../io/reply-queue.js';
import { CHEAP_COMMAND_MICROS, type TimeSlices } from '../io/time-slices.js';
import type { CommandEntry } from './command-table.js';

export class Executor {
  readonly stats: ServerStats;
  readonly profiler: Profiler;
  /** The time of the cluster as of this turn, ms since 1970. */
  now: number;
  readonly #server: Server;
  readonly #clock: Clock;
  readonly #group: Group;
  readonly #settings: Settings;
  readonly #slices: TimeSlices;
  readonly #rng: Rng;
  /** Keys that expired by this time are gone for all clients. Updated once per turn. */
  #safeExpiryTime = 0;
  /** The restricted client whose read is running, so that ACL denials can be attributed. */
  reader: Client | null = null;
  /** Audited actions of the scripts in the write that is being applied. */
  readonly scriptActions: WriteAction[] = [];
  /** Monotonic ms at which the last read of this turn ended; 0 when none did. */
  #lastReadEnd = 0;

  /** `seed` is for reads that choose at random (RANDOMKEY); any safe integer. */
  constructor(server: Server, slices: TimeSlices, seed: number) {
    this.stats = server.stats;
    this.profiler = Profiler.of(server);
    this.#server = server;
    this.#clock = server.clock;
    this.#group = server.group;
    this.now = server.group.now();
    this.#settings = server.settings;
    this.#slices = slices;
    this.#rng = new Rng(seed);
  }

  /** Call it before commands run in a new turn; returns the time. */
  beginTurn(): number {
    this.now = this.#group.now();
    this.#safeExpiryTime = this.#group.safeExpiryTime(this.now);
    this.#lastReadEnd = 0;
    return this.now;
  }

  /**
   * Runs a read. If it directly `follows` another read, that read's end time is reused as its start
   * time, which saves a clock call.
   */
  read(
    client: Client,
    entry: CommandEntry,
    args: readonly string[],
    db: number,
    follows = false,
  ): Reply {
    const command = entry.data!;
    const reusesTime = follows && this.#lastReadEnd !== 0;
    const started = reusesTime ? this.#lastReadEnd : this.#clock.monotonic();
    const reply = client.metadata.noTouch
      ? this.#readWithoutTouch(client, command, args, db)
      : this.#readAsClient(client, command, args, db);
    this.#lastReadEnd = this.#clock.monotonic();
    const micros = (this.#lastReadEnd - started) * 1000;
    this.record(client, entry, micros, reply instanceof ErrorReply, args, db);
    this.noteSizes(client, entry, args, reply, db);
    if (this.profiler.isActive) this.profiler.record(client, command, args, db, micros);
    return reply;
  }

  /**
   * Runs a write that changes nothing, or a script that may write, as an optimistic read.
   * Returns undefined and counts nothing if the script needs the log.
   */
  tryRead(
    client: Client,
    entry: CommandEntry,
    args: readonly string[],
    db: number,
  ): Reply | undefined {
    if (!entry.runsScript) return this.read(client, entry, args, db);
    const { keyspace, scripting } = this.#group.machine;
    const { hits, misses } = keyspace.stats;
    const started = this.#clock.monotonic();
    const reply = scripting!.running.runOptimistically(() =>
      this.#readAsClient(client, entry.row, args, db),
    );
    this.#lastReadEnd = this.#clock.monotonic();
    const micros = (this.#lastReadEnd - started) * 1000;
    if (reply === undefined) {
      this.#slices.charge(client.activity, micros);
      keyspace.stats.hits = hits;
      keyspace.stats.misses = misses;
    } else {
      this.record(client, entry, micros, false, args, db);
      this.noteSizes(client, entry, args, reply, db);
      if (this.profiler.isActive) this.profiler.record(client, entry.row, args, db, micros);
    }
    return reply;
  }

  readQueued(client: Client, read: QueuedRead, follows: boolean): Reply {
    // The node may have been quarantined since the read was queued.
    const { quarantine } = this.#group;
    if (quarantine !== null) return quarantine;
    if (read.task !== null) return read.task();
    if (read.hasRun) return this.#readAgain(client, read);
    return this.read(client, read.entry, read.args, read.db, follows);
  }

  /**
   * Allows speculative reads only for clients with cheap commands and no pushes. A push about a
   * later change could otherwise overtake the reply.
   */
  mayReadEarly({ activity, tracking, subscribed }: Client): boolean {
    if (this.#slices.over || activity.meanMicros >= CHEAP_COMMAND_MICROS) return false;
    return tracking === null && !subscribed && this.#group.machine.keyspace.onMiss === null;
  }

  /** Repeats a speculative read, without counting it twice in the statistics. */
  #readAgain(client: Client, { entry, args, db }: QueuedRead): Reply {
    const { stats } = this.#group.machine.keyspace;
    const { hits, misses } = stats;
    const started = this.#clock.monotonic();
    const reply = this.#readWithoutTouch(client, entry.data!, args, db);
    this.#lastReadEnd = this.#clock.monotonic();
    this.#slices.charge(client.activity, (this.#lastReadEnd - started) * 1000);
    stats.hits = hits;
    stats.misses = misses;
    return reply;
  }

  /** Wraps `task` so that its reads are reported to `observer`. */
  observed(observer: ReadObserver, task: () => Reply): () => Reply {
    const { machine } = this.#group;
    return () => {
      machine.observeReads(observer);
      const reply = task();
      machine.observeReads(null);
      return reply;
    };
  }

  #readAsClient(client: Client, command: Command, args: readonly string[], db: number): Reply {
    const { machine } = this.#group;
    const { permissions } = client.user;
    // Keep the seed a small integer, which V8 does not allocate on the heap.
    const seed = this.#rng.uint32() >>> 2;
    const { expiresOnRead } = this.#server;
    const { now } = this;
    const goneBy = client.readMode.isLocal || expiresOnRead ? now : this.#safeExpiryTime;
    if (expiresOnRead) this.#group.entries.expireNow();
    if (permissions === null) return machine.read(command, args, db, now, seed, null, goneBy);
    this.reader = client;
    const reply = machine.read(command, args, db, now, seed, permissions, goneBy);
    this.reader = null;
    return reply;
  }

  /** CLIENT NO-TOUCH: the access stamps of keys stay as they are. */
  #readWithoutTouch(client: Client, command: Command, args: readonly string[], db: number): Reply {
    const { keyspace } = this.#group.machine;
    const { markAccess } = keyspace;
    keyspace.markAccess = (stamp) => stamp;
    const reply = this.#readAsClient(client, command, args, db);
    keyspace.markAccess = markAccess;
    return reply;
  }

  /** The error for a command queued by MULTI that the user may no longer run, or null. */
  denialInExec(client: Client, { row }: CommandEntry, args: readonly string[]): ErrorReply | null {
    const { permissions } = client.user;
    const denial = permissions?.denial(row, args, client.db) ?? null;
    if (denial === null) return null;
    recordDenial(this.#server, client, permissions!, row, args, denial, 'multi');
    return noPermissionInExec(denial);
  }

  runServerCommand(client: Client, entry: CommandEntry, args: readonly string[]): ServerResult {
    this.#lastReadEnd = 0;
    const started = this.#clock.monotonic();
    let result: ServerResult;
    try {
      result = entry.server!.serve(client, args, this.#server);
    } catch (error) {
      if (!(error instanceof ErrorReply)) throw error;
      result = error;
    }
    const micros = (this.#clock.monotonic() - started) * 1000;
    // A deferred command enters the slow log when it replies.
    const noted = result === DEFERRED ? null : args;
    this.record(client, entry, micros, result instanceof ErrorReply, noted);
    if (result !== DEFERRED) this.noteSizes(client, entry, args, result === NO_REPLY ? '' : result);
    if (this.profiler.isActive && noted !== null) {
      this.profiler.record(client, entry.row, args, client.db, micros);
    }
    this.noteAction(client, entry, args, result);
    return result;
  }

  /** Reports an audited command to Server.onAction, once the command has its reply. */
  noteAction(
    client: Client,
    { server: command }: CommandEntry,
    args: readonly string[],
    result: ServerResult,
  ): void {
    if (command?.audited !== true || result === DEFERRED) return;
    const { isReserved } = this.#server.group.machine.privileges;
    const shown = redactAction(command, args, result === NO_REPLY ? OK : result, isReserved);
    this.#server.onAction(client, shown.args, shown.reply);
  }

  /** Counts a command that ran for `micros`; `args` null keeps it out of the slowlog. */
  record(
    client: Client,
    entry: CommandEntry,
    micros: number,
    failed: boolean,
    args: readonly string[] | null,
    db = client.db,
  ): void {
    const stats = entry.stats ?? this.#createStats(entry);
    stats.calls++;
    stats.micros += micros;
    if (failed) stats.failed++;
    this.stats.commandsProcessed++;
    this.#slices.charge(client.activity, micros);
    if (this.#settings.values.latencyTracking) stats.latency.record(micros);
    if (args !== null) this.noteRunTime(client, entry, micros, args, db);
  }

  /** Counts a command that was refused. */
  reject(entry: CommandEntry): void {
    (entry.stats ?? this.#createStats(entry)).rejected++;
  }

  /** Records a slow command in SLOWLOG and LATENCY. */
  noteRunTime(
    client: Client,
    entry: CommandEntry,
    micros: number,
    args: readonly string[],
    db = client.db,
  ): void {
    if (!this.isSlow(micros)) return;
    const { slowlog, latency } = this.#server.instruments;
    this.#log(slowlog, micros, client, entry, args, db);
    latency.note(entry.fast ? 'fast-command' : 'command', micros / 1000, this.now);
  }

  /** Records a command with a large request or reply in COMMANDLOG. */
  noteSizes(
    client: Client,
    entry: CommandEntry,
    args: readonly string[],
    reply: Reply,
    db = client.db,
  ): void {
    const requestBytes = encodedRequestBytes(args);
    if (!this.isLarge(requestBytes, reply)) return;
    const { largeRequests, largeReplies } = this.#server.instruments;
    this.#log(largeRequests, requestBytes, client, entry, args, db);
    this.#log(largeReplies, encodedBytes(reply), client, entry, args, db);
  }

  #log(
    log: CommandLog,
    value: number,
    client: Client,
    entry: CommandEntry,
    args: readonly string[],
    db: number,
  ): void {
    if (entry.skipSlowlog) return;
    const { isReserved } = this.#server.group.machine.privileges;
    log.note(redact(entry.server ?? entry.data, args, isReserved), value, client, this.now, db);
  }

  /** True if the request or the reply reaches its COMMANDLOG threshold. */
  isLarge(requestBytes: number, reply: Reply): boolean {
    const { commandlogRequestLargerThan, commandlogReplyLargerThan } = this.#settings.values;
    if (reaches(requestBytes, commandlogRequestLargerThan)) return true;
    return commandlogReplyLargerThan >= 0 && encodedBytes(reply) >= commandlogReplyLargerThan;
  }

  /** True if the run time reaches the SLOWLOG or LATENCY threshold. */
  isSlow(micros: number): boolean {
    const { slowlogLogSlowerThan, latencyMonitorThreshold } = this.#settings.values;
    if (reaches(micros, slowlogLogSlowerThan)) return true;
    return latencyMonitorThreshold > 0 && micros >= latencyMonitorThreshold * 1000;
  }

  #createStats(entry: CommandEntry): CommandStats {
    entry.stats = new CommandStats(entry.route);
    this.stats.commands.set(entry.name, entry.stats);
    return entry.stats;
  }
}
