// Checks the replies that clients received against the committed log. The log is the order of all
// writes, so the check is exact:
// - An acknowledged write is in the log once, with the reply of a sequential replay. A refused
//   write is not in it. A write with an unknown outcome is in it at most once. A SET NX that fails
//   may bypass the log, and is then checked as a read that finds the key.
// - An operation that was answered before another one was sent comes before it.
// - A write that got UNKNOWN comes before every write that was sent a write timeout later.
// - A read's reply is that of the replay at some point between the operations answered before the
//   read was sent and the read's own return. At a lone member keys may have expired since then, up
//   to the time of the next write.

import type { LogRecord } from '../../../src/store/base/log-entry.js';
import { isDefinite } from '../../harness/definite-errors.js';
import type { Operation } from './client.js';
import { read as asRead, MOSTLY_READING } from './operations.js';
import { Replay, type ReplayedWrite } from './replay.js';

const NULL_ARRAY = '*-1\r\n';
const NULL_STRING = '$-1\r\n';
const UNKNOWN = /^-UNKNOWN /;

/** A write's position is its entry's index times this limit, plus its number within the entry. */
const WRITES_PER_ENTRY_MAX = 2 ** 20;
/** Limits the time span searched between two entries, which can be hours after a restart. */
const EARLY_MS_MAX = 5000;

export interface Verdict {
  acknowledged: number;
  definite: number;
  unknown: number;
  /** Writes with an unknown outcome that were executed. */
  unknownExecuted: number;
  reads: number;
  lost: number;
  duplicated: number;
  stale: number;
  /** Other wrong answers. */
  wrong: number;
  /** Descriptions of the first violations. */
  findings: string[];
}

interface LoggedWrite {
  position: number;
  reply: string;
  count: number;
}

export class Witness {
  readonly verdict: Verdict = {
    acknowledged: 0,
    definite: 0,
    unknown: 0,
    unknownExecuted: 0,
    reads: 0,
    lost: 0,
    duplicated: 0,
    stale: 0,
    wrong: 0,
    findings: [],
  };
  readonly replay: Replay;
  /** Results of pop attempts for blocked clients, in log order. */
  readonly pops: string[] = [];
  /** PUBLISH operations, in log order. */
  readonly published: Operation[] = [];
  readonly #luaBinary: Uint8Array | null;
  #history: readonly Operation[];
  readonly #log: readonly (LogRecord | null)[];
  readonly #committedAt: readonly number[];
  readonly #writes = new Map<string, Operation>();
  readonly #found = new Map<string, LoggedWrite>();
  #position = 0;
  #valueBefore: string | null = null;
  /** Reads without a position yet, in the order sent. */
  #reads: Operation[] = [];
  readonly #earliestPositions = new Map<Operation, number>();

  constructor(
    history: readonly Operation[],
    log: readonly (LogRecord | null)[],
    committedAt: readonly number[],
    luaBinary: Uint8Array | null,
  ) {
    this.#history = history;
    this.#log = log;
    this.#committedAt = committedAt;
    this.#luaBinary = luaBinary;
    this.replay = new Replay(luaBinary);
    for (const operation of history) {
      if (operation.plan.kind !== 'read') this.#writes.set(operation.identity, operation);
    }
    this.replay.onWrite = (unit) => this.#recordWrite(unit);
    this.replay.onBefore = (identity) => this.#captureWatchedValue(identity);
  }

  /**
   * First checks the writes, since they limit where reads can be. Then replays again with the
   * reads.
   */
  verify(writeTimeoutMs: number): Verdict {
    this.#placeWrites();
    this.#history = this.#history.map((operation) => this.#asReadIfUnlogged(operation));
    this.#checkWrites();
    this.#checkLateWrites(writeTimeoutMs);
    this.#checkReads();
    return this.verdict;
  }

