// The profile `bodies`: external strings change during snapshots, restarts and snapshot transfers,
// while one member's value file fails, rots or runs out of space. Every reply must match a model,
// every member must recover by itself, and no block may leak.

import { UnreadableValueError } from '../../../src/store/base/value-storage.js';
import type { ExternalValues } from '../../../src/store/keyspace/external-values.js';
import { BaseRun } from './base-run.js';
import { type EpisodeContext, expect, failureOf, ScriptedClient, until } from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses } from './node-config.js';

/** The default of disk_free_min. */
const FREE_BYTES_MIN = 64 * 2 ** 20;
const EPISODES = 4;
/** The longest delay of ReloadBackoff. */
const RELOAD_WAIT_MS = 300_000;

export class MailBodiesRun extends BaseRun {
  readonly #hosts = nodeAddresses('10.0.0', 3).map((place, _, places) => {
    const host = this.makeHost(place);
    host.reconfigure(configOf(place, places, this.options));
    return host;
  });
  readonly #context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };
  readonly #model = new Map<string, string>();
  #serial = 0;

  protected override isExpectedExit({ disk }: SimHost, error: unknown): boolean {
    if (!(error instanceof UnreadableValueError)) return false;
    return disk.faultState.scratchReads !== 'work';
  }

  protected async play(): Promise<void> {
    this.expectedErrors.add('The mail queue fits neither on disk nor in memory; refusing clients');
    this.expectedErrors.add('Cannot apply the log; waiting for disk space');
    const episodes = [
      () => this.#failReads(),
      () => this.#failWrites(),
      () => this.#fillDisk(),
      () => this.#drainDuringSnapshot(),
      () => this.#transferSnapshot(),
    ];
    const failure = await failureOf(async () => {
      await this.#expectIntact();
      for (let i = 0; i < EPISODES; i++) {
        await this.#add(6);
        await this.#edit(10);
        await this.pick(...episodes)();
        await this.#expectIntact();
      }
      await this.#deleteAllBut(0);
      await this.#until('values leak', () => this.#hosts.every(holdsNoValue));
    });
    if (failure !== '') this.fail(failure);
  }

  /** The member must exit, whether a client, a write or a snapshot reads the value. */
  async #failReads(): Promise<void> {
    const [key = ''] = await this.#add(8);
    const victim = this.#follower;
    const client = this.#connect(victim);
    await client.call('DBSIZE');
    victim.disk.faultState.scratchReads = this.pick('EIO', 'rot');
    const reader = this.pick('write', `GET ${key}`, 'SAVE');
    if (reader === 'write') await this.#append(this.#connect(this.#leader!), key);
    else expect((await client.ask(reader)).startsWith('-CLOSED'), 'a failed read gets a reply');
    await this.#until('a member survives a failed read', () => !victim.running);
    victim.repair();
  }

  /** Values that fit into memory are still served. */
  async #failWrites(): Promise<void> {
    const victim = this.pick(...this.#hosts);
    victim.disk.faultState.scratchWrites = this.pick('EIO', 'ENOSPC');
    await this.#add(6);
    await this.#expectIntact();
    victim.repair();
    const { bufferBytes } = this.options.limits.valueMemory!;
    const isWritten = (): boolean => valuesOf(victim)!.bufferedBytes <= bufferBytes;
    await this.#until('failed writes are not retried', isWritten);
  }

  async #fillDisk(): Promise<void> {
    const victim = this.#follower;
    const { faultState } = victim.disk;
    const hasDropped = (): boolean => (valuesOf(victim)?.dropped ?? 0) > 0;
    this.expectedErrors.add('Snapshot failed; the log is kept');
    faultState.bytesLeft = FREE_BYTES_MIN;
    for (let round = 0; round < 40 && !hasDropped(); round++) await this.#add(5);
    expect(hasDropped(), 'values fill the memory, or the space that the log needs');
    if (this.pick(false, true)) {
      const { lastIndex } = this.#leader!.active!.components!.core;
      await this.#until(
        'a full member stops applying',
        () => victim.active!.components!.core.appliedIndex >= lastIndex,
      );
      // A restart may use the space below disk_free_min, unless the value file cannot be written.
      const usesMargin = this.pick(false, true);
      if (!usesMargin) faultState.scratchWrites = 'ENOSPC';
      victim.crash(this.pick(false, true));
      this.startWithin(victim, 100);
      await this.runFor(5000, () => false);
      if (usesMargin) {
        const reply = await this.#connect(victim).ask('DBSIZE');
        expect(reply.startsWith(':'), 'a member does not serve after a restart on a full disk');
        return victim.repair();
      }
      // If replay needs a dropped value, the member waits for disk space.
      if (valuesOf(victim) === undefined) return victim.repair();
      await this.#until('a member does not start on a full disk', hasDropped);
      faultState.scratchWrites = 'work';
    } else {
      const reply = await this.#connect(victim).ask(`MGET ${[...this.#model.keys()].join(' ')}`);
      expect(reply.startsWith('-LOADING'), 'a member with missing values serves clients');
    }
    if (this.pick(false, true)) return this.#editDroppedValues(victim);
    const remedy = this.pick('free space', 'drain', 'drain partly');
    this.count(`fault full disk: ${remedy}`);
    if (remedy === 'free space') victim.repair();
    else if (remedy === 'drain') await this.#deleteAllBut(0);
    else await this.#leaveOneDroppedValue(victim);
    await this.runFor(RELOAD_WAIT_MS, () => valuesOf(victim)?.dropped === 0);
    await this.#until(`no recovery after: ${remedy}`, () => valuesOf(victim)?.dropped === 0);
    victim.repair();
  }

  /** The member cannot apply these writes yet. It needs disk space or the leader's snapshot. */
  async #editDroppedValues(victim: SimHost): Promise<void> {
    this.count('full disk: edit of a dropped value');
    const client = this.#connect(this.#leader!);
    const renames = this.pick(false, true);
    for (const key of [...this.#model.keys()]) {
      if (!renames) {
        await this.#append(client, key);
        continue;
      }
      await client.call(`RENAME ${key} plain:moved`);
      await client.call(`RENAME plain:moved ${key}`);
    }
    await this.runFor(6000, () => false);
    if (this.pick(false, true)) await this.#drainWithoutRepair(victim);
    victim.repair();
  }

  /** The member's value file stays unusable, so its own log can never be applied. */
  async #drainWithoutRepair(victim: SimHost): Promise<void> {
    this.count('full disk: drain after an edit');
    victim.disk.faultState.scratchWrites = 'ENOSPC';
    victim.disk.faultState.bytesLeft = this.pick(0.5, 2) * FREE_BYTES_MIN;
    await this.#deleteAllBut(0);
    const { appliedIndex } = this.#leader!.active!.components!.machine;
    const hasCaughtUp = (): boolean =>
      (victim.active?.components?.machine.appliedIndex ?? 0) >= appliedIndex;
    await this.runFor(RELOAD_WAIT_MS, hasCaughtUp);
    await this.#until('a blocked member does not fetch a snapshot', hasCaughtUp);
  }

  /** The member's own snapshot and log no longer fit, but a new snapshot from the leader does. */
  async #leaveOneDroppedValue(victim: SimHost): Promise<void> {
    const { table } = victim.active!.components!.machine.keyspace.database(0);
    const slot = [...table.slots()].find((each) => {
      const value = table.externalAt(each);
      return (
        value?.content === null && value.location === null && this.#model.has(table.keyAt(each)!)
      );
    });
    await this.#deleteAllBut(0, slot === undefined ? '' : table.keyAt(slot));
    await this.runFor(1000, () => false);
    victim.disk.faultState.bytesLeft = FREE_BYTES_MIN + 50_000;
  }

  async #drainDuringSnapshot(): Promise<void> {
    const victim = this.#follower;
    const { snapshotter, machine } = victim.active!.components!;
    await this.#until('a snapshot does not end', () => !snapshotter.running);
    await this.#connect(victim).send('BGSAVE');
    await this.#until('no snapshot starts', () => machine.keyspace.observer !== null);
    // Writing takes no simulated time, so a slow snapshot is modelled by a pause.
    const writer = machine.keyspace.observer!;
    let resume = (): void => {};
    const paused = new Promise<void>((resolve) => {
      resume = resolve;
    });
    Object.assign(writer, { prefetch: () => paused });
    await this.#deleteAllBut(3);
    if (this.pick(false, true)) {
      await this.#connect(this.#leader!).call('FLUSHALL');
      this.#model.clear();
    }
    await this.#add(6);
    if (this.pick(false, false, true)) snapshotter.cancel();
    resume();
    await this.#until('a snapshot does not end', () => !snapshotter.running);
    expect(snapshotter.status().lastSnapshotOk, 'a snapshot fails');
    if (this.pick(false, true)) victim.crash(true);
  }

  async #transferSnapshot(): Promise<void> {
    this.#follower.crash(false);
    await this.#edit(10);
    await this.runFor(5000, () => false);
    await this.#connect(this.#leader!).call('SAVE');
  }

  /** Returns the new keys. */
  async #add(count: number): Promise<string[]> {
    const client = this.#connect(this.#leader!);
    const keys = Array.from({ length: count }, () => `{bodies}:job:${this.#serial++}`);
    for (const key of keys) {
      const text = ''.padEnd(this.pick(1001, 4096, 4097, 9000), key);
      await client.call(`SET ${key} ${text}`);
      this.#model.set(key, text);
      this.count('acknowledged');
    }
    return keys;
  }

  async #edit(count: number): Promise<void> {
    const client = this.#connect(this.#leader!);
    for (let i = 0; i < count; i++) {
      const key = this.pick(...this.#model.keys());
      const target = `${this.pick('{q}:job:', '{q}:job:', 'plain:')}${this.rng.below(4)}`;
      const command = this.pick('APPEND', 'RENAME', 'COPY');
      if (command === 'APPEND' || key === target) {
        await this.#append(client, key);
        continue;
      }
      await client.call(`${command} ${key} ${target}${command === 'COPY' ? ' REPLACE' : ''}`);
      this.#model.set(target, this.#model.get(key)!);
      if (command === 'RENAME') this.#model.delete(key);
    }
  }

  async #append(client: ScriptedClient, key: string): Promise<void> {
    await client.call(`APPEND ${key} +`);
    this.#model.set(key, `${this.#model.get(key)}+`);
  }

  async #deleteAllBut(count: number, kept = ''): Promise<void> {
    const keys = [...this.#model.keys()].slice(count).filter((key) => key !== kept);
    await this.#connect(this.#leader!).call(['DEL', 'none', ...keys].join(' '));
    for (const key of keys) this.#model.delete(key);
  }

  async #expectIntact(): Promise<void> {
    await this.runFor(1, () => false);
    for (const host of this.#hosts) host.start();
    const isReady = (): boolean => this.#leader !== undefined && this.#hosts.every(isServing);
    await this.runFor(RELOAD_WAIT_MS, isReady);
    await this.#until('the members do not serve', isReady);
    const values = [...this.#model.values()].map((text) => `$${text.length}\r\n${text}\r\n`);
    const expected = `*${values.length + 1}\r\n$-1\r\n${values.join('')}`;
    const sizes = new Set<string>();
    for (const host of this.#hosts) {
      const reply = await this.#connect(host).call(
        ['MGET', 'none', ...this.#model.keys()].join(' '),
      );
      expect(reply === expected, 'the data differs from the acknowledged writes');
      const { bytes, externalBytes } = host.active!.components!.machine.keyspace;
      sizes.add(`${bytes} ${externalBytes}`);
    }
    expect(sizes.size === 1, 'members count different sizes');
  }

  get #leader(): SimHost | undefined {
    return this.#hosts.find(({ active }) => active?.components?.core.membershipSettled);
  }

  get #follower(): SimHost {
    return this.pick(...this.#hosts.filter((host) => host !== this.#leader));
  }

  #connect(host: SimHost): ScriptedClient {
    return new ScriptedClient(this.#context, host);
  }

  #until(failure: string, done: () => boolean): Promise<void> {
    return until(this.#context, failure, done);
  }
}

function valuesOf({ active }: SimHost): ExternalValues | undefined {
  return active?.components?.machine.keyspace.externalValues;
}

function holdsNoValue(host: SimHost): boolean {
  return host.active?.components?.values.fileBytes === 0 && valuesOf(host)?.bufferedBytes === 0;
}

function isServing({ active }: SimHost): boolean {
  if (active?.ready !== true || active.components === null) return false;
  if (active.components.machine.keyspace.externalValues.dropped > 0) return false;
  const { lag, integrity, space } = active.components;
  return !(lag.unsure || lag.behind || integrity.quarantined || space.full);
}
