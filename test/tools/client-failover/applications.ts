// Turns each example of the manual into an application that increments a counter 20 times per
// second, and follows its replies.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { blocksOf } from '../../harness/manual.js';
import type { NetworkHost } from '../../harness/private-network.js';
import { REPOSITORY } from '../../harness/repository.js';

/** The default is Debian's Python, with the python3-redis package. */
const PYTHON = process.env.HELIOS_PYTHON ?? '/usr/bin/python3';

interface Language {
  readonly program: string;
  readonly extension: string;
  /** Repeats an expression, and prints each result or error on a line. */
  readonly loop: (call: string) => string;
}

const LANGUAGES: Readonly<Record<string, Language>> = {
  js: {
    program: process.execPath,
    extension: 'mjs',
    loop: (call) => `for (;;) {
      try { console.log(String(${call})); } catch (error) { console.log(error.message); }
      await new Promise((next) => setTimeout(next, 50));
    }`,
  },
  python: {
    program: PYTHON,
    extension: 'py',
    loop: (call) =>
      [
        'import time',
        'while True:',
        `    try: print(${call}, flush=True)`,
        '    except Exception as error: print(repr(error), flush=True)',
        '    time.sleep(0.05)',
      ].join('\n'),
  },
  ruby: {
    program: 'ruby',
    extension: 'rb',
    loop: (call) => `$stdout.sync = true; loop { puts((${call} rescue $!.message)); sleep 0.05 }`,
  },
  php: {
    program: 'php',
    extension: 'php',
    loop: (call) => `for (;; usleep(50000)) {
      try { echo ${call}, "\\n"; } catch (Exception $error) { echo $error->getMessage(), "\\n"; }
    }`,
  },
};

/** The parts of an example that read what it writes, and the code that reports their progress. */
const CONSUMERS: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  BullMQ: {
    'BullMQ Worker': "worker.on('completed', () => console.log('BullMQ Worker'));",
    'BullMQ QueueEvents': "events.on('added', () => console.log('BullMQ QueueEvents'));",
  },
};

export interface Example {
  /** The heading in the manual. */
  readonly name: string;
  readonly mode: 'sentinel' | 'cluster';
  readonly language: Language;
  readonly code: string;
}

export function examples(): Example[] {
  return blocksOf('docs/use/client-examples.md')
    .filter(({ language }) => language in LANGUAGES)
    .map(({ section, language, code }) => ({
      name: section,
      mode: /sentinel/i.test(code) ? 'sentinel' : 'cluster',
      language: LANGUAGES[language]!,
      code,
    }));
}

/** Why the example cannot run on this machine; null if it can. */
export function obstacleTo({ name, mode, language: { program, extension } }: Example) {
  const oldestRedisPy = mode === 'cluster' ? 6 : 4;
  const check = {
    py: ['-c', `import redis; assert redis.VERSION >= (${oldestRedisPy},)`],
    rb: ['-e', "require 'redis'"],
    php: ['--ri', 'redis'],
  }[extension];
  const isMissing = check !== undefined && spawnSync(program, check).status !== 0;
  return isMissing ? `${name} is not installed, or too old` : null;
}

export interface ApplicationOptions {
  readonly host: NetworkHost;
  /** The working directory, which has `client-shop`. */
  readonly directory: string;
  /** The addresses in the order in which the example lists them. */
  readonly addresses: readonly string[];
}

/** The longest time without progress, in ms. Infinity if there is no progress now. */
export function longestGapSince(start: number, progress: readonly number[]): number {
  const times = [start, ...progress.filter((time) => time > start)];
  if (performance.now() - times.at(-1)! > 2000) return Number.POSITIVE_INFINITY;
  return Math.max(...times.slice(1).map((time, i) => time - times[i]!));
}

let started = 0;

export class Application {
  readonly example: Example;
  /** When each write was acknowledged, on the clock of `performance`. */
  readonly times: number[] = [];
  /** When each consumer has made progress, by its name. */
  readonly consumers: ReadonlyMap<string, number[]>;
  /** Acknowledged increments that the counter has lost, and increments without an acknowledgement. */
  lost = 0;
  repeated = 0;
  lastError = '';
  /** The counter's key, and its last acknowledged value. */
  readonly key: string;
  count = 0;
  readonly #child: ChildProcess;

  constructor(example: Example, { host, directory, addresses }: ApplicationOptions) {
    const { name, language, code } = example;
    this.example = example;
    const reports = CONSUMERS[name] ?? {};
    this.consumers = new Map(Object.keys(reports).map((consumer) => [consumer, []]));
    const own = `counter${++started}`;
    this.key = name === 'BullMQ' ? `shop:${own}:id` : `shop:${own}`;
    const lines = code
      .replace(/10\.0\.0\.(\d)/g, (_, number: string) => addresses[Number(number) - 1]!)
      .replaceAll("'mail'", `'${own}'`)
      .trimEnd()
      .split('\n');
    // BullMQ numbers its jobs with a counter.
    const call = lines
      .pop()!
      .replace(/;$/, '')
      .replace(/set\(.shop:greeting., .hello.\)/, `incr('shop:${own}')`)
      .replace(/^(await queue\.add.*), \{ jobId: .*/, '($1)).id');
    const packages = name.startsWith('node-redis') ? 'test/tools/clients' : '';
    const file = join(directory, own, `example.${language.extension}`);
    mkdirSync(join(directory, own));
    symlinkSync(join(REPOSITORY, packages, 'node_modules'), join(directory, own, 'node_modules'));
    writeFileSync(file, [...lines, ...Object.values(reports), language.loop(call)].join('\n'));

    const [program, ...args] = [...host.enter, language.program, file];
    const env = { ...process.env, REDIS_PASSWORD: 'PASSWORD' };
    this.#child = spawn(program!, args, { cwd: directory, env });
    createInterface(this.#child.stdout!).on('line', (line) => this.#onLine(line));
    this.#child.stderr!.on('data', (text) => (this.lastError = String(text).split('\n', 1)[0]!));
  }

  #onLine(line: string): void {
    if (!/^\d+$/.test(line)) {
      if (this.consumers.has(line)) this.consumers.get(line)!.push(performance.now());
      else this.lastError = line;
      return;
    }
    const step = Number(line) - this.count;
    this.count = Number(line);
    if (step > 1) this.repeated += step - 1;
    else this.lost += 1 - step;
    this.times.push(performance.now());
  }

  stop(): void {
    this.#child.kill('SIGKILL');
  }
}
