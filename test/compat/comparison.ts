// Sends the same commands to a real redis-server and to our own, compares the replies one by one,
// and the data at the end:
//
//   const comparison = await Comparison.start();     // in beforeAll, if HAS_REDIS
//   await comparison.compare([['set', 'k', '1'], ['incr', 'k']]);
//   await comparison.differential({ generators: [command('incr', key)], runs: 200, seed: 1 });
//
// Arguments are byte strings (latin1). Comparison.stop() in afterAll.

import * as fc from 'fast-check';
import { dataCommands } from '../../src/store/commands/registry.js';
import { IS_VALKEY } from '../harness/redis-server.js';
import { SCALE, tries } from '../harness/scale.js';
import { Oracle } from './oracle.js';
import { type Order, type Protocol, type ReplyTree, render, treeOfReply } from './resp-tree.js';
import { Subject } from './subject.js';
import { isRejectedDifferently, isStoredDifferently } from './valkey-differences.js';

export type Command = readonly string[];

export interface CompareOptions {
  /** Overrides the UNORDERED table. Return undefined to use the table. */
  readonly order?: (args: Command) => Order | undefined;
  /** Replies that are not compared at all (the command still runs on both sides). */
  readonly ignore?: (args: Command) => boolean;
  /** Largest allowed difference of two integer replies; 0 by default. */
  readonly tolerance?: (args: Command) => number;
  readonly protocol?: Protocol;
  /**
   * Runs the commands in a transaction, where Redis 7.2 freezes its clock, and gives Helios the
   * same time. Each command must have a valid number of arguments.
   */
  readonly frozen?: boolean;
  /** Keeps the data of earlier commands; otherwise both sides start empty. */
  readonly keep?: boolean;
}

export interface DifferentialOptions extends CompareOptions {
  /** One of these is chosen at random for each command of a sequence. */
  readonly generators: readonly fc.Arbitrary<Command>[];
  /** Number of sequences. */
  readonly runs: number;
  readonly seed: number;
  /** Longest sequence; 30 by default. */
  readonly length?: number;
  /** Run before each sequence, on both sides. */
  readonly setup?: readonly Command[];
}

/** Commands shown before the one that differs. */
const CONTEXT_COMMANDS_MAX = 60;
/** A known difference has ended the comparison of a sequence. */
const DIVERGED = 'diverged';
const CLOCK_KEY = '__clock__';

const UNORDERED: Readonly<Record<string, Order>> = {
  keys: 'items',
  smembers: 'items',
  sinter: 'items',
  sunion: 'items',
  sdiff: 'items',
  hkeys: 'items',
  hvals: 'items',
  hgetall: 'pairs',
  scan: 'deep',
  sscan: 'deep',
};

const VERSION_7_2_FIELDS = /\$(?:radix-tree-nodes|entries-read|lag)\W+(?:-?\d+|_)/g;
const VERSION_DEPENDENT_FIELDS =
  / ?\$(?:radix-tree-nodes|seen-time|active-time|idle|inactive|entries-read|lag)\W+(?:-?\d+|_)|\d{13}(-\d+)?/g;

/** Commands that read the whole value of a key, by type. */
const READERS: Readonly<Record<string, (key: string) => Command>> = {
  string: (key) => ['get', key],
  list: (key) => ['lrange', key, '0', '-1'],
  set: (key) => ['smembers', key],
  hash: (key) => ['hgetall', key],
  zset: (key) => ['zrange', key, '0', '-1', 'withscores'],
  stream: (key) => ['xinfo', 'stream', key, 'full', 'count', '0'],
};

export class Comparison {
  readonly oracle: Oracle;
  readonly subject = new Subject();
  #protocol: Protocol = 2;

  private constructor(oracle: Oracle) {
    this.oracle = oracle;
  }

  static async start(): Promise<Comparison> {
    return new Comparison(await Oracle.start());
  }

  stop(): Promise<void> {
    return this.oracle.stop();
  }

  async reset(): Promise<void> {
    await this.oracle.send([['flushall'], ['select', '0']]);
    this.subject.reset();
  }

  /**
   * Runs the commands on both sides. Throws, listing the sequence, if a reply or the final data
   * differs.
   */
  async compare(commands: readonly Command[], options: CompareOptions = {}): Promise<void> {
    const difference = await this.difference(commands, options);
    if (difference !== null) throw new Error(difference);
  }

  /** Compares random sequences. On failure, reports the smallest differing sequence found. */
  async differential(options: DifferentialOptions): Promise<void> {
    const sequence = fc.array(fc.oneof(...options.generators), {
      minLength: 1,
      maxLength: options.length ?? 30,
      size: 'max',
    });
    const property = fc.property(sequence, async (commands) => {
      await this.compare([...(options.setup ?? []), ...commands], options);
    });
    const settings = { numRuns: tries(options.runs), seed: options.seed + SCALE - 1 };
    await fc.assert(property, settings);
  }

