// The profile `restart`: members restart with a log that is much longer than what they may hold in
// memory, and crash at every disk operation of that restart in turn.

import { ENTRY_OVERHEAD_BYTES } from '../../../src/store/storage/log-tail.js';
import { BaseRun } from './base-run.js';
import {
  type EpisodeContext,
  expect,
  failureOf,
  isServing,
  partitionHosts,
  ScriptedClient,
  until,
} from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses } from './node-config.js';

/** The entries at the end of a log that may be uncommitted, and so cannot be streamed. */
const IN_FLIGHT_MAX = 3;

export class StreamedRestartRun extends BaseRun {
  readonly #hosts = nodeAddresses('10.0.0', this.options.nodes).map((place, _, places) => {
    const host = this.makeHost(place);
    host.reconfigure(configOf(place, places, this.options));
    host.disk.onLastOperation = () => host.crash(this.pick(false, true));
    return host;
  });
  readonly #context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };
  readonly #entriesMax =
    this.options.limits.unappliedBytesMax / ENTRY_OVERHEAD_BYTES + IN_FLIGHT_MAX;
  /** Every acknowledged write, in order. */
  #expected = '';

  protected async play(): Promise<void> {
    const failure = await failureOf(async () => {
      await this.#startAll();
      await this.#write(5);
      if (this.pick(false, true))
        for (const host of this.#hosts) await this.#connect(host).call('SAVE');
      const first = await this.#awaitLeader();
      await this.#connect(first).call(`RAFT.ROTATEKEY ${first.id}`);
      await this.#write(10);
      if (this.#hosts.length > 1) await this.#replaceTail();
      await this.#write(20);
      const leader = await this.#awaitLeader();
      await this.#crashAtEveryOperation(this.pick(this.#hosts, [leader]), memberKeys(leader));
      await this.#startAll();
      await this.#write(1);
      await this.#expectIntact();
    });
    if (failure !== '') this.fail(failure);
  }

  get #leader(): SimHost | undefined {
    return this.#hosts.find(({ active }) => active?.components?.core.membershipSettled);
  }

  /** A key rotation can still be changing the membership when a write returns. */
  async #awaitLeader(): Promise<SimHost> {
    await until(this.#context, 'no leader is elected', () => this.#leader !== undefined);
    return this.#leader!;
  }

  #connect(host: SimHost): ScriptedClient {
    return new ScriptedClient(this.#context, host);
  }

  async #startAll(): Promise<void> {
    for (const host of this.#hosts) host.start();
    await until(
      this.#context,
      'the members do not serve',
      () => this.#leader !== undefined && this.#hosts.every(isServing),
    );
  }

  async #write(count: number): Promise<void> {
    const client = this.#connect(await this.#awaitLeader());
    for (let i = 0; i < count; i++) {
      const text = `${this.#expected.length},`;
      await client.call(`APPEND key ${text}`);
      this.#expected += text;
      this.count('acknowledged');
    }
  }

  /** A leader restarts with large uncommitted entries, which its successor then replaces. */
  async #replaceTail(): Promise<void> {
    const deposed = await this.#awaitLeader();
    const others = this.#hosts.filter((host) => host !== deposed);
    const client = this.#connect(deposed);
    await client.call('PING');
    partitionHosts(this.net, [deposed], others);
    for (let i = 0; i < 2; i++) {
      await client.send(`APPEND key ${'x'.repeat(this.options.limits.unappliedBytesMax)}`);
      await this.runFor(200, () => false);
    }
    deposed.crash(true);
    await this.#write(30);
    this.net.heal();
    deposed.start();
    await this.#expectBoundedCatchUp(deposed);
    await this.#startAll();
    await this.#expectIntact();
  }

  async #expectBoundedCatchUp(follower: SimHost): Promise<void> {
    const { core } = (await this.#awaitLeader()).active!.components!;
    await until(this.#context, 'a member does not restart', () => follower.active !== null);
    const { applier, machine } = follower.active!.components!;
    // Applying takes no simulated time, so a slow state machine is modelled by a pause.
    const { run } = applier;
    applier.run = () => true;
    await this.runFor(2000, () => false);
    const { match = 0 } = core.status().peers.find(({ id }) => id === follower.id) ?? {};
    expect(
      match - machine.appliedIndex <= this.#entriesMax,
      'a follower acknowledges more than it can apply',
    );
    applier.run = run;
  }

  /** Ends with the first start that gets through the whole log. */
  async #crashAtEveryOperation(hosts: readonly SimHost[], keys: string): Promise<void> {
    for (const host of hosts) host.crash(false);
    let starting = hosts;
    for (let operation = 1; starting.length > 0; operation++) {
      await this.runFor(1, () => false);
      for (const host of starting) {
        host.disk.faultState.operationsUntilCrash = operation;
        host.start();
        await until(this.#context, 'a restart hangs', () => !host.running || host.active !== null);
        host.repair();
        if (host.running) this.#expectStreamed(host, keys);
        else this.count('fault crash during a restart');
      }
      starting = starting.filter(({ running }) => !running);
    }
  }

  #expectStreamed(host: SimHost, keys: string): void {
    const { core } = host.active!.components!;
    expect(
      core.lastIndex - core.firstIndex < this.#entriesMax,
      'a restart holds the whole log in memory',
    );
    expect(memberKeys(host) === keys, 'a restart forgets a membership change');
  }

  async #expectIntact(): Promise<void> {
    for (const host of this.#hosts) {
      const value = (await this.#connect(host).call('GET key')).split('\r\n')[1];
      expect(value === this.#expected, 'the data differs from the acknowledged writes');
    }
  }
}

function memberKeys({ active }: SimHost): string {
  return active!.components!.core.membership.roster.members.map(({ key }) => key).join();
}
