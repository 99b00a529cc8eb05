// The simulated disk of one host. Files are inodes, and directories map names to them; both have a
// synced and an unsynced state, and a crash decides what is left of the unsynced one. Each
// simulated failure is one that real disks have: a failed sync that loses the data, a full device,
// a read error, a stall, bit rot. Files outlive processes; a view (`of`) ends with its process.

import { OperationalError } from '../../../src/base/errors.js';
import type { Disk, DiskFile } from '../../../src/platform/files/disk.js';
import { DiskError } from '../../../src/platform/files/disk-fault.js';
import type { ScratchFile, Volume } from '../../../src/platform/files/scratch-file.js';
import type { Rng } from '../../../src/store/base/rng.js';
import { incrName } from '../../../src/store/storage/manifest.js';
import {
  decodeSector,
  type FrameHeader,
  RING_NAME,
} from '../../../src/store/storage/ring/frame.js';
import type { Actor, Events } from './events.js';
import { type CrashStyle, Inode } from './inode.js';
import { type ScratchFaults, SimScratchFile } from './scratch-file.js';

export interface DiskOptions {
  /** Minimum and maximum duration of a sync, in microseconds. */
  readonly syncMin: number;
  readonly syncMax: number;
  /** Sync throughput; Infinity for no limit. */
  readonly bytesPerMs: number;
  /** Longest duration of any other operation, microseconds. */
  readonly otherMax: number;
  readonly crash: CrashStyle;
  /** In a crash each directory loses only its latest unsynced names; otherwise any of them. */
  readonly namesInOrder: boolean;
}

type NameChange =
  | { readonly kind: 'link'; readonly path: string; readonly inode: Inode }
  | { readonly kind: 'rename'; readonly from: string; readonly to: string; readonly inode: Inode }
  | { readonly kind: 'unlink'; readonly path: string };

/** The failures in effect now. */
export interface DiskFaultState extends ScratchFaults {
  /** Number of syncs that will fail next. */
  failSyncs: number;
  failReads: number;
  /** Simulated time in microseconds until which no operation completes. */
  stalledUntil: number;
  /** Operations until the process crashes in the middle of one; Infinity for never. */
  operationsUntilCrash: number;
}

export class SimDisk {
  readonly events: Events;
  readonly options: DiskOptions;
  readonly rng: Rng;
  calm = false;
  /** Number of injected I/O errors so far. */
  faults = 0;
  readonly faultState: DiskFaultState = healthyDiskState();
  onDirectory: (path: string) => void = () => {};
  /** Called when operationsUntilCrash has run out: the process crashes now. */
  onLastOperation: () => void = () => {};
  /** More bytes of a file are synced or framed. */
  onSynced: (path: string, inode: Inode) => void = () => {};
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  #changes: NameChange[] = [];
  #directories = new Set<string>();
  readonly #locks = new Map<string, { readonly actor: Actor }>();

  constructor(events: Events, options: DiskOptions, rng: Rng) {
    this.events = events;
    this.options = options;
    this.rng = rng;
  }

  of(actor: Actor): Disk {
    return new DiskView(this, actor);
  }

  /** Resolves when the operation's time has passed; never if the process ended meanwhile. */
  step(actor: Actor, operation: string): Promise<void> {
    return new Promise((resolve) => this.later(actor, operation, resolve));
  }

  /**
   * Calls `run` when the operation's time has passed, if the process still runs. `bytes`: how many
   * a sync has to write.
   */
  later(actor: Actor, operation: string, run: () => void, bytes = 0): void {
    const { faultState, options, events, rng } = this;
    let wait =
      operation === 'sync'
        ? options.syncMin + rng.below(options.syncMax - options.syncMin + 1)
        : rng.below(options.otherMax + 1);
    wait += (1000 * bytes) / options.bytesPerMs;
    if (faultState.stalledUntil > events.now) wait += faultState.stalledUntil - events.now;
    events.schedule(wait, actor, () => {
      if (--faultState.operationsUntilCrash > 0) {
        run();
        return;
      }
      faultState.operationsUntilCrash = Number.POSITIVE_INFINITY;
      const happened = rng.below(2) === 0;
      this.onLastOperation();
      // The operation took effect, but the process that requested it is gone.
      if (happened) run();
    });
  }

