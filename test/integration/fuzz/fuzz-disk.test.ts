// After any damage to the files of a stopped node, the next start finds the correct data or ends
// with one clear error. It never finds other data or prints a stack trace. Damage to the raft
// directory is tested only with real daemons, since LevelDB is native code and can end the process.

import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { OperationalError } from '../../../src/base/errors.js';
import type { Logger } from '../../../src/observe/logger.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { keyspaceDigest } from '../../../src/store/commands/digest.js';
import { dataCommands } from '../../../src/store/commands/registry.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { openMember } from '../../../src/store/member/boot/open-member.js';
import { systemPlatform } from '../../../src/store/platform/platform.js';
import { Cluster } from '../../harness/cluster.js';
import { Daemon, memberFlags } from '../../harness/daemon.js';
import { freePort, freePorts } from '../../harness/ports.js';
import { atlasd, findStackTrace } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { memberConfig } from '../../harness/settings.js';
import { strictClient } from '../cluster/load.js';
import { RandomSource, repeatUntilDeadline } from './fuzzing.js';

const STARTS_AT_ONCE = 3;
/** One of our errors, or a failed assertion in LevelDB, which ends the process. */
const CLEAR_ERROR = /\[FATAL\] E_[A-Z_]+: |leveldb.*Assertion/;
/** Files that are never read. */
const UNREAD_FILES = /\/(LOG|LOG\.old|LOCK)$|^helios\.reserve$/;
const root = mkdtempSync(join(tmpdir(), 'helios-fuzz-disk-'));
/**
 * Data directories of two members of one cluster, after SIGTERM and after SIGKILL, and of a node
 * that runs alone.
 */
const images = { stopped: join(root, 'a'), killed: join(root, 'b'), other: join(root, 'c') };
const NODE_OF = { stopped: 'node-1', killed: 'node-2', other: 'node-1' };
type Image = keyof typeof images;

/** The state found at a start. */
interface StartupState {
  readonly digest: string;
  readonly position: string;
  readonly hardState: string;
  readonly entries: readonly string[];
  readonly uuid: string;
  readonly members: string;
  readonly cut: boolean;
  /** True if the node discarded its data and is waiting to rejoin. */
  readonly joining: boolean;
}

async function fill(port: number): Promise<void> {
  const client = strictClient(port);
  for (let i = 0; i < 60; i++) {
    await client.set(`k:${i}`, `value ${i}`, 'PX', 3_600_000);
    await client.rpush('list', `${i}`);
    if (i === 30) await client.bgsave();
  }
  client.disconnect();
}

beforeAll(async () => {
  const cluster = await Cluster.start(3, ['-snapshot-min-interval=1h']);
  // This node has no commit ring, which would restore the records that a test cuts off.
  const alone = await Cluster.start(1, ['-aof-fsync=interval']);
  await Promise.all([fill(cluster.ports[1]!), fill(alone.ports[0]!)]);
  await cluster.digests();
  await cluster.daemons[1]!.kill();
  await cluster.daemons[0]!.endWithSnapshot();
  await alone.daemons[0]!.kill();
  cpSync(cluster.daemons[0]!.dataDir, images.stopped, { recursive: true });
  cpSync(cluster.daemons[1]!.dataDir, images.killed, { recursive: true });
  cpSync(alone.daemons[0]!.dataDir, images.other, { recursive: true });
  for (const image of Object.values(images)) rmSync(join(image, 'helios.lock'), { force: true });
  await Promise.all([cluster.stop(), alone.stop()]);
});
afterAll(() => rmSync(root, { recursive: true, force: true }));

function filesOf(directory: string): string[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name).slice(directory.length + 1))
    .sort();
}

