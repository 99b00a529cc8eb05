// Damages every part of every file in a node's directories. The next start must find the right
// data, refuse with a clear error, or, with other members, rejoin without a vote. LevelDB may end
// the process, so its files are damaged in test/integration/resources/stable-damage.test.ts.

import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { OperationalError } from '../../../../../src/base/errors.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { keyspaceDigest } from '../../../../../src/store/commands/digest.js';
import { dataCommands } from '../../../../../src/store/commands/registry.js';
import { FEATURE_LEVEL } from '../../../../../src/store/commands/spec.js';
import { openMember } from '../../../../../src/store/member/boot/open-member.js';
import { systemPlatform } from '../../../../../src/store/platform/platform.js';
import { openStableStore, setStableAside } from '../../../../../src/store/storage/stable-store.js';
import { SCALE, sampleOf } from '../../../../harness/scale.js';
import { memberConfig } from '../../../../harness/settings.js';
import {
  type Damage,
  damagesAt,
  damagesOfWhole,
  regionsOf,
} from '../../../../unit/store/member/boot/file-regions.js';
import { NodeGroup } from '../../replica/in-process-nodes.js';

const root = mkdtempSync(join(tmpdir(), 'helios-damage-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

type NodeKind = 'member' | 'alone';

interface StartupState {
  readonly digest: string;
  readonly snapshot: string;
  readonly term: number;
  readonly vote: string;
  readonly uuid: string;
  readonly admission: string;
  readonly entries: readonly string[];
  readonly cut: boolean;
}

/** Captures a data directory as a crash leaves it: a snapshot, two segments and the reserve. */
async function makeImage(kind: NodeKind): Promise<void> {
  const args = ['-disk-reserve=64kb', '-snapshot-min-interval=1h'];
  const group = await NodeGroup.start(kind === 'alone' ? 1 : 3, args);
  try {
    const [{ client, components, dataDir }] = group.nodes as [NodeGroup['nodes'][0]];
    await client.mset('a', '1', 'b', 'x'.repeat(300));
    await client.rpush('list', '1', '2', '3');
    await client.bgsave();
    while (components.store.snapshot === null) await client.set('tick', `${Math.random()}`);
    await client.set('c', '2');
    await components.store.rotate();
    for (let i = 0; i < 3; i++) await client.set(`d${i}`, 'y'.repeat(40));
    while (!existsSync(join(dataDir, 'helios.reserve'))) await client.ping();
    // Wait until the cluster ID is saved. Without it, the node would start as a new member.
    await components.stable.load();
    cpSync(dataDir, join(root, kind), { recursive: true });
  } finally {
    await group.stop();
  }
  for (const lock of ['helios.lock', 'raft/raft.lock']) rmSync(join(root, kind, lock));
}

async function open(directory: string, kind: NodeKind): Promise<StartupState> {
  let cut = false;
  const logger = {
    ...silentLogger,
    warn: (event: string) => {
      cut ||= event.startsWith('Truncated');
    },
  };
  const opened = await openMember({
    config: memberConfig(directory, kind === 'alone'),
    commands: dataCommands,
    level: FEATURE_LEVEL,
    platform: { ...systemPlatform, luaBinary: () => null },
    logger,
    fatal: () => {},
  });
  const { hardState, uuid, admission, machine, snapshot, entries } = opened;
  const found = {
    ...hardState,
    uuid,
    admission,
    snapshot: JSON.stringify(snapshot),
    cut,
    digest: Buffer.from(keyspaceDigest(machine.keyspace)).toString('hex'),
    entries: entries.map(({ body }) => body.bytes.toString('latin1')),
  };
  await opened.store.close();
  await opened.stable.close();
  return found;
}

const healthy = new Map<NodeKind, StartupState>();
beforeAll(async () => {
  for (const kind of ['member', 'alone'] as const) {
    await makeImage(kind);
    const copy = join(root, 'healthy');
    cpSync(join(root, kind), copy, { recursive: true });
    healthy.set(kind, await open(copy, kind));
    rmSync(copy, { recursive: true });
  }
}, 60_000);

/** Empty if the outcome is acceptable. */
function problemWith(kind: NodeKind, found: StartupState, lastSegment: boolean): string {
  const expected = healthy.get(kind)!;
  if (found.admission === 'joining') {
    const isEmpty = found.entries.length === 0 && found.snapshot === 'null';
    if (kind === 'alone' || !isEmpty) return `joining with ${found.entries.length} entries`;
    return found.uuid !== expected.uuid ? '' : 'joining under the old uuid';
  }
  for (const key of ['digest', 'snapshot', 'term', 'vote', 'uuid', 'admission'] as const) {
    if (found[key] !== expected[key]) return `${key} ${found[key]}, not ${expected[key]}`;
  }
  if (found.entries.some((bytes, i) => bytes !== expected.entries[i])) return 'an entry differs';
  if (found.entries.length === expected.entries.length) return '';
  // A file cut at or within a record looks like one after a crash.
  return lastSegment ? '' : `${found.entries.length} entries of ${expected.entries.length}`;
}

let tries = 0;

async function problemAfterDamage(kind: NodeKind, file: string, damage: Damage): Promise<string> {
  const directory = join(root, `try-${tries++}`);
  cpSync(join(root, kind), directory, { recursive: true });
  const path = join(directory, file);
  if (damage.bytes === null) rmSync(path);
  else writeFileSync(path, damage.bytes);
  try {
    return problemWith(kind, await open(directory, kind), file === lastSegmentOf(kind));
  } catch (error) {
    if (!(error instanceof OperationalError)) return `${(error as Error).stack}`;
    return error.message.includes(directory) ? '' : `says not where: ${error.message}`;
  } finally {
    rmSync(directory, { recursive: true });
  }
}

function filesOf(kind: NodeKind): string[] {
  return readdirSync(join(root, kind), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(join(root, kind).length + 1))
    .sort();
}

function lastSegmentOf(kind: NodeKind): string {
  return filesOf(kind).findLast((name) => name.endsWith('.incr.aof'))!;
}

it('a member rejoins with a new identity whenever it loses its term and vote, even without stable.seal', async () => {
  const directory = join(root, 'twice');
  cpSync(join(root, 'member'), directory, { recursive: true });
  const uuids = new Set([healthy.get('member')!.uuid]);
  // The first rejoin discards the log, from which the node learns its cluster ID.
  let admission = 'joining';
  for (const isMissing of [false, true, true, false]) {
    garbleStable(directory, isMissing);
    const found = await open(directory, 'member');
    expect([found.admission, found.entries]).toEqual([admission, []]);
    admission = 'new';
    uuids.add(found.uuid);
  }
  expect(uuids.size).toBe(5);
});

function garbleStable(directory: string, isMissing: boolean): void {
  for (const name of readdirSync(join(directory, 'raft'))) {
    const path = join(directory, 'raft', name);
    if (name === 'stable.seal' && isMissing) rmSync(path);
    else if (statSync(path).isFile() && !name.endsWith('.lock')) writeFileSync(path, 'garbled');
  }
}

it('a standalone node keeps its data, even if restarted with peers', async () => {
  const directory = join(root, 'peers');
  cpSync(join(root, 'alone'), directory, { recursive: true });
  const log = join(directory, 'appendonlydir');
  const files = readdirSync(log);
  garbleStable(directory, false);
  await expect(open(directory, 'member')).rejects.toThrow(/no other member has .* restore --from/);
  expect(readdirSync(log)).toEqual(files);
});

describe.each(sampleOf(['member', 'alone'] as const))('the files of a node (%s)', (kind) => {
  it('include a manifest, a snapshot, log segments, stable.seal and the disk reserve', () => {
    const kinds = ['.manifest', '.base.rdb', '.incr.aof', 'stable.seal', 'helios.reserve'];
    for (const suffix of kinds) {
      expect(filesOf(kind).filter((name) => name.endsWith(suffix)).length, suffix).toBeGreaterThan(
        suffix === '.incr.aof' ? 1 : 0,
      );
    }
  });

  it.each(['.manifest', '.base.rdb', '.incr.aof', 'stable.seal', 'helios.reserve'])(
    '%s: after any damage there is the right data, a clear error, or a rejoin',
    async (suffix) => {
      const failures: string[] = [];
      let cases = 0;
      for (const file of filesOf(kind).filter((name) => name.endsWith(suffix))) {
        const bytes = readFileSync(join(root, kind, file));
        // Standalone nodes and members read files the same way, so standalone nodes get fewer
        // cases.
        const older = suffix === '.incr.aof' && file !== lastSegmentOf(kind);
        const share = kind === 'alone' ? 4 : older ? 3 : 1;
        const step = SCALE === 1 ? 12 * share : 1;
        const regions = regionsOf(file, bytes).filter((_, i) => i % step === 0);
        const damages = [...damagesOfWhole(bytes), ...damagesAt(bytes, regions)];
        for (const damage of damages) {
          cases++;
          const fault = await problemAfterDamage(kind, file, damage);
          if (fault !== '') failures.push(`${file}: ${damage.what}: ${fault}`);
        }
      }
      expect(failures).toEqual([]);
      expect(cases).toBeGreaterThanOrEqual(10);
    },
  );

  it('locks do not prevent a start, whatever they contain', async () => {
    for (const file of ['helios.lock', 'raft/raft.lock']) {
      for (const text of ['', '?', '999999 1 x', '\0\0\0\0']) {
        const bytes = Buffer.from(text);
        expect(await problemAfterDamage(kind, file, { what: text, bytes })).toBe('');
      }
    }
  });
});

it('a member that has lost its term and vote rejoins, even after a crash at the first attempt', async () => {
  if (!existsSync(join(root, 'member'))) await makeImage('member');
  const directory = join(root, 'interrupted');
  cpSync(join(root, 'member'), directory, { recursive: true });
  const options = { ...systemPlatform, directory: join(directory, 'raft'), notice: () => {} };
  const stable = await openStableStore(options);
  await stable.close();
  await setStableAside(options);
  const crash = vi.spyOn(Object.getPrototypeOf(stable), 'beginRejoin');
  crash.mockImplementationOnce(async function (this: typeof stable) {
    await this.close();
    throw new Error('crashed');
  });
  await expect(open(directory, 'member')).rejects.toThrow('crashed');
  crash.mockRestore();
  expect((await open(directory, 'member')).admission).toBe('joining');
});
