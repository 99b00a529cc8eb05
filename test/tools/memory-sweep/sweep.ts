// Runs calls on a node with 512 MB: alone, in a transaction and in a script. Each must give Redis's
// answer or a clean error, and the node's peak resident memory must stay within its limit.

import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseInfo } from '../../../src/base/protocol/info-reply.js';
import { type Daemon, END_WITH_PARENT, startAlone } from '../../harness/daemon.js';
import { ask, type Command } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import type { SweepCall } from './calls.js';
import { memberName, SHAPES, type ShapeName } from './shapes.js';
import { type ReplySummary, SummaryClient } from './summary-client.js';

const LIMIT_MB = 512;
/** The capacity of such a node is 128 MB. */
export const NEARLY_FULL_BYTES = 120 * 2 ** 20;
const WAIT_MS_MAX = 600_000;
const MODES = ['alone', 'transaction', 'script'] as const;
/** A transaction repeats a call this often, unless the call changes its input. */
const REPEATS = 3;
const ARGUMENTS_MAX = 100_000;
/** Lua's `unpack` returns fewer than 8,000 values. */
const SCRIPT_ARGUMENTS_MAX = 3900;
const CLEAN_ERROR = /^OOM |do not fit into memory|busy-reply-threshold|not enough memory/;
/** The reply depends on chance, time, the file format or the digits of coordinates. */
const ONLY_LENGTH_COMPARABLE =
  /^(?:dump|debug|xpending|geopos)|^(?:spop|.rand\w+) k \$half|WITHCOORD/;
/** The reply differs between versions of Redis. */
const NOT_COMPARABLE = /^xinfo/;
/** Helios ends a large batch early. */
const BATCHED = /^x(?:readgroup|claim|autoclaim)/;
const WHOLE_BATCH_ITEMS = 50_000;

type Mode = (typeof MODES)[number];

export interface SweepResult {
  readonly title: string;
  readonly outcome: 'right' | 'not compared' | 'refused' | 'failed';
  readonly detail: string;
}

export interface SweepOptions {
  readonly calls: readonly SweepCall[];
  readonly dataBytes: number;
  /** The port of the Redis server that gives the expected answers. */
  readonly referencePort: number;
  /** Whether the node is killed once for each shape, so that it replays the calls. */
  readonly restarts: boolean;
  readonly onResult: (result: SweepResult) => void;
}

export function titleOf({ shape, words }: SweepCall): string {
  return `${shape}: ${words.join(' ')}`;
}

export async function sweep(options: SweepOptions): Promise<void> {
  const directory = temporaryDirectory();
  const flags = [`-memory-limit=${LIMIT_MB}mb`, '-aof-fsync=none', '-write-timeout=10m'];
  // The heap that bin/node-with-heap chooses in such a container.
  const env = { NODE_OPTIONS: `${END_WITH_PARENT} --max-old-space-size=384` };
  const node = await startAlone(join(directory, 'data'), flags, { env });
  try {
    for (const shape of new Set(options.calls.map((call) => call.shape))) {
      await ask(node.port, 'FLUSHALL', WAIT_MS_MAX);
      await new ShapeSweep(node, shape, options).run();
    }
  } finally {
    await node.kill();
    rmSync(directory, { recursive: true });
  }
}

function changesInput({ command, words }: SweepCall): boolean {
  return command.isWrite && command.name !== 'sort' && !words.includes('result');
}

function replaceDirectory(path: string, source: string): void {
  rmSync(path, { recursive: true, force: true });
  cpSync(source, path, { recursive: true });
}

/** Sends the commands on a new connection, and returns their replies. */
async function send(port: number, commands: readonly Command[]): Promise<ReplySummary[]> {
  const client = new SummaryClient(port);
  const replies = await Promise.all(commands.map((command) => client.call(command)));
  client.close();
  return replies;
}

class ShapeSweep {
  readonly #node: Daemon;
  readonly #shape: ShapeName;
  readonly #options: SweepOptions;
  #steps = 0;
  /** The ports of the servers that have to be filled again. */
  readonly #changed = new Set<number>();
  readonly #answers = new Map<string, ReplySummary>();
  /** A copy of the node's filled directory. Loading it is much faster than filling the node. */
  #savedDirectory: string | null = null;