async function open(directory: string, image: Image): Promise<StartupState> {
  let cut = false;
  const logger: Logger = {
    ...silentLogger,
    child: () => logger,
    warn: (event) => {
      cut ||= event.startsWith('Truncated');
    },
  };
  const opened = await openMember({
    config: memberConfig(directory, image === 'other', NODE_OF[image]),
    commands: dataCommands,
    level: FEATURE_LEVEL,
    platform: systemPlatform,
    logger,
    fatal: () => {},
  });
  const { machine, snapshot, hardState, entries, uuid, members, admission } = opened;
  const found = {
    digest: Buffer.from(keyspaceDigest(machine.keyspace)).toString('hex'),
    position: JSON.stringify(snapshot),
    hardState: JSON.stringify(hardState),
    entries: entries.map(({ body }) => body.bytes.toString('latin1')),
    uuid,
    members: JSON.stringify(members),
    cut,
    joining: admission === 'joining',
  };
  await opened.store.close();
  await opened.stable.close();
  return found;
}

interface Damage {
  readonly image: Image;
  readonly file: string;
  readonly what: string;
  /** The bytes that were cut from the end of the file, as latin1. */
  readonly removed?: string;
}

/**
 * Copies an image to `directory` and damages one of its files, or replaces it by that of another
 * node.
 */
function damageFile(random: RandomSource, directory: string, inRaftDir: boolean): Damage {
  const image = random.pick(Object.keys(images) as Image[]);
  cpSync(images[image], directory, { recursive: true });
  const files = filesOf(directory).filter(
    (name) => !UNREAD_FILES.test(name) && name.startsWith('raft/') === inRaftDir,
  );
  const file = random.pick(files);
  const path = join(directory, file);
  const others = Object.values(images).filter((each) => each !== images[image]);
  const twin = join(random.pick(others), file);
  const bytes = readFileSync(path);
  const choice = random.below(8);
  if (choice === 0) {
    rmSync(path);
    return { image, file, what: 'deleted' };
  }
  if (choice === 1 && filesOf(join(twin, '..')).length > 0) {
    // For a top-level file, this would swap the whole data directory, which is not damage.
    const swapsDirectory = random.below(3) === 0 && file.includes('/');
    const from = join(twin, '..');
    if (swapsDirectory) {
      rmSync(join(path, '..'), { recursive: true });
      cpSync(from, join(path, '..'), { recursive: true });
      return { image, file, what: `its directory exchanged with ${from}` };
    }
    // A base file does not name its node, so that of another node looks like any other snapshot.
    const foreignFiles = filesOf(from).filter((name) => !/base\.rdb$/.test(name));
    const foreignFile = random.pick(foreignFiles);
    mkdirSync(join(path, '..'), { recursive: true });
    cpSync(join(from, foreignFile), path);
    return { image, file, what: `exchanged with ${join(from, foreignFile)}` };
  }
  const damaged = random.damage(bytes);
  writeFileSync(path, damaged.bytes);
  const removed = bytes.toString('latin1', damaged.bytes.length);
  return { image, file, what: damaged.what, removed };
}

