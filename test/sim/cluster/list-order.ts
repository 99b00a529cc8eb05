// The profile `order`: each list has one producer, and one consumer whose timeouts fall into stalls
// of disks, links and processes. Until either sees an error, the consumer must get every element
// once and in order.

import { BaseRun } from './base-run.js';
import type { Operation, SimClient } from './client.js';
import { expect, failureOf, isServing, ScriptedClient, SETTLE_MS, until } from './episode.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses } from './node-config.js';
import type { Command } from './operations.js';

interface OrderedList {
  readonly key: string;
  readonly producer: SimClient;
  readonly pushes: Operation[];
  readonly pops: Operation[];
}

export class ListOrderRun extends BaseRun {
  readonly #hosts = nodeAddresses('10.0.0', this.options.nodes).map((place, _, places) => {
    const host = this.makeHost(place);
    host.reconfigure(configOf(place, places, this.options));
    return host;
  });
  readonly #context = { events: this.events, net: this.net, runFor: this.runFor.bind(this) };
  #clientCount = 0;

  protected async play(): Promise<void> {
    const failure = await failureOf(async () => {
      for (const host of this.#hosts) host.start();
      await until(this.#context, 'the members do not serve', () => this.#hosts.every(isServing));
      const operator = new ScriptedClient(this.#context, this.#hosts[0]!);
      await operator.call(`CONFIG SET reliable-pops ${this.pick('no', 'no', 'yes')}`);
      const lists = this.#hosts.map((host) => this.#startList(host));
      const endsAt = this.events.now + 1000 * this.options.durationMs;
      while (this.events.now < endsAt && this.failure === '') {
        await this.runFor(this.rng.below(1000), () => false);
        await this.#stall(this.rng.below(this.options.pauseMaxMs));
      }
      for (const { producer } of lists) producer.stop();
      for (const list of lists) await this.#verify(list);
    });
    if (failure !== '') this.fail(failure);
  }

  #startList(host: SimHost): OrderedList {
    const key = `list-${host.id}`;
    const pushes: Operation[] = [];
    const pops: Operation[] = [];
    let pushed = 0;
    const producer = this.#startClient(this.pick(host, host, ...this.#hosts), 400, pushes, () => {
      const elements = Array.from({ length: this.pick(1, 2, 4) }, () => `#${++pushed}`);
      return ['RPUSH', key, ...elements];
    });
    this.#startClient(host, 5, pops, () => {
      const timeout = this.pick('0.05', '0.2', '0.5');
      return this.pick(
        ['BLPOP', key, timeout],
        ['BLMPOP', timeout, '1', key, 'LEFT', 'COUNT', '2'],
        ['BLMOVE', key, 'taken', 'LEFT', 'RIGHT', timeout],
      );
    });
    return { key, producer, pushes, pops };
  }

  #startClient(at: SimHost, thinkMs: number, history: Operation[], next: () => Command): SimClient {
    const client = this.makeClient({
      number: ++this.#clientCount,
      targets: [at.address],
      thinkMs,
      replyTimeoutMs: 2 * SETTLE_MS,
      history,
      nextPlan: () => ({ commands: [next()], kind: 'write', key: '', next: () => [] }),
    });
    client.start();
    return client;
  }

  async #stall(ms: number): Promise<void> {
    const part = this.pick('disk', 'disk', 'links', 'process');
    const victims = this.pick(this.#hosts, [this.pick(...this.#hosts)]);
    this.log(`${part} of ${victims.map(({ id }) => id)} stalled for ${ms} ms`);
    for (const host of victims) {
      if (part === 'disk') host.disk.faultState.stalledUntil = this.events.now + 1000 * ms;
      else if (part === 'process') host.pause();
      else for (const { address } of this.#hosts) this.net.clog(host.address, address, 1000 * ms);
    }
    await this.runFor(ms, () => false);
    for (const host of victims) host.resume();
    this.count(`fault stalled ${part}`);
  }

  async #verify({ key, producer, pushes, pops }: OrderedList): Promise<void> {
    await until(this.#context, `a push to ${key} gets no reply`, () => producer.idle);
    const pushedAt = this.events.now;
    const isDrained = (last?: Operation): boolean =>
      last !== undefined && last.invokedAt > pushedAt && last.reply === '*-1\r\n';
    await until(this.#context, `the consumer of ${key} hangs`, () => isDrained(pops.at(-1)));
    const errors = [...pushes, ...pops].filter(({ reply }) => reply?.startsWith('-'));
    const errorAt = Math.min(...errors.map(({ returnedAt }) => returnedAt));
    const sent = pushes.flatMap(({ plan }) => plan.commands[0]!.slice(2));
    const received = pops
      .filter(({ returnedAt }) => returnedAt < errorAt)
      .flatMap(({ reply }) => reply?.match(/#\d+/g) ?? []);
    for (const [at, element] of received.entries()) {
      expect(element === sent[at], `the consumer of ${key} gets ${element} before ${sent[at]}`);
      this.count('acknowledged');
    }
    this.count(errors.length > 0 ? 'list checked until an error' : 'list checked to its end');
    expect(errors.length > 0 || received.length === sent.length, `${key} loses an element`);
  }
}
