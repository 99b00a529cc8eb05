// Shared setup of the `recovery` and `removal` profiles. The first of three shards migrates a slot
// to the second and back, while clients write new keys. The seed picks the steps at which these
// migrations are interrupted.

import type { Slots } from '../../../src/store/machine/sharding/slots.js';
import { BaseRun } from './base-run.js';
import type { Operation, SimClient } from './client.js';
import { type EpisodeContext, expect, failureOf, OK, ScriptedClient, until } from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses, PASSWORDS, RESP_PORT } from './node-config.js';
import { write } from './operations.js';
import { slotOf, TAGS } from './slot-groups.js';
import { setMigrationListener } from './slot-handover.js';

const STEPS = ['move', 'begin', 'piece', 'freeze', 'complete', 'give', 'take', 'told', 'deleted'];
/** The steps of both migrations are numbered from 0. */
export const STEP_COUNT = 2 * STEPS.length;
/** The hash tag of the migrating slot. */
export const MIGRATING_TAG = 'a';
export const LOGIN = `AUTH ${PASSWORDS[0]}`;

export class SimShard {
  /** The members that have not been lost. */
  hosts: readonly SimHost[];

  constructor(hosts: readonly SimHost[]) {
    this.hosts = hosts;
  }

  /** The member that operators talk to. */
  get contact(): SimHost {
    return this.hosts[0]!;
  }

  get address(): string {
    return `${this.contact.address}:${RESP_PORT}`;
  }

  get slots(): Slots {
    return this.contact.active!.components!.machine.slots;
  }

  get isServing(): boolean {
    return this.hosts.every(({ active }) => active?.ready && active.components!.core.leader !== '');
  }

  get isIdle(): boolean {
    return !this.slots.isMigrating && this.slots.old.size === 0;
  }
}

export abstract class InterruptedMigration extends BaseRun {
  protected readonly shards = [
    this.#makeShard('10.0.0'),
    this.#makeShard('10.2.0'),
    this.#makeShard('10.3.0'),
  ] as const;
  protected readonly context: EpisodeContext = {
    events: this.events,
    net: this.net,
    runFor: (ms, done) => this.runFor(ms, done),
  };
  readonly #history: Operation[] = [];
  #writers: SimClient[] = [];
  /** The last step that any member has applied; null before the first migration. */
  #step: number | null = null;
  #started = 0;
  /** The source fails to record its first decision, so the target has a complete but void copy. */
  #failsToDecide = this.rng.below(4) === 0;

  protected abstract interrupt(): Promise<void>;

  protected async play(): Promise<void> {
    const ignore = (): void => {};
    setMigrationListener({
      onMessage: ignore,
      beforeFreeze: ignore,
      beforeDecision: ignore,
      afterDecision: ignore,
      // A recovery may undo a decision. These profiles check the keys instead.
      fail: ignore,
      applied: (_slots, [, step = '']) => this.#noteStep(step),
      faultOf: (step) => {
        if (step !== 'give' || this.#step === null || !this.#failsToDecide) return null;
        this.#failsToDecide = false;
        return { hits: 'request', delayMs: 20, drops: true };
      },
    });
    const failure = await failureOf(async () => {
      await this.#join();
      await this.interrupt();
    });
    if (failure !== '') this.fail(failure);
    this.counts.set('acknowledged', this.acknowledged.length);
  }

  #makeShard(network: string): SimShard {
    const places = nodeAddresses(network, this.options.nodes);
    const hosts = places.map((place) => {
      const host = this.makeHost(place, `${place.id} of ${network}`);
      host.reconfigure(configOf(place, places, this.options));
      return host;
    });
    return new SimShard(hosts);
  }

