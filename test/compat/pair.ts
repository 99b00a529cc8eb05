// A helios-atlasd and a real server that get the same bytes. Unlike comparison.ts, which calls our
// commands as functions, it covers the connection too: MULTI, users, and the protocols.

import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Daemon } from '../harness/daemon.js';
import { startAlone } from '../harness/daemon.js';
import { REDIS_VERSION } from '../harness/redis-server.js';
import { temporaryDirectory } from '../harness/temporary-directory.js';
import type { Command } from './comparison.js';
import {
  CREATE_LIMITED_USER,
  commandNames,
  FIELD_EXPIRY_COMMANDS,
  KEYS,
  LIBRARY,
} from './mixture.js';
import { Oracle } from './oracle.js';
import { type Order, type Protocol, type ReplyTree, render } from './resp-tree.js';

/** Replies without a promised order. */
const UNORDERED: Readonly<Record<string, Order>> = {
  keys: 'items',
  smembers: 'items',
  sinter: 'items',
  sunion: 'items',
  sdiff: 'items',
  hkeys: 'items',
  hvals: 'items',
  hgetall: 'pairs',
  geosearch: 'items',
  georadius: 'items',
};
/** Replies that depend on the clock, which both servers read at different times. */
const CLOCK_DEPENDENT_COMMANDS = /^(?:h?p?ttl|h?p?expiretime)$/;
const TIME_DIFFERENCE_MAX = 100_000;
/** Other versions differ in some error texts and in the number of digits they print. */
const HAS_SAME_REPLY_TEXTS = /^7\.[24]/.test(REDIS_VERSION ?? '');
/** For these commands, the wrapped command follows the key count. */
const SCRIPT_COMMANDS = /^(?:eval|fcall)$/;

export class ServerPair {
  readonly #real: Oracle;
  readonly #ours: Oracle;
  readonly #daemon: Daemon;

  private constructor(real: Oracle, ours: Oracle, daemon: Daemon) {
    this.#real = real;
    this.#ours = ours;
    this.#daemon = daemon;
  }

  static async start(): Promise<ServerPair> {
    const directory = temporaryDirectory();
    const daemon = await startAlone(join(directory, 'data'), ['-aof-fsync=none']);
    return new ServerPair(await Oracle.start(), new Oracle(daemon.port), daemon);
  }

  async stop(): Promise<void> {
    await this.#ours.stop();
    await this.#real.stop();
    await this.#daemon.kill();
    rmSync(dirname(this.#daemon.dataDir), { recursive: true });
  }

  /** Adds the user and the functions of the mixture. Returns the commands that both know. */
  async prepare(): Promise<ReadonlySet<string>> {
    const added = await this.both([CREATE_LIMITED_USER, ['function', 'load', LIBRARY]]);
    for (const [user, library] of added) {
      if (user!.kind === '-' || library!.kind === '-') throw new Error(user!.text + library!.text);
    }
    const names = await commandNames();
    const known = await this.both([['command', 'info', ...names]]);
    const has = (at: number) => known.every(([infos]) => infos!.items[at]!.items.length > 0);
    return new Set(names.filter((_, at) => has(at)));
  }

  async both(commands: readonly Command[]): Promise<readonly [ReplyTree[], ReplyTree[]]> {
    return Promise.all([this.#real.send(commands), this.#ours.send(commands)]);
  }

  /** Runs the commands on two empty servers. Null if replies and data agree, or a description. */
  async difference(commands: readonly Command[], protocol: Protocol): Promise<string | null> {
    await this.both([['hello', String(protocol)], ['flushall']]);
    const [real, ours] = await this.both(commands);
    // Redis deletes an expired key on access; Helios deletes it at the next write.
    const end = [
      ['exists', ...KEYS],
      ['set', 'end', ''],
      ['debug', 'digest'],
    ];
    for (const [at, replies] of (await this.both(end)).entries())
      [real, ours][at]!.push(...replies);
    const all = [...commands, ...end];
    const queued: Command[] = [];
    for (const [i, args] of all.entries()) {
      const theirs = real[i]!;
      const own = ours[i]!;
      const agree =
        args[0] === 'exec' && theirs.kind === '*'
          ? theirs.items.every((tree, at) => repliesMatch(queued[at]!, tree, own.items[at]))
          : repliesMatch(args, theirs, own);
      if (!agree) return describeDifference(all.slice(0, i + 1), theirs, own);
      if (args[0] === 'multi') queued.length = 0;
      else if (theirs.text === 'QUEUED') queued.push(args);
    }
    return null;
  }
}

function repliesMatch(args: Command, theirs: ReplyTree, own: ReplyTree | undefined): boolean {
  if (own === undefined) return false;
  const called = SCRIPT_COMMANDS.test(args[0]!) ? args.slice(3) : args;
  const name = called[0]?.toLowerCase() ?? '';
  const mayDiffer = !HAS_SAME_REPLY_TEXTS || FIELD_EXPIRY_COMMANDS.test(name);
  if (mayDiffer && theirs.kind === '-' && own.kind === '-') return true;
  if (CLOCK_DEPENDENT_COMMANDS.test(name)) return isClose(theirs, own);
  // Redis 7.0 has another digest of scores.
  if (name === 'debug' && REDIS_VERSION === '7.0') return true;
  // The sort order is undefined for strings that are equal up to a NUL byte.
  const hasEqual = name === 'sort' && theirs.items.some(({ text }) => text.includes('\0'));
  const order = hasEqual ? 'items' : (UNORDERED[name] ?? 'exact');
  return comparable(theirs, order) === comparable(own, order);
}

function comparable(tree: ReplyTree, order: Order): string {
  const text = render(tree, order);
  if (HAS_SAME_REPLY_TEXTS) return text;
  return text.replace(/-?\d+\.\d{9,}/g, (digits) => Number(digits).toPrecision(13));
}

function isClose(theirs: ReplyTree, own: ReplyTree): boolean {
  if (theirs.kind !== own.kind || theirs.items.length !== own.items.length) return false;
  if (theirs.kind !== ':') {
    return (
      theirs.text === own.text && theirs.items.every((item, i) => isClose(item, own.items[i]!))
    );
  }
  const a = Number(theirs.text);
  const b = Number(own.text);
  return a < 0 || b < 0 ? a === b : Math.abs(a - b) <= TIME_DIFFERENCE_MAX;
}

function describeDifference(
  commands: readonly Command[],
  theirs: ReplyTree,
  own: ReplyTree,
): string {
  const lines = commands.map((args) =>
    args
      .map((arg) => JSON.stringify(arg))
      .join(' ')
      .slice(0, 300),
  );
  return `${lines.join('\n')}\n  real: ${render(theirs, 'exact')}\n  ours: ${render(own, 'exact')}`;
}
