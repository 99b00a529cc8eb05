// The profile `timeouts`: each member draws an election timeout at each start. A leader with a
// lease is partitioned and may freeze, while its followers may restart. Once they have acknowledged
// a write, the old leader must not answer a read with the previous value.

import { BaseRun } from './base-run.js';
import { expect, failureOf, isServing, partitionHosts, ScriptedClient, until } from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses } from './node-config.js';

const ROUNDS = 4;

export class MixedTimeoutsRun extends BaseRun {
  readonly #hosts = nodeAddresses('10.0.0', this.options.nodes).map((place, _, places) => {
    const host = this.makeHost(place);
    host.reconfigure(configOf(place, places, this.options));
    return host;
  });
  readonly #context = { events: this.events, net: this.net, runFor: this.runFor.bind(this) };

  protected async play(): Promise<void> {
    const failure = await failureOf(async () => {
      for (const host of this.#hosts) host.start();
      for (let round = 0; round < ROUNDS; round++) await this.#partitionLeader();
    });
    if (failure !== '') this.fail(failure);
  }

  async #partitionLeader(): Promise<void> {
    // Without a transfer, the member with the shortest timeout would always lead.
    const operator = new ScriptedClient(this.#context, await this.#leaderOf(this.#hosts));
    await operator.ask(`RAFT.TRANSFER ${this.pick(...this.#hosts).id}`);
    const leader = await this.#leaderOf(this.#hosts);
    const followers = this.#hosts.filter((host) => host !== leader);
    const reader = new ScriptedClient(this.#context, leader);
    await reader.call('SET owner old');
    await this.runFor(this.rng.below(500), () => false);
    if (leader.active!.components!.core.canReadNow) this.count('fault partition during a lease');
    partitionHosts(this.net, [leader], followers);
    if (this.rng.below(3) === 0) leader.pause();
    for (const host of followers.filter(() => this.pick(false, true))) {
      host.crash(false);
      this.startWithin(host, 20);
    }
    await new ScriptedClient(this.#context, await this.#leaderOf(followers)).call('SET owner new');
    this.count('acknowledged');
    await reader.send('GET owner');
    await this.runFor(20, () => false);
    leader.resume(true);
    await this.runFor(20, () => false);
    this.net.heal();
    await until(this.#context, 'a read gets no reply', () => reader.isAnswered);
    expect(!reader.hasReceived('\nold'), `${leader.id} answers a stale read`);
  }

  /** Waits until all these hosts follow one of them. */
  async #leaderOf(hosts: readonly SimHost[]): Promise<SimHost> {
    const leads = ({ id }: SimHost): boolean =>
      hosts.every((host) => isServing(host) && host.active!.components!.core.leader === id);
    await until(this.#context, 'no leader is elected', () => hosts.some(leads));
    return hosts.find(leads)!;
  }
}