  /** Null when both sides agree; otherwise a description. */
  async difference(commands: readonly Command[], options: CompareOptions): Promise<string | null> {
    if (!options.keep) await this.reset();
    await this.#speak(options.protocol ?? 3);
    const found = await this.#run(options.frozen ? withPersist(commands) : commands, options);
    if (found !== null) return found === DIVERGED ? null : found;
    const readers = [['select', '0'], ['keys', '*'], ...this.#readers()];
    const left = await this.#run(readers, { ...options, frozen: false });
    return left === null ? null : `${formatCommands(commands)}\nthen the data differ:\n${left}`;
  }

  async #run(commands: readonly Command[], options: CompareOptions): Promise<string | null> {
    const expected = options.frozen ? await this.#frozen(commands) : await this.#plain(commands);
    for (let i = 0; i < commands.length; i++) {
      const args = commands[i]!;
      const actual = treeOfReply(this.subject.execute(args), this.#protocol);
      if (options.ignore?.(args) || this.#agree(args, expected[i]!, actual, options)) continue;
      if (IS_VALKEY && isStoredDifferently(args, expected[i]!, actual)) continue;
      if (IS_VALKEY && isRejectedDifferently(args[0]!, expected[i]!, actual)) {
        if (dataCommands.find(args)?.flags.includes('write')) return DIVERGED;
        continue;
      }
      const order = orderOf(args, options);
      return (
        `${formatCommands(commands.slice(Math.max(0, i - CONTEXT_COMMANDS_MAX), i + 1))}\n` +
        `  oracle: ${render(expected[i]!, order)}\n  ours:   ${render(actual, order)}`
      );
    }
    return null;
  }

  #plain(commands: readonly Command[]): Promise<ReplyTree[]> {
    this.subject.now = Date.now();
    return this.oracle.send(commands);
  }

  async #frozen(commands: readonly Command[]): Promise<ReplyTree[]> {
    const ttl = 100_000;
    const probe = [
      ['set', CLOCK_KEY, '', 'px', String(ttl)],
      ['pexpiretime', CLOCK_KEY],
      ['del', CLOCK_KEY],
    ];
    const replies = await this.oracle.send([['multi'], ...probe, ...commands, ['exec']]);
    const results = replies.at(-1)!;
    if (results.kind !== '*') throw new Error(`transaction refused:\n${formatCommands(commands)}`);
    this.subject.now = Number(results.items[1]!.text) - ttl;
    return results.items.slice(probe.length);
  }

  #agree(args: Command, expected: ReplyTree, actual: ReplyTree, options: CompareOptions): boolean {
    const order = orderOf(args, options);
    if (this.#comparable(expected, order) === this.#comparable(actual, order)) return true;
    const tolerance = options.tolerance?.(args) ?? 0;
    if (tolerance === 0 || expected.kind !== ':' || actual.kind !== ':') return false;
    return Math.abs(Number(expected.text) - Number(actual.text)) <= tolerance;
  }

  /**
   * Masks known differences. Helios streams are not radix trees, so node counts differ. Redis 7
   * miscounts the entries that a group has read, so stream-lag.test.ts compares those with later
   * servers. Redis 7.0 has fewer consumer fields, and does not freeze time in MULTI.
   */
  #comparable(tree: ReplyTree, order: Order): string {
    const hidden = this.oracle.isCurrent ? VERSION_7_2_FIELDS : VERSION_DEPENDENT_FIELDS;
    return render(tree, order).replace(hidden, '');
  }

  #readers(): Command[] {
    const database = this.subject.keyspace.database(0);
    const commands: Command[] = [];
    for (const key of database.unorderedKeys(this.subject.now)) {
      commands.push(['type', key], ['pexpiretime', key]);
      const value = database.peek(key, this.subject.now)!;
      const type = typeof value === 'object' ? value.type : 'string';
      commands.push(READERS[type]!(key));
    }
    return commands.filter((args) => this.subject.knows(args));
  }

  async #speak(protocol: Protocol): Promise<void> {
    if (protocol === this.#protocol) return;
    await this.oracle.speak(protocol);
    this.#protocol = protocol;
  }
}

function orderOf(args: Command, options: CompareOptions): Order {
  return options.order?.(args) ?? UNORDERED[args[0]!.toLowerCase()] ?? 'exact';
}

function formatCommands(commands: readonly Command[]): string {
  return commands.map((args) => args.map((arg) => JSON.stringify(arg)).join(' ')).join('\n');
}

/** Compares and removes the TTLs at the end, because keys would expire once the clock runs again. */
function withPersist(commands: readonly Command[]): Command[] {
  const keys = [...new Set(commands.flatMap((args) => args.slice(1, 3)))];
  return [...commands, ...keys.map((key) => ['pttl', key]), ...keys.map((key) => ['persist', key])];
}
