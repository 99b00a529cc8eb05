// Extracts a key's history from the log: commands that name the key, commands that affect all keys,
// and expiries. It also searches the log segments retained from before the snapshot.

import { dirname, resolve } from 'node:path';
import { OperationalError } from '../../base/errors.js';
import type { Disk } from '../../platform/files/disk.js';
import type { Variables } from '../backup/bucket.js';
import {
  backupsByCluster,
  hasBackups,
  listBackups,
  noBackupsError,
  type StoredBackup,
} from '../backup/catalogue.js';
import { openSnapshot } from '../backup/encryption.js';
import { SNAPSHOT } from '../backup/names.js';
import { isBucket, openSource } from '../backup/open-target.js';
import { readSegments } from '../backup/read-log.js';
import { explainReadError, retryIfReplaced } from '../backup/removal.js';
import type { BackupTarget } from '../backup/target.js';
import { survivingHistory } from '../backup/timelines.js';
import type { LoggedRecord, LogRecord, OriginRun } from '../base/log-entry.js';
import type { Catalogue } from '../commands/catalogue.js';
import { keysOf } from '../commands/key-specifications.js';
import { NODE, type UsersDump } from '../machine/acl/users.js';
import { Machine } from '../machine/machine.js';
import { PayloadReader } from '../machine/payload.js';
import type { Platform } from '../platform/platform.js';
import { parseAux } from '../replica/snapshots/snapshot-aux.js';
import { AOF_DIRECTORY, baseName, seqOfIncr } from '../storage/manifest.js';
import { readAux } from '../storage/rdb/aux-fields.js';
import type { AuxFields } from '../storage/rdb/format.js';
import { readSegment, recordsIn } from '../storage/read-log.js';
import { openLogView } from '../storage/ring/log-view.js';
import { listUndoCopies } from '../storage/undo-copies.js';
import { luaOf } from './directory-data.js';
import { EntryTimes, type KeyEvent, KeyReplay, type Step } from './key-expiry.js';

/** Batches of log records, oldest first, and the AUX fields of their snapshot. */
interface LogFiles {
  readonly files: AsyncIterable<{
    readonly records: readonly LoggedRecord[];
    readonly abandonedAfter?: number;
  }>;
  readonly aux: AuxFields;
}

export interface KeyHistoryOptions {
  readonly platform: Platform;
  readonly env: Variables;
  /** The backups that `from` names, if the caller has opened them. */
  readonly place?: BackupTarget;
  readonly commands: Catalogue;
}

/**
 * `from` is a backup target, a single backup, or a data directory, which may be in use. `key` is a
 * latin1 byte string. Rejects with an OperationalError.
 */
export async function keyHistory(
  options: KeyHistoryOptions,
  from: string,
  key: string,
): Promise<readonly KeyEvent[]> {
  const { disk } = options.platform;
  const place = options.place ?? (await openSource(from, disk, options.env));
  const isStored = isBucket(from) || (await hasBackups(place));
  if (!isStored) return historyIn(await dataDirLog(disk, from), options, key);
  return retryIfReplaced(() => historyInBackups(place, options, key));
}

async function historyInBackups(
  place: BackupTarget,
  options: KeyHistoryOptions,
  key: string,
): Promise<readonly KeyEvent[]> {
  const { backups, broken } = await listBackups(place);
  if (backups.length + broken.length === 0) throw await noBackupsError(place);
  if (backups.length === 0) {
    throw new OperationalError('E_BACKUP', `${place.title} has no complete backup`);
  }
  // The key may have lived on several shards, or in a cluster that was restored since.
  const histories: (readonly KeyEvent[])[] = [];
  for (const own of backupsByCluster(backups)) {
    histories.push(await historyIn(await backupLog(own), options, key));
  }
  return histories.length === 1 ? histories[0]! : histories.flat().sort((a, b) => a.time - b.time);
}

async function historyIn(
  { files, aux }: LogFiles,
  { platform, commands }: KeyHistoryOptions,
  key: string,
): Promise<readonly KeyEvent[]> {
  const search = new KeySearch(commands, key, usersIn(aux));
  const times = new EntryTimes();
  let steps: Step[] = [];
  let last = 0;
  for await (const { records, abandonedAfter = Infinity } of files) {
    for (const { record } of records) {
      if (record.index > abandonedAfter) break;
      // A repeated index overwrites the tail. Backups can also overlap.
      if (record.index <= last) steps = steps.filter(({ event }) => event.index < record.index);
      last = record.index;
      times.add(record);
      steps.push(...search.stepsIn(record));
    }
  }
  const machine = new Machine({ node: '', incarnation: 0 }, luaOf(platform), commands);
  if (aux.size > 0) machine.loadState({ ...parseAux(aux, machine).state, time: 0 });
  machine.imports.load(null);
  machine.exports.load([]);
  machine.beginCluster();
  // The replay skips most uses of scripts, so it cannot know which ones the cluster evicted.
  if (machine.scripting !== null) machine.scripting.cache.isBounded = false;
  return new KeyReplay(machine, key, times).run(steps);
}

const INCLUDE_LUA_CODE = { withCode: true };