  #placeWrites(): void {
    for (const record of this.#log) {
      if (record === null) continue;
      this.#position = record.index * WRITES_PER_ENTRY_MAX;
      this.replay.apply(record);
    }
  }

  #asReadIfUnlogged(operation: Operation): Operation {
    const [name, key, , option] = operation.plan.commands[0]!;
    const hasFailed = name === 'SET' && option === 'NX' && operation.reply === NULL_STRING;
    if (!hasFailed || this.#found.has(operation.identity)) return operation;
    return { ...operation, plan: asRead(['EXISTS', key!]), reply: ':1\r\n' };
  }

  /** The value that a transaction under WATCH finds at its position in the log. */
  #captureWatchedValue(identity: string): void {
    const operation = this.#writes.get(identity);
    const guarded = operation !== undefined && operation.watched !== null;
    this.#valueBefore = guarded
      ? this.replay.read(['GET', operation.plan.key], operation.user)
      : null;
  }

  /** A node may push a popped element back, once. No client may then have received that pop. */
  #undoPop(identity: string): boolean {
    const [name, ...words] = identity.trim().split(' ');
    const reply = `*2\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join('')}`;
    const at = name === 'LPUSH' ? this.pops.lastIndexOf(reply) : -1;
    if (at >= 0) this.pops.splice(at, 1);
    return at >= 0;
  }

  #recordWrite(unit: ReplayedWrite): void {
    this.#position++;
    // An empty transaction stands in for an abandoned write.
    if (!unit.ran || unit.identity === '') return;
    const operation = this.#writes.get(unit.identity);
    if (operation === undefined) {
      if (unit.identity.startsWith('BLPOP ')) {
        if (unit.reply !== NULL_ARRAY) this.pops.push(unit.reply);
        return;
      }
      if (this.#undoPop(unit.identity)) return;
      // A script that only reads may go through the log. It is checked as a read.
      if (unit.identity.startsWith(`EVAL ${MOSTLY_READING} `)) return;
      // Nodes send these: evictions, the first password, and edited settings.
      if (/^(?:EVICT|CONFIG SET|ACL SETUSER) /.test(unit.identity)) return;
      this.#reportViolation('wrong', null, `the log has ${unit.identity}, which no client sent`);
      return;
    }
    if (unit.user !== null && unit.user !== operation.user) {
      this.#reportViolation('wrong', operation, `in the log as a write of ${unit.user}`);
    }
    const held = unit.reply !== NULL_ARRAY;
    if (this.#valueBefore !== null && held && this.#valueBefore !== operation.watched) {
      this.#reportViolation('wrong', operation, `EXEC ran on ${this.#valueBefore}`);
    }
    const known = this.#found.get(unit.identity);
    if (known !== undefined && !wasAborted(operation, known.reply)) {
      known.count++;
      this.#reportViolation('duplicated', operation, `applied ${known.count} times`);
      return;
    }
    if (unit.identity.startsWith('PUBLISH ')) this.published.push(operation);
    this.#found.set(unit.identity, { position: this.#position, reply: unit.reply, count: 1 });
  }

  #checkWrites(): void {
    for (const operation of this.#history) {
      if (operation.plan.kind === 'read') continue;
      const found = this.#found.get(operation.identity);
      const { reply } = operation;
      if (reply === null || UNKNOWN.test(reply)) {
        this.verdict.unknown++;
        if (found !== undefined) this.verdict.unknownExecuted++;
      } else if (
        found !== undefined &&
        !(wasAborted(operation, found.reply) && isDefinite(reply))
      ) {
        this.verdict.acknowledged++;
        if (reply !== found.reply) this.#wrongReply(operation, found.reply);
      } else if (isDefinite(reply)) {
        this.verdict.definite++;
      } else if (reply === NULL_ARRAY && operation.watched !== null) {
        // The node saw that the watched key had changed, and aborted without proposing an entry.
        this.verdict.acknowledged++;
      } else {
        this.#reportViolation('lost', operation, 'acknowledged and not in the log');
      }
    }
    this.#checkOrder();
  }

  #wrongReply(operation: Operation, expected: string): void {
    if (isDefinite(operation.reply!)) {
      this.#reportViolation('wrong', operation, 'refused as not executed, but executed');
    } else if (!operation.identity.startsWith('PUBLISH ')) {
      // The replay does not know how many clients subscribe.
      this.#reportViolation('wrong', operation, `the replay's reply is ${expected}`);
    }
  }

  /** Checks real time, and the order within each connection. */
  #checkOrder(): void {
    const placed = this.#history.filter(({ plan, identity }) => {
      return plan.kind !== 'read' && this.#found.has(identity);
    });
    const byReturn = placed.filter(isAnswered).sort((a, b) => a.returnedAt - b.returnedAt);
    const byConnection = new Map<number, number>();
    let at = 0;
    let highest = 0;
    for (const operation of placed) {
      while (at < byReturn.length && byReturn[at]!.returnedAt < operation.invokedAt) {
        highest = Math.max(highest, this.#positionOf(byReturn[at]!));
        at++;
      }
      const position = this.#positionOf(operation);
      if (position < highest) {
        this.#reportViolation(
          'wrong',
          operation,
          'in the log before an operation that was answered before this one was sent',
        );
      }
      const previous = byConnection.get(operation.connection) ?? 0;
      if (position < previous)
        this.#reportViolation('wrong', operation, 'not in the order of its connection');
      byConnection.set(operation.connection, position);
    }
  }

  #checkLateWrites(writeTimeoutMs: number): void {
    let newestSentAt = 0;
    // The map is in log order.
    for (const identity of this.#found.keys()) {
      const write = this.#writes.get(identity)!;
      if (!isAnswered(write) && write.returnedAt + 1000 * writeTimeoutMs < newestSentAt) {
        this.#reportViolation('wrong', write, 'abandoned, but applied after a much newer write');
      }
      newestSentAt = Math.max(newestSentAt, write.invokedAt);
    }
  }

  #positionOf(operation: Operation): number {
    return this.#found.get(operation.identity)!.position;
  }

  /** Replays the log again and tries at each position the reads that may be there. */
  #checkReads(): void {
    this.#reads = this.#history.filter((each) => each.plan.kind === 'read' && isAnswered(each));
    this.#dropRefusedReads();
    this.#computeEarliestPositions();
    const replay = new Replay(this.#luaBinary);
    replay.onWrite = () => {
      this.#position++;
      this.#tryReads(replay);
    };
    this.#position = 0;
    this.#tryReads(replay);
    for (const record of this.#log) {
      if (record === null) continue;
      if (replay.isAlone) this.#tryReadsBefore(replay, record);
      this.#dropLate(record.index);
      this.#position = record.index * WRITES_PER_ENTRY_MAX;
      replay.apply(record);
      if (record.kind !== 'batch') this.#tryReads(replay);
    }
    for (const read of this.#reads) {
      this.#reportViolation('stale', read, 'not a reply of any state it may have seen');
    }
  }

  #dropRefusedReads(): void {
    this.#reads = this.#reads.filter((read) => {
      if (!isDefinite(read.reply!)) return true;
      this.verdict.definite++;
      return false;
    });
    this.verdict.reads = this.#reads.length;
  }

  /**
   * A read must see every write answered before it was sent, and earlier ones of its connection.
   */
  #computeEarliestPositions(): void {
    const answered = this.#history
      .filter((each) => {
        return each.plan.kind !== 'read' && isAnswered(each) && this.#found.has(each.identity);
      })
      .sort((a, b) => a.returnedAt - b.returnedAt);
    let at = 0;
    let highest = 0;
    for (const read of this.#reads) {
      while (at < answered.length && answered[at]!.returnedAt < read.invokedAt) {
        highest = Math.max(highest, this.#positionOf(answered[at]!));
        at++;
      }
      this.#earliestPositions.set(read, highest);
    }
    const own = new Map<number, number>();
    for (const operation of this.#history) {
      const { connection } = operation;
      if (operation.plan.kind !== 'read') {
        const found = this.#found.get(operation.identity);
        if (found !== undefined && isAnswered(operation)) own.set(connection, found.position);
        continue;
      }
      const floor = this.#earliestPositions.get(operation);
      if (floor !== undefined) {
        this.#earliestPositions.set(operation, Math.max(floor, own.get(connection) ?? 0));
      }
    }
  }

  /**
   * Accepts each read that may be at this position and has the reply of this state, in the order
   * they were sent.
   */
  #tryReads(replay: Replay): void {
    if (this.#reads.length === 0) return;
    const committedAt = this.#committedAt[replay.index] ?? 0;
    const behind = new Set<number>();
    let earliestReturn = Number.POSITIVE_INFINITY;
    let placed = false;
    for (const read of this.#reads) {
      // A read that returned before this one was sent has no position yet.
      if (earliestReturn < read.invokedAt) break;
      const may =
        this.#earliestPositions.get(read)! <= this.#position && read.returnedAt >= committedAt;
      if (may && !behind.has(read.connection)) {
        if (replay.read(read.plan.commands[0]!, read.user) === read.reply) {
          this.#earliestPositions.delete(read);
          placed = true;
          continue;
        }
      }
      behind.add(read.connection);
      earliestReturn = Math.min(earliestReturn, read.returnedAt);
    }
    if (placed) this.#reads = this.#reads.filter((read) => this.#earliestPositions.has(read));
  }

  /**
   * On a single node, reads see keys expire between entries. An entry without writes can be older
   * than such a read: after a restart, the leader's first entry repeats the last time of the log.
   */
  #tryReadsBefore(replay: Replay, record: LogRecord): void {
    this.#tryReadsUntil(replay, record.time);
    if (record.kind === 'batch' || this.#lateReads(record.index).length === 0) return;
    const { time } = replay;
    const write = this.#log.slice(record.index).find((later) => later?.kind === 'batch');
    this.#tryReadsUntil(replay, write?.time ?? Number.POSITIVE_INFINITY);
    replay.time = time;
  }

  /** Tries each time up to `end`. */
  #tryReadsUntil(replay: Replay, end: number): void {
    const first = Math.max(replay.time + 1, replay.keyspace.nextDeadline());
    for (let time = first; time <= Math.min(end, first + EARLY_MS_MAX); time++) {
      replay.time = time;
      this.#tryReads(replay);
    }
  }

  /** A read that returned before this entry was committed cannot have seen it. */
  #lateReads(index: number): Operation[] {
    const at = this.#committedAt[index] ?? 0;
    return this.#reads.filter(({ returnedAt }) => returnedAt < at);
  }

  #dropLate(index: number): void {
    const late = this.#lateReads(index);
    if (late.length === 0) return;
    for (const read of late) {
      this.#reportViolation('stale', read, `not a reply of any state before entry ${index}`);
      this.#earliestPositions.delete(read);
    }
    this.#reads = this.#reads.filter((read) => this.#earliestPositions.has(read));
  }

  #reportViolation(
    kind: 'lost' | 'duplicated' | 'stale' | 'wrong',
    operation: Operation | null,
    what: string,
  ): void {
    this.verdict[kind]++;
    if (this.verdict.findings.length >= 5) return;
    const asked =
      operation === null ? '' : describe(operation, this.#earliestPositions.get(operation));
    this.verdict.findings.push(`${kind}: ${what} ${asked}`.replaceAll('\r\n', ' '));
  }
}

/** A write with an unknown outcome may take effect after its reply. */
function isAnswered({ reply }: Operation): boolean {
  return reply !== null && !UNKNOWN.test(reply);
}

function describe(operation: Operation, floor: number | undefined): string {
  const { plan, identity, invokedAt, returnedAt, reply, client, connection } = operation;
  const text = (identity || plan.commands.join(' ')).slice(0, 200);
  const who = `client ${client} connection ${connection}`;
  const place = floor === undefined ? '' : ` floor ${floor / WRITES_PER_ENTRY_MAX}`;
  const at = `${invokedAt / 1000} to ${returnedAt / 1000} ms`;
  return `(${who}: ${text} at ${at}${place}, answered ${reply?.slice(0, 200)})`;
}

/** A node may propose a transaction again after WATCH has aborted it in the log. */
function wasAborted({ watched }: Operation, replyInLog: string): boolean {
  return watched !== null && replyInLog === NULL_ARRAY;
}