  constructor(node: Daemon, shape: ShapeName, options: SweepOptions) {
    this.#node = node;
    this.#shape = shape;
    this.#options = options;
    this.#changed.add(options.referencePort);
  }

  async run(): Promise<void> {
    while ((await this.#dataBytes()) < this.#options.dataBytes) {
      const from = this.#steps;
      this.#steps += 1 + Math.floor(from / 100);
      await this.#addSteps(this.#node.port, from, this.#steps);
    }
    const calls = this.#options.calls.filter(({ shape }) => shape === this.#shape);
    for (const call of calls.filter((each) => !changesInput(each))) await this.#runModes(call);
    if (this.#options.restarts) await this.#restart();
    if (this.#options.restarts && calls.some(changesInput)) await this.#saveDirectory();
    for (const call of calls.filter(changesInput)) await this.#runModes(call);
  }

  async #runModes(call: SweepCall): Promise<void> {
    for (const mode of MODES) {
      if (mode === 'script' && call.command.isNoScript) continue;
      await this.#refill(this.#node.port);
      // Resets the peak resident memory.
      writeFileSync(`/proc/${this.#node.pid}/clear_refs`, '5');
      const [outcome, detail] = await this.#runCall(call, mode);
      this.#report(`${titleOf(call)} (${mode})`, outcome, detail);
    }
  }

  async #runCall(call: SweepCall, mode: Mode): Promise<[SweepResult['outcome'], string]> {
    const { port } = this.#node;
    const args = this.#expand(call, mode === 'script' ? SCRIPT_ARGUMENTS_MAX : ARGUMENTS_MAX);
    const isRepeated = mode === 'transaction' && !changesInput(call) && args[0] !== 'copy';
    const repeats = isRepeated ? REPEATS : 1;
    const requests = {
      alone: [args],
      transaction: [['HELLO', '3'], ['MULTI'], ...Array<Command>(repeats).fill(args), ['EXEC']],
      // The comment keeps one slow call from suspending the script of the others.
      script: [['EVAL', `return redis.call(unpack(ARGV)) -- ${titleOf(call)}`, '0', ...args]],
    };
    const before = await this.#dataBytes();
    const actual = (await send(port, requests[mode])).at(-1)!;
    const unclean = actual.errors.find((error) => !CLEAN_ERROR.test(error));
    if (unclean !== undefined) return ['failed', unclean];
    const answered = repeats - actual.errors.length;
    const hasChanged = (await this.#dataBytes()) !== before;
    await ask(port, 'DEL result', WAIT_MS_MAX);
    if (changesInput(call) && hasChanged) this.#changed.add(port);
    if (answered === 0) {
      // A script keeps its writes if it is stopped afterwards.
      return hasChanged && mode !== 'script'
        ? ['failed', 'a refused call changed the data']
        : ['refused', actual.errors[0]!];
    }
    const outcome = compare(call, actual, await this.#expected(call, args), answered);
    if (outcome === 'failed') return [outcome, `a wrong answer of ${actual.items} items`];
    return answered < repeats ? ['refused', `after ${answered} answers`] : [outcome, ''];
  }

  async #expected(call: SweepCall, args: Command): Promise<ReplySummary> {
    const name = args.join(' ');
    const { referencePort: port } = this.#options;
    if (!this.#answers.has(name)) {
      await this.#refill(port);
      this.#answers.set(name, (await send(port, [args, ['DEL', 'result']]))[0]!);
      if (changesInput(call)) this.#changed.add(port);
    }
    return this.#answers.get(name)!;
  }

  #expand({ words }: SweepCall, argumentsMax: number): Command {
    const keys = Math.min(this.#steps, argumentsMax);
    const members = Math.min(50 * this.#steps, argumentsMax);
    const list = (length: number, make: (i: number) => string) =>
      Array.from({ length }, (_, i) => make(i));
    const replacements: Record<string, () => string[]> = {
      $keys: () => list(keys, (i) => `k${i}`),
      $count: () => [String(keys)],
      $members: () => list(members, memberName),
      $ids: () => list(members, (i) => `${i + 1}-0`),
      $many: () => [String(members)],
      $all: () => ['100000000'],
      $half: () => [String(50 * this.#steps)],
    };
    return words.flatMap((word) => {
      if (word.endsWith('...')) return list(members, () => word.slice(0, -'...'.length));
      if (word.endsWith('/key')) return list(keys, () => word.slice(0, -'/key'.length));
      return replacements[word]?.() ?? [word];
    });
  }

  /** The node must also survive the replay of the calls. */
  async #restart(): Promise<void> {
    const node = this.#node;
    const before = await this.#dataBytes();
    await node.kill();
    await this.#startNode();
    this.#report(
      `${this.#shape}: restart`,
      (await this.#dataBytes()) === before ? 'right' : 'failed',
      '',
    );
  }

  async #startNode(): Promise<void> {
    const node = this.#node;
    // Replaying the calls can take longer than start() waits.
    node.launch();
    await eventually(
      'the node serves',
      async () => !node.running || (await ask(node.port, 'DEL result', WAIT_MS_MAX)) === '0',
      WAIT_MS_MAX,
    );
    if (!node.running) throw new Error(`the node crashed while it started: ${node.output}`);
  }

  async #saveDirectory(): Promise<void> {
    const { port, dataDir } = this.#node;
    await eventually(
      'the snapshot is written',
      async () => (await ask(port, 'SAVE', WAIT_MS_MAX)) === 'OK',
      WAIT_MS_MAX,
    );
    await this.#node.kill();
    this.#savedDirectory = `${dataDir}.saved`;
    replaceDirectory(this.#savedDirectory, dataDir);
    await this.#startNode();
  }

  #report(title: string, outcome: SweepResult['outcome'], detail: string): void {
    const node = this.#node;
    const peak = node.running
      ? /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${node.pid}/status`, 'utf8'))
      : null;
    if (peak === null) throw new Error(`the node crashed at ${title}: ${node.output}`);
    const megabytes = Math.ceil(Number(peak[1]) / 1024);
    this.#options.onResult({
      title,
      outcome: megabytes > LIMIT_MB ? 'failed' : outcome,
      detail: `${megabytes} MB ${detail}`,
    });
  }

  async #dataBytes(): Promise<number> {
    return Number(
      parseInfo(await ask(this.#node.port, 'INFO memory', WAIT_MS_MAX)).used_memory_dataset,
    );
  }

  async #refill(port: number): Promise<void> {
    if (!this.#changed.delete(port)) return;
    if (port === this.#node.port && this.#savedDirectory !== null) {
      await this.#node.kill();
      replaceDirectory(this.#node.dataDir, this.#savedDirectory);
      await this.#startNode();
      return;
    }
    await ask(port, 'FLUSHALL', WAIT_MS_MAX);
    for (let from = 0; from < this.#steps; from += 200) {
      await this.#addSteps(port, from, Math.min(this.#steps, from + 200));
    }
  }

  async #addSteps(port: number, from: number, to: number): Promise<void> {
    const commands = Array.from({ length: to - from }, (_, i) => SHAPES[this.#shape](from + i));
    const [error] = (await send(port, commands.flat())).flatMap(({ errors }) => errors);
    if (error !== undefined) throw new Error(`cannot fill ${this.#shape}: ${error}`);
  }
}

function compare(
  { words }: SweepCall,
  actual: ReplySummary,
  expected: ReplySummary,
  answers: number,
): SweepResult['outcome'] {
  const line = words.join(' ');
  // The reference server may lack a command.
  if (expected.errors.length > 0 || NOT_COMPARABLE.test(line)) return 'not compared';
  const isShortBatch =
    BATCHED.test(line) && actual.items > WHOLE_BATCH_ITEMS && actual.items < expected.items;
  if (isShortBatch) return 'not compared';
  if (actual.items !== answers * expected.items) return 'failed';
  const isSame = actual.checksum === Math.imul(answers, expected.checksum);
  return isSame || ONLY_LENGTH_COMPARABLE.test(line) ? 'right' : 'failed';
}