async function backupLog(backups: readonly StoredBackup[]): Promise<LogFiles> {
  const newest = backups.at(-1)!;
  // A repeated index discards the later ones, so the longest log of each timeline must come last.
  const timelines = backups.map(({ about }) => about.timeline);
  const rank = ({ about }: StoredBackup): number => timelines.indexOf(about.timeline);
  const history = survivingHistory(backups).sort(
    (a, b) => rank(a) - rank(b) || a.last.index - b.last.index,
  );
  const snapshot = { open: () => openSnapshot(newest) };
  async function* files(): LogFiles['files'] {
    const segments = history.flatMap((backup) => backup.pieces.map((piece) => ({ backup, piece })));
    for await (const { backup, piece, bytes } of readSegments(segments)) {
      const { title, abandonedAfter = Infinity } = backup;
      yield { records: recordsIn(`${title}/${piece.name}`, bytes), abandonedAfter };
    }
  }
  const path = `${newest.title}/${SNAPSHOT}`;
  const { aux } = await readAux(snapshot, path, INCLUDE_LUA_CODE).catch((error) =>
    explainReadError(newest, error),
  );
  return { files: files(), aux };
}

async function dataDirLog(disk: Disk, from: string): Promise<LogFiles> {
  const inside = `${from}/${AOF_DIRECTORY}`;
  const directory = (await disk.exists(inside)) ? inside : from;
  const names = (await disk.exists(directory)) ? await disk.list(directory) : [];
  const segments = names.filter((name) => seqOfIncr(name) !== null);
  if (segments.length === 0) {
    const why = (await disk.exists(from)) ? 'contains no Helios log or backup' : 'does not exist';
    throw new OperationalError('E_BACKUP', `${from} ${why}`);
  }
  const seqs = segments.map((name) => seqOfIncr(name)!);
  const view = await openLogView(disk, directory, seqs);
  const paths = await undoSegments(disk, dirname(resolve(directory)));
  for (const name of segments) paths.set(seqOfIncr(name)!, `${directory}/${name}`);
  async function* files(): LogFiles['files'] {
    for (const [, path] of [...paths].sort(([a], [b]) => a - b)) {
      for await (const records of readSegment(view, path)) yield { records };
    }
  }
  const base = names.find((name) => /\.base\.rdb$/.test(name)) ?? baseName(1);
  const path = `${directory}/${base}`;
  const { aux } = names.includes(base)
    ? await readAux(disk, path, INCLUDE_LUA_CODE)
    : { aux: new Map() };
  return { files: files(), aux };
}

/** The paths of the log segments in undo copies, by sequence number. */
async function undoSegments(disk: Disk, dataDirectory: string): Promise<Map<number, string>> {
  const paths = new Map<number, string>();
  for (const { path } of await listUndoCopies(disk, dataDirectory)) {
    for (const name of await disk.list(path)) {
      const seq = seqOfIncr(name);
      if (seq !== null) paths.set(seq, `${path}/${name}`);
    }
  }
  return paths;
}

function usersIn(aux: AuxFields): ReadonlyMap<number, string> {
  const { users } = JSON.parse(
    aux.get('helios-part-users')?.toString() ?? '{"users":[]}',
  ) as UsersDump;
  return new Map(users.map(({ number, name }) => [number, name]));
}

/** Commands that change what EVALSHA and FCALL run. */
const SCRIPT_LOADING_COMMANDS = /^(?:script|function)\|/;

class KeySearch {
  readonly #commands: Catalogue;
  readonly #key: string;
  readonly #users: ReadonlyMap<number, string>;
  readonly #reader = new PayloadReader();
  /** Script bodies seen in EVAL, which caches them for EVALSHA. */
  readonly #scripts = new Set<string>();

  constructor(commands: Catalogue, key: string, users: ReadonlyMap<number, string>) {
    this.#commands = commands;
    this.#key = key;
    this.#users = users;
  }

  stepsIn({ kind, index, time, seed, outOfMemory, runs, payload }: LogRecord): readonly Step[] {
    if (kind !== 'batch') return [];
    const steps: Step[] = [];
    const note = (run: OriginRun, args: readonly string[]): void => {
      const isAboutKey = this.#affectsKey(args);
      const command = isAboutKey ? args : this.#scriptLoadCommand(args);
      if (command === null) return;
      const event = { index, time, db: this.#reader.db, user: this.#userNameOf(run), command };
      steps.push({ event, isAboutKey, seed, outOfMemory });
    };
    this.#reader.reset(payload);
    for (const run of runs) {
      for (let i = 0; i < run.count; i++) {
        const command = this.#reader.nextWrite(run.watchIndex > 0);
        if (command !== null) {
          note(run, command);
          continue;
        }
        let inside = this.#reader.nextInTransaction();
        for (; inside !== null; inside = this.#reader.nextInTransaction()) note(run, inside);
      }
    }
    return steps;
  }

  /** Returns a command that loads the same script or functions as `args`, or null. */
  #scriptLoadCommand(args: readonly string[]): readonly string[] | null {
    const name = this.#commands.find(args)?.name ?? '';
    if (SCRIPT_LOADING_COMMANDS.test(name)) return args;
    const [, body = ''] = args;
    if (name !== 'eval' || this.#scripts.has(body)) return null;
    this.#scripts.add(body);
    return ['SCRIPT', 'LOAD', body];
  }

  #affectsKey(args: readonly string[]): boolean {
    const command = this.#commands.find(args);
    if (command === null) return false;
    const { keys, categories, flags } = command;
    const isOfAll =
      keys.length === 0 && flags.includes('write') && categories.includes('+keyspace');
    return isOfAll || keysOf(keys, args).some(({ at }) => args[at] === this.#key);
  }

  #userNameOf({ user }: OriginRun): string {
    if (user === NODE) return '';
    return this.#users.get(user) ?? (user === 0 ? 'default' : `user ${user}`);
  }
}
