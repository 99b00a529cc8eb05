// The profile `rollback`: two members acknowledge writes while the third is down. One of the two
// then loses them, and starts together with the third. The intact member starts last.
//
// - If a log was truncated after a clean shutdown, no write may be lost.
// - If a whole disk was rolled back, the intact member must fence itself and keep its files.

import { BaseRun } from './base-run.js';
import {
  type EpisodeContext,
  expect,
  failureOf,
  partitionHosts,
  ScriptedClient,
  until,
} from './episode.js';
import type { SimHost } from './host.js';
import { Inode } from './inode.js';
import { configOf, nodeAddresses } from './node-config.js';

type Roles = Readonly<Record<'intact' | 'damaged' | 'behind', SimHost>>;
type DiskImage = ReadonlyMap<string, Buffer>;

const SET_ASIDE = 'Data is damaged: set aside, rejoining as a learner';

export class LostWritesRun extends BaseRun {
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

  protected async play(): Promise<void> {
    const failure = await failureOf(async () => {
      await this.#start(...this.#hosts);
      await this.#truncateLog(await this.#drawRoles());
      await this.#rollBackDisk(await this.#drawRoles());
    });
    if (failure !== '') this.fail(failure);
  }

  /** First lets all members settle on some writes. */
  async #drawRoles(): Promise<Roles> {
    const seesAll = ({ active }: SimHost) =>
      active!.components!.core.membership.voters.length === 3;
    await until(this.#context, 'a member stays a learner', () => this.#hosts.every(seesAll));
    await this.#increment(this.#hosts[0]!, 'before', 3);
    await this.runFor(2000, () => false);
    const behind = this.pick(this.#hosts.find(leads)!, ...this.#hosts);
    const others = this.#hosts.filter((host) => host !== behind);
    const intact = this.pick(...others);
    return { intact, damaged: others.find((host) => host !== intact)!, behind };
  }

  async #truncateLog({ intact, damaged, behind }: Roles): Promise<void> {
    this.expectedErrors.add(SET_ASIDE);
    await this.#stop(behind);
    const before = logOf(damaged);
    await this.#increment(damaged, 'receipts', 10);
    await this.#stop(damaged);
    await this.#stop(intact);
    const [path, { length }] = [...logOf(damaged)].findLast(([, bytes]) =>
      bytes.includes('receipts'),
    )!;
    const kept = before.get(path)?.length ?? 0;
    const inode = damaged.disk.inode(path)!;
    inode.truncate(kept + this.rng.below(length - kept));
    inode.sync();
    this.count('fault log truncated');
    damaged.start();
    behind.start();
    await this.runFor(10_000, () => leads(damaged) || leads(behind));
    expect(!leads(damaged) && !leads(behind), 'a member with a truncated log voted');
    await this.#start(...this.#hosts);
    await this.#expectEverywhere('receipts', '10');
    this.expectedErrors.delete(SET_ASIDE);
  }

  async #rollBackDisk({ intact, damaged, behind }: Roles): Promise<void> {
    // If `behind` leads, this image lacks the next term, which can then have a second leader.
    const earlyImage = imageOf(damaged);
    behind.crash(true);
    await this.#increment(intact, 'before', 1);
    const image = this.pick(earlyImage, imageOf(damaged));
    const isClean = this.pick(false, true);
    // After a crash, only a later entry shows that an entry was committed.
    await this.#increment(intact, 'orders', isClean ? this.pick(1, 10) : 10);
    if (this.pick(false, true)) await this.#connect(intact).call('SAVE');
    damaged.crash(true);
    if (isClean) await this.#stop(intact);
    else intact.crash(true);
    await this.runFor(1, () => false);
    restoreImage(damaged, image);
    this.count('fault disk rolled back');
    await this.#start(damaged, behind);
    await this.#increment(behind, 'after', this.pick(0, 3, 20));
    if (this.pick(false, true)) await this.#compactAndReelect(damaged, behind);

    // A start removes what a crash left behind, so the files are compared from then on.
    partitionHosts(this.net, [intact], [damaged, behind]);
    intact.start();
    await until(this.#context, 'a restart hangs', () => intact.active !== null);
    const evidence = logOf(intact);
    this.net.heal();
    await this.#expectFenced(intact);
    await this.#stop(intact);
    await this.#expectFenced(intact);
    const files = logOf(intact);
    const isKept = [...evidence].every(([path, bytes]) => files.get(path)?.equals(bytes));
    expect(isKept, 'a fenced member changed its log');

    await this.#connect(intact).call(`RAFT.RESET ${intact.id}`);
    await this.#start(intact);
    await this.#increment(intact, 'orders', 1);
    await this.#expectEverywhere('orders', '1');
  }

  /** Afterwards, the leader's appends no longer cover the point where the logs diverge. */
  async #compactAndReelect(...hosts: readonly SimHost[]): Promise<void> {
    for (const host of hosts) await this.#connect(host).ask('SAVE');
    for (const host of hosts) await this.#stop(host);
    await this.#start(...hosts);
  }

  async #expectFenced(host: SimHost): Promise<void> {
    host.start();
    const isFenced = (): boolean =>
      host.active?.ready === true && host.active.components!.fence.isUp;
    await until(this.#context, 'the intact member follows a stale leader', isFenced);
    // The node disconnects its clients at its next poll.
    await this.runFor(1000, () => false);
    const reply = await this.#connect(host).ask('GET orders');
    expect(reply.startsWith('-CLUSTERDOWN'), `a fenced member answers ${reply}`);
  }

  async #expectEverywhere(key: string, value: string): Promise<void> {
    for (const host of this.#hosts) {
      const found = (await this.#connect(host).call(`GET ${key}`)).split('\r\n')[1];
      expect(found === value, `${host.id} has ${found} instead of ${value}`);
    }
  }

  async #increment(host: SimHost, key: string, times: number): Promise<void> {
    const client = this.#connect(host);
    for (let i = 0; i < times; i++) {
      await client.call(`INCR ${key}`);
      this.count('acknowledged');
    }
  }

  async #start(...hosts: readonly SimHost[]): Promise<void> {
    for (const host of hosts) host.start();
    await until(this.#context, 'the members do not serve', () => hosts.every(isServing));
  }

  async #stop(host: SimHost): Promise<void> {
    host.stop(false);
    await until(this.#context, 'a shutdown hangs', () => !host.running);
  }

  #connect(host: SimHost): ScriptedClient {
    return new ScriptedClient(this.#context, host);
  }
}

function leads({ active }: SimHost): boolean {
  return active?.components?.core.role === 'leader';
}

function isServing({ active }: SimHost): boolean {
  if (!active?.ready) return false;
  const { lag, fence, core } = active.components!;
  return !lag.unsure && !lag.behind && !fence.isUp && core.admission === 'admitted';
}

function imageOf({ disk }: SimHost): DiskImage {
  return new Map(disk.files().map((path) => [path, disk.inode(path)!.read(0, Infinity)]));
}

function logOf(host: SimHost): DiskImage {
  return new Map([...imageOf(host)].filter(([path]) => /\.(?:incr\.aof|base\.rdb)$/.test(path)));
}

/** The node rebuilds its key-value store from the copy of term and vote in the image. */
function restoreImage({ disk, keyValue }: SimHost, image: DiskImage): void {
  disk.wipe();
  keyValue.wipe();
  for (const [path, bytes] of image) {
    const directory = path.slice(0, path.lastIndexOf('/'));
    const inode = new Inode();
    inode.append([bytes]);
    inode.sync();
    disk.makeDirectory(directory);
    disk.link(path, inode);
    disk.syncDirectory(directory);
  }
}