  /** The host lost power: the crash style decides what is left of the unsynced data. */
  loseUnsynced(): void {
    const changes = this.#changes;
    this.#changes = [];
    const kept = this.options.namesInOrder ? this.rng.below(changes.length + 1) : -1;
    changes.forEach((change, i) => {
      if (kept < 0 ? this.rng.below(2) === 0 : i < kept) applyTo(this.#durableNames, change);
    });
    this.#names = new Map(this.#durableNames);
    for (const inode of new Set(this.#names.values())) inode.crash(this.options.crash, this.rng);
  }

  wipe(): void {
    this.#names.clear();
    this.#durableNames.clear();
    this.#changes = [];
    this.#directories.clear();
  }

  /** Removes these files, as if somebody had deleted them. */
  lose(isLost: (path: string) => boolean): void {
    for (const names of [this.#names, this.#durableNames]) {
      for (const path of [...names.keys()]) if (isLost(path)) names.delete(path);
    }
  }

  /** Paths of files, sorted. */
  files(): string[] {
    return [...this.#names.keys()].sort();
  }

  inode(path: string): Inode | undefined {
    return this.#names.get(path);
  }

  // File operations used by DiskView.

  lookUp(path: string): Inode | undefined {
    return this.#names.get(path);
  }

  link(path: string, inode: Inode): void {
    this.#change({ kind: 'link', path, inode });
  }

  rename(from: string, to: string): void {
    this.#change({ kind: 'rename', from, to, inode: this.#names.get(from)! });
  }

  /** Renames a directory immediately and durably, leaving its entries unchanged. */
  renameDirectory(from: string, to: string): void {
    const paths = this.files().filter((path) => path.startsWith(`${from}/`));
    for (const path of paths) this.rename(path, to + path.slice(from.length));
    this.#directories.delete(from);
    this.makeDirectory(to);
    for (const directory of [from, to]) this.syncDirectory(directory);
  }

  unlink(path: string): void {
    if (this.#names.has(path)) this.#change({ kind: 'unlink', path });
  }

  unlinkAll(directory: string): void {
    const paths = [...this.#names.keys()].filter((path) => path.startsWith(`${directory}/`));
    for (const path of paths) this.unlink(path);
    this.#directories.delete(directory);
  }

  list(directory: string): string[] {
    const prefix = `${directory}/`;
    const found = new Set<string>();
    for (const path of [...this.#names.keys(), ...this.#directories]) {
      if (path.startsWith(prefix)) found.add(path.slice(prefix.length).split('/')[0]!);
    }
    return [...found].sort();
  }

  isDirectory(path: string): boolean {
    return this.#directories.has(path);
  }

  makeDirectory(path: string): void {
    this.onDirectory(path);
    const parts = path.split('/');
    for (let i = 2; i <= parts.length; i++) this.#directories.add(parts.slice(0, i).join('/'));
  }

  syncDirectory(directory: string): void {
    const rest: NameChange[] = [];
    for (const change of this.#changes) {
      const path = change.kind === 'rename' ? change.to : change.path;
      if (path.slice(0, path.lastIndexOf('/')) === directory) applyTo(this.#durableNames, change);
      else rest.push(change);
    }
    this.#changes = rest;
  }

  /** Returns a function that releases the lock. Calling it again does nothing. */
  lock(path: string, actor: Actor): () => void {
    const holder = this.#locks.get(path);
    if (holder?.actor.alive) {
      throw new OperationalError('E_LOCKED', `${path} is held by process ${holder.actor.number}`);
    }
    const held = { actor };
    this.#locks.set(path, held);
    return () => {
      if (this.#locks.get(path) === held) this.#locks.delete(path);
    };
  }

  #change(change: NameChange): void {
    this.#changes.push(change);
    applyTo(this.#names, change);
  }
}

export function healthyDiskState(): DiskFaultState {
  return {
    failSyncs: 0,
    failReads: 0,
    scratchReads: 'work',
    scratchWrites: 'work',
    bytesLeft: Number.POSITIVE_INFINITY,
    stalledUntil: 0,
    operationsUntilCrash: Number.POSITIVE_INFINITY,
  };
}

function applyTo(names: Map<string, Inode>, change: NameChange): void {
  if (change.kind === 'link') names.set(change.path, change.inode);
  else if (change.kind === 'unlink') names.delete(change.path);
  else if (names.get(change.from) === change.inode) {
    // Replay the rename only if the old name still refers to the same inode.
    names.delete(change.from);
    names.set(change.to, change.inode);
  }
}

/** The disk as one process sees it. */
class DiskView implements Disk {
  readonly #disk: SimDisk;
  readonly #actor: Actor;

  constructor(disk: SimDisk, actor: Actor) {
    this.#disk = disk;
    this.#actor = actor;
  }

  async open(path: string, { create }: { create: boolean }): Promise<DiskFile> {
    await this.step('open');
    let inode = this.#disk.lookUp(path);
    if (inode === undefined) {
      if (!create) throw diskError('open', path, 'ENOENT');
      inode = new Inode();
      this.#disk.link(path, inode);
    }
    return new FileView(this, this.#disk, path, inode);
  }

  async readFile(path: string): Promise<Buffer> {
    await this.step('read');
    const inode = this.#disk.lookUp(path);
    if (inode === undefined) throw diskError('read', path, 'ENOENT');
    this.failRead('read', path);
    return inode.read(0, inode.size);
  }

  async replaceFile(path: string, bytes: Uint8Array): Promise<void> {
    const directory = path.slice(0, path.lastIndexOf('/'));
    const temporary = `${directory}/temp-${path.slice(directory.length + 1)}`;
    await this.step('open');
    const inode = new Inode();
    this.#disk.link(temporary, inode);
    await this.step('write');
    this.allocate('replace', path, bytes.length);
    inode.append([bytes]);
    await this.step('sync');
    this.failSync('replace', path, inode);
    inode.sync();
    await this.step('rename');
    this.#disk.rename(temporary, path);
    await this.step('sync');
    this.#disk.syncDirectory(directory);
  }

  async rename(from: string, to: string): Promise<void> {
    await this.step('rename');
    if (this.#disk.isDirectory(from)) return this.#disk.renameDirectory(from, to);
    if (this.#disk.lookUp(from) === undefined) throw diskError('rename', from, 'ENOENT');
    this.#disk.rename(from, to);
  }

  async remove(path: string): Promise<void> {
    await this.step('remove');
    this.#disk.unlink(path);
  }

  async removeDirectory(path: string): Promise<void> {
    await this.step('remove');
    this.#disk.unlinkAll(path);
  }

  async list(directory: string): Promise<string[]> {
    await this.step('list');
    if (!this.#disk.isDirectory(directory)) throw diskError('list', directory, 'ENOENT');
    return this.#disk.list(directory);
  }

  async modifiedAt(): Promise<number> {
    return 0;
  }

  async exists(path: string): Promise<boolean> {
    await this.step('stat');
    return this.#disk.lookUp(path) !== undefined || this.#disk.isDirectory(path);
  }

  async makeDirectory(path: string): Promise<void> {
    await this.step('mkdir');
    this.#disk.makeDirectory(path);
  }

  async syncDirectory(path: string): Promise<void> {
    await this.step('sync');
    if (!this.#disk.isDirectory(path)) throw diskError('sync', path, 'ENOENT');
    this.#disk.syncDirectory(path);
  }

  async freeBytes(_directory: string): Promise<number> {
    await this.step('stat');
    return this.#disk.faultState.bytesLeft;
  }

  volumeOf(): Volume {
    return { bytes: 2 ** 40, freeBytes: this.#disk.faultState.bytesLeft, isInMemory: false };
  }

  openScratch(directory: string): ScratchFile {
    return new SimScratchFile({
      faults: this.#disk.faultState,
      wait: () => this.step('read'),
      error: (operation, errno) => diskError(operation, directory, errno),
    });
  }

  async lock(path: string): Promise<{ release(): Promise<void> }> {
    await this.step('lock');
    const release = this.#disk.lock(path, this.#actor);
    return { release: async () => release() };
  }

  step(operation: string): Promise<void> {
    return this.#disk.step(this.#actor, operation);
  }

  later(operation: string, run: () => void, bytes = 0): void {
    this.#disk.later(this.#actor, operation, run, bytes);
  }

  /** Operations that a process starts after it ended, in the same event, have no effect. */
  get alive(): boolean {
    return this.#actor.alive;
  }

  failRead(operation: string, path: string): void {
    if (this.#disk.faultState.failReads <= 0) return;
    this.#disk.faultState.failReads--;
    this.#disk.faults++;
    throw diskError(operation, path, 'EIO');
  }

  failSync(operation: string, path: string, inode: Inode): void {
    if (this.#disk.faultState.failSyncs <= 0) return;
    this.#disk.faultState.failSyncs--;
    this.#disk.faults++;
    // After a failed fsync the kernel marks the pages clean, and their contents are lost (Rebello
    // et al., ATC 2020).
    inode.crash('drop', this.#disk.rng);
    throw diskError(operation, path, 'EIO');
  }

  /** Deducts `bytes` from the free space, or throws ENOSPC. */
  allocate(operation: string, path: string, bytes: number): void {
    const { faultState } = this.#disk;
    if (faultState.bytesLeft < bytes) {
      this.#disk.faults++;
      throw diskError(operation, path, 'ENOSPC');
    }
    faultState.bytesLeft -= bytes;
  }
}

class FileView implements DiskFile {
  readonly #view: DiskView;
  readonly #disk: SimDisk;
  readonly #path: string;
  readonly #inode: Inode;
  #busy = false;
  #isSyncing = false;
  /** The last frame that was written, if this file is a commit ring. */
  #frame: FrameHeader | null = null;

  constructor(view: DiskView, disk: SimDisk, path: string, inode: Inode) {
    this.#view = view;
    this.#disk = disk;
    this.#path = path;
    this.#inode = inode;
  }

  get size(): number {
    return this.#inode.size;
  }

  append(buffers: readonly Uint8Array[], done: (error: Error | null) => void): void {
    if (!this.#view.alive) return;
    this.#refuseIf(this.#busy, 'append');
    this.#busy = true;
    let bytes = 0;
    for (const buffer of buffers) bytes += buffer.length;
    const { faultState, rng } = this.#disk;
    // As on a real disk, a small append only copies into the page cache, in the calling thread.
    if (
      bytes < 4096 &&
      faultState.bytesLeft > bytes &&
      faultState.stalledUntil <= this.#disk.events.now
    ) {
      faultState.bytesLeft -= bytes;
      this.#inode.append(buffers);
      this.#busy = false;
      done(null);
      return;
    }
    const position = this.size;
    this.#view.later('write', () => {
      this.#busy = false;
      // A failed sync has shortened the simulated file. On a real disk, bytes keep their position.
      if (this.size !== position) return;
      if (faultState.bytesLeft < bytes) {
        const part = Buffer.concat(buffers).subarray(
          0,
          rng.below(Math.min(faultState.bytesLeft, bytes) + 1),
        );
        this.#inode.append([part]);
        faultState.bytesLeft = 0;
        this.#disk.faults++;
        done(diskError('write', this.#path, 'ENOSPC'));
        return;
      }
      faultState.bytesLeft -= bytes;
      this.#inode.append(buffers);
      done(null);
    });
  }

  overwrite(position: number, bytes: Uint8Array): void {
    if (!this.#view.alive) return;
    this.#refuseIf(this.#isSyncing, 'overwrite');
    this.#view.allocate('write', this.#path, Math.max(0, position + bytes.length - this.size));
    this.#inode.writeInPlace(position, bytes);
    if (this.#path.endsWith(RING_NAME)) this.#frame = decodeSector(Buffer.from(bytes), 0);
  }

  sync(done: (error: Error | null) => void): void {
    this.#refuseIf(this.#busy || this.#isSyncing, 'sync');
    this.#isSyncing = true;
    const { size } = this;
    const synced = (): void => {
      this.#isSyncing = false;
      try {
        this.#view.failSync('fdatasync', this.#path, this.#inode);
      } catch (error) {
        done(error as Error);
        return;
      }
      this.#inode.sync(size);
      this.#disk.onSynced(this.#path, this.#inode);
      if (this.#frame !== null) this.#noteFramed(this.#frame);
      done(null);
    };
    this.#view.later('sync', synced, this.#inode.size - this.#inode.syncedSize);
  }

  async read(position: number, room: Buffer): Promise<number> {
    await this.#view.step('read');
    this.#view.failRead('read', this.#path);
    return this.#inode.read(position, room.length).copy(room);
  }

  async truncate(length: number): Promise<void> {
    await this.#view.step('truncate');
    this.#inode.truncate(length);
  }

  async close(): Promise<void> {
    await this.#view.step('close');
  }

  #noteFramed({ segment, offset, length }: FrameHeader): void {
    const path = this.#path.replace(RING_NAME, incrName(segment));
    const inode = this.#disk.lookUp(path);
    // A failed sync of the segment may have dropped the bytes meanwhile.
    if (inode === undefined || inode.size < offset + length) return;
    inode.noteFramed(offset, length);
    this.#disk.onSynced(path, inode);
  }

  #refuseIf(isBusy: boolean, operation: string): void {
    if (isBusy) throw new Error(`${operation} of ${this.#path} while another is under way`);
  }
}

function diskError(operation: string, path: string, errno: string): DiskError {
  const cause: NodeJS.ErrnoException = new Error(`simulated ${errno}`);
  cause.code = errno;
  return new DiskError(operation, path, cause);
}