  async #join(): Promise<void> {
    const [first, ...others] = this.shards;
    for (const shard of this.shards) await this.start(shard);
    for (const { address } of others)
      await this.retryUntilDone(first, `GROUPS ADD ${address} ${LOGIN}`);
    await this.until('the shards do not discover each other', () =>
      this.shards.every(({ slots }) => slots.map?.shards.size === 2),
    );
  }

  #noteStep(name: string): void {
    if (this.#step === null) return;
    const first = (this.#started - 1) * STEPS.length;
    const step = first + STEPS.indexOf(name);
    // The steps after the decision can overtake each other.
    const isDecided = this.#step >= first + STEPS.indexOf('give');
    if (step === this.#step + 1 || (isDecided && step > this.#step)) this.#step = step;
  }

  /** Runs the migrations until a member has applied this step, and sometimes a moment longer. */
  protected async advanceTo(step: number, event: string): Promise<void> {
    const [first, second] = this.shards;
    while (this.#started * STEPS.length <= step) {
      const [from, to] = this.#started === 0 ? [first, second] : [second, first];
      await this.until('a slot does not arrive', () => from.slots.owns(slotOf(MIGRATING_TAG)));
      await this.settle();
      this.#step = this.#started++ * STEPS.length - 1;
      await new ScriptedClient(this.context, from.contact).send(
        `GROUPS MOVE ${slotOf(MIGRATING_TAG)} ${to.address}`,
      );
    }
    await this.until(`step ${step} is not reached`, () => this.#step! >= step);
    await this.runFor(this.pick(0, 0, 1, 10), () => false);
    this.log(`${event} at step ${step}`);
    this.count(`fault ${event} after ${STEPS[step % STEPS.length]}`);
  }

  /** Each shard gets a client that ignores redirects, like a client with an old slot map. */
  protected async startWriters(): Promise<void> {
    let serial = 0;
    this.#writers = this.shards.map(({ hosts }, number) =>
      this.makeClient({
        number: number + 1,
        history: this.#history,
        thinkMs: 30,
        replyTimeoutMs: 5000,
        targets: [hosts[0]!.address],
        nextPlan: () => write([['SET', `{${this.pick(MIGRATING_TAG, ...TAGS)}}${serial++}`, 'x']]),
      }),
    );
    for (const writer of this.#writers) writer.start();
    await this.until('no key is written', () => this.keysOf(MIGRATING_TAG).length > 2);
  }

  protected stopWriters(): void {
    for (const writer of this.#writers) {
      writer.stop();
      writer.close();
    }
  }

  protected get acknowledged(): readonly Operation[] {
    return this.#history.filter(({ reply }) => reply === OK);
  }

  /** The keys with this tag that were acknowledged before a time, in microseconds. */
  protected keysOf(tag: string, before = Number.POSITIVE_INFINITY): readonly string[] {
    return this.acknowledged
      .filter(({ returnedAt }) => returnedAt < before)
      .map(keyOf)
      .filter((key) => key.startsWith(`{${tag}}`));
  }

  protected ownersOf(tag: string): readonly SimShard[] {
    return this.shards.filter(({ slots }) => slots.map === null || slots.owns(slotOf(tag)));
  }

  protected async expectIntact(tag: string, before?: number): Promise<void> {
    const owners = this.ownersOf(tag);
    expect(owners.length === 1, `{${tag}} has ${owners.length} owners`);
    const keys = this.keysOf(tag, before);
    if (keys.length === 0) return;
    const left = Number(
      (await this.retryUntilDone(owners[0]!, `EXISTS ${keys.join(' ')}`)).slice(1),
    );
    expect(left === keys.length, `{${tag}} is served with ${left} of ${keys.length} keys`);
  }

  protected async migrate(tag: string, to: SimShard): Promise<void> {
    const [from] = this.ownersOf(tag);
    if (from !== to)
      await this.retryUntilDone(from!, `GROUPS MOVE ${slotOf(tag)} ${to.slots.self}`);
    await this.until(`{${tag}} does not arrive`, () => to.slots.owns(slotOf(tag)));
    await this.settle();
  }

  protected settle(): Promise<void> {
    return this.until('a migration does not end', () => this.shards.every(({ isIdle }) => isIdle));
  }

  protected async start(shard: SimShard): Promise<void> {
    // A crashed process releases its disk in a later event.
    await this.runFor(1, () => false);
    for (const host of shard.hosts) host.start();
    await this.until('a shard does not start', () => shard.isServing);
  }

  protected async ask(host: SimHost, command: string): Promise<string> {
    const reply = await new ScriptedClient(this.context, host).ask(command);
    this.log(`${host.address} ${command}: ${reply.trim()}`);
    return reply;
  }

  /** Repeats a command until it succeeds, as an operator would. */
  protected async retryUntilDone({ contact }: SimShard, command: string): Promise<string> {
    for (let attempt = 1; ; attempt++) {
      const reply = await this.ask(contact, command);
      if (!reply.startsWith('-')) return reply;
      expect(attempt < 20, `${command}: ${reply}`);
      await this.runFor(500, () => false);
    }
  }

  protected async removeEverywhere(id: string, remaining: readonly SimShard[]): Promise<void> {
    for (const shard of remaining) {
      if (shard.slots.map?.shards.has(id)) await this.retryUntilDone(shard, `GROUPS REMOVE ${id}`);
    }
  }

  protected until(failureMessage: string, done: () => boolean): Promise<void> {
    return until(this.context, failureMessage, done);
  }
}

export function keyOf({ plan }: Operation): string {
  return plan.commands[0]![1]!;
}