describe('files of a stopped node', () => {
  let healthy: Map<Image, StartupState>;
  beforeAll(async () => {
    healthy = new Map();
    for (const image of Object.keys(images) as Image[]) {
      const copy = join(root, `healthy-${image}`);
      cpSync(images[image], copy, { recursive: true });
      healthy.set(image, await open(copy, image));
    }
  });

  /** Compares `found` with the undamaged image. Returns the discrepancy, or null. */
  function discrepancy({ image, removed = '' }: Damage, found: StartupState): string | null {
    const right = healthy.get(image)!;
    if (found.joining && image !== 'other') {
      return found.entries.length === 0 && found.uuid !== right.uuid ? null : 'joining with data';
    }
    const { entries, cut, ...rest } = found;
    const { entries: all, cut: _, ...expected } = right;
    for (const key of Object.keys(expected) as (keyof typeof expected)[]) {
      if (rest[key] !== expected[key]) return `${key}: ${rest[key]}, not ${expected[key]}`;
    }
    if (entries.length > all.length) return `${entries.length} entries, there were ${all.length}`;
    if (entries.some((bytes, i) => bytes !== all[i])) return 'an entry differs';
    if (entries.length === all.length || cut) return null;
    // A cut between two records leaves the same file as an earlier crash. Only a clean shutdown
    // records where the log ends.
    if (image !== 'stopped' && removed.startsWith(all[entries.length]!)) return null;
    return `${entries.length} entries, but no message about a truncated log`;
  }

  it.each([
    { shift: -1, lost: 2, cut: true },
    { shift: 0, lost: 1, cut: false },
    { shift: 1, lost: 1, cut: true },
  ])('keep whole records if cut at byte $shift of the last', async ({ shift, lost, cut }) => {
    const directory = join(root, `shift-${shift}`);
    cpSync(images.other, directory, { recursive: true });
    const { entries } = healthy.get('other')!;
    const last = entries.at(-1)!;
    const read = (name: string): string => readFileSync(join(directory, name), 'latin1');
    const segments = filesOf(directory).filter((name) => name.endsWith('.incr.aof'));
    const file = segments.find((name) => read(name).includes(last))!;
    const bytes = read(file);
    const end = bytes.indexOf(last) + shift;
    writeFileSync(join(directory, file), bytes.slice(0, end), 'latin1');

    const found = await open(directory, 'other');
    expect(found).toMatchObject({ entries: entries.slice(0, -lost), cut });
    const damage: Damage = { image: 'other', file, what: 'cut', removed: bytes.slice(end) };
    expect(discrepancy(damage, found)).toBeNull();
    if (cut) expect(discrepancy(damage, { ...found, cut: false })).toContain('no message');
  });

  it('are opened with the correct data or refused, after any damage', async () => {
    const random = new RandomSource('fuzz-disk');
    const directory = join(root, 'try');
    const failures: string[] = [];
    await repeatUntilDeadline(async () => {
      const damage = damageFile(random, directory, false);
      const label = `${damage.image} ${damage.file} ${damage.what}`;
      try {
        const why = discrepancy(damage, await open(directory, damage.image));
        if (why !== null) failures.push(`${label}: ${why}`);
      } catch (error) {
        if (!(error instanceof OperationalError))
          failures.push(`${label}: ${(error as Error).stack}`);
      }
      rmSync(directory, { recursive: true, force: true });
    });
    expect(failures).toEqual([]);
  });

  it('either let the daemon start, or make it exit with a one-line reason', async () => {
    const random = new RandomSource('fuzz-disk daemons');
    const failures: string[] = [];
    let starts = 0;
    const start = async (): Promise<void> => {
      const number = starts++;
      const directory = join(root, `start-${number}`);
      const { image, file, what } = damageFile(random, directory, number % 3 > 0);
      const [port, raftPort] = (await freePorts(2)) as [number, number];
      const place = { id: NODE_OF[image], port, raftPort, dataDir: directory };
      const flags = image === 'other' ? ['-raft=false'] : [];
      const daemon = new Daemon(place, [...memberFlags(place), ...flags]);
      try {
        await daemon.start();
        if ((await ask(port, 'PING')) !== 'PONG') failures.push(`${file} ${what}: no PONG`);
      } catch {
        if (!CLEAR_ERROR.test(daemon.output)) failures.push(`${file} ${what}: ${daemon.output}`);
      }
      if (findStackTrace(daemon.output) !== null) {
        failures.push(`${image} ${file} ${what}: ${daemon.output}`);
      }
      await daemon.kill();
    };
    await repeatUntilDeadline(async () => {
      await Promise.all(Array.from({ length: STARTS_AT_ONCE }, start));
    });
    expect(failures).toEqual([]);
  });

  it('with an empty manifest are refused with status 1', async () => {
    const directory = join(root, 'manifest');
    cpSync(images.other, directory, { recursive: true });
    writeFileSync(join(directory, 'appendonlydir/appendonly.aof.manifest'), '');
    const args = [`-data-dir=${directory}`, `-listen=127.0.0.1:${await freePort()}`];
    const { code, stderr } = await atlasd(args);
    expect(stderr).toMatch(/Z \[FATAL\] E_MANIFEST: .*manifest is damaged/);
    expect(code).toBe(1);
  });
});
