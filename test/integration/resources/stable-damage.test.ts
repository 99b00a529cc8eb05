// Damages the files of LevelDB in which a node keeps its term and vote. With any damage the process
// must survive and find the right state. If the seal is lost too, it must find a state or report a
// clear error.

import { type ChildProcess, spawn } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { systemDisk } from '../../../src/platform/files/disk.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { openLevel } from '../../../src/store/platform/key-value.js';
import { openStableStore } from '../../../src/store/storage/stable-store.js';
import { SCALE } from '../../harness/scale.js';

const OPENER = fileURLToPath(new URL('open-stable.mjs', import.meta.url));
const root = mkdtempSync(join(tmpdir(), 'helios-stable-'));
const image = join(root, 'image');
const VOTE = { term: 41, vote: 'node-3' };
/** Number of evenly spaced offsets to corrupt in each file. */
const OFFSETS_PER_FILE = 12 * SCALE;

interface OpenResult {
  readonly code?: string;
  readonly message?: string;
  readonly term?: number;
  readonly vote?: string;
}

/** A child process that opens stores. It is restarted if a store crashes it. */
class Opener {
  #child: ChildProcess | null = null;
  #answers: AsyncIterator<string> | null = null;
  #stderr = '';

  /** Returns the child's reply, or its output if it crashed. */
  async open(directory: string): Promise<OpenResult | string> {
    if (this.#child === null) this.#start();
    this.#child!.stdin!.write(`${directory}\n`);
    const { value, done } = await this.#answers!.next();
    if (done !== true) return JSON.parse(value) as OpenResult;
    this.#child = null;
    return `died: ${this.#stderr}`;
  }

  async stop(): Promise<void> {
    const child = this.#child;
    if (child === null) return;
    const ended = new Promise((resolve) => child.once('exit', resolve));
    child.stdin!.end();
    await ended;
  }

  #start(): void {
    const child = spawn(process.execPath, [OPENER], { stdio: 'pipe' });
    this.#stderr = '';
    child.stderr.on('data', (chunk: Buffer) => {
      this.#stderr += chunk.toString('utf8');
    });
    this.#child = child;
    this.#answers = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  }
}

const opener = new Opener();

beforeAll(async () => {
  // Opened and closed several times, so that there are tables as well as a log.
  for (let term = 39; term <= VOTE.term; term++) {
    const store = await openStableStore({
      directory: image,
      disk: systemDisk,
      clock: systemClock,
      openKeyValue: openLevel,
      notice: () => {},
    });
    await store.saveMembership(`node-1=a:1,node-2=b:2,node-3=c:${term}`);
    await store.saveHardState(term, VOTE.vote);
    if (term === VOTE.term) cpSync(image, join(root, 'live'), { recursive: true });
    await store.close();
  }
});
afterAll(async () => {
  await opener.stop();
  rmSync(root, { recursive: true, force: true });
});

/** All kinds of damage that are tried on `bytes`. */
function* corruptionsOf(bytes: Buffer): Generator<[string, Buffer]> {
  const step = Math.max(1, Math.floor(bytes.length / OFFSETS_PER_FILE));
  for (let at = 0; at < bytes.length; at += step) {
    const flipped = Buffer.from(bytes);
    flipped[at]! ^= 1 << (at % 8);
    yield [`bit ${at % 8} of byte ${at}`, flipped];
  }
  for (let length = 0; length < bytes.length; length += 3 * step) {
    yield [`cut to ${length}`, bytes.subarray(0, length)];
    const zeroed = Buffer.from(bytes);
    zeroed.fill(0, length);
    yield [`zeros from ${length}`, zeroed];
  }
  yield ['zeros behind it', Buffer.concat([bytes, Buffer.alloc(100)])];
  yield ['garbage behind it', Buffer.concat([bytes, Buffer.alloc(100, 'gArBaGe')])];
}

async function tryAllCorruptions(from: string, withSeal: boolean): Promise<string[]> {
  const failures: string[] = [];
  const names = readdirSync(from).filter((name) => name !== 'stable.seal' && name !== 'raft.lock');
  expect(names.some((name) => name.endsWith('.ldb'))).toBe(true);
  for (const name of names) {
    const bytes = readFileSync(join(from, name));
    const cases: [string, Buffer | null][] = [['removed', null], ...corruptionsOf(bytes)];
    for (const [what, damaged] of cases) {
      const directory = join(root, 'try');
      cpSync(from, directory, { recursive: true });
      rmSync(join(directory, 'raft.lock'), { force: true });
      if (!withSeal) rmSync(join(directory, 'stable.seal'));
      if (damaged === null) rmSync(join(directory, name));
      else writeFileSync(join(directory, name), damaged);
      const found = await opener.open(directory);
      const fault = problemWith(found, withSeal);
      if (fault !== '') failures.push(`${name} ${what}: ${fault}`);
      rmSync(directory, { recursive: true });
    }
  }
  return failures;
}

function problemWith(found: OpenResult | string, withSeal: boolean): string {
  if (typeof found === 'string') return found;
  if (found.code !== undefined) {
    return withSeal || !/^E_(STABLE|FORMAT_VERSION)$/.test(found.code) ? `${found.message}` : '';
  }
  if (!withSeal) return '';
  return found.term === VOTE.term && found.vote === VOTE.vote ? '' : JSON.stringify(found);
}

describe('every file of LevelDB', () => {
  it.each(['image', 'live'])(
    'in the "%s" copy can be corrupted without losing the term and vote, which stable.seal restores',
    async (from) => {
      expect(await tryAllCorruptions(join(root, from), true)).toEqual([]);
    },
    60_000 * SCALE,
  );

  it('either opens or fails with a clear error when it is corrupted and stable.seal is missing', async () => {
    expect(await tryAllCorruptions(image, false)).toEqual([]);
  });
});
