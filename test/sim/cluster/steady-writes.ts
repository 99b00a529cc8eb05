// An open-loop write load on the leader of three nodes, with a fixed network and disk latency.

import { REPLICATION_LIMITS } from '../../../src/store/member/boot/start-core.js';
import { encodeCommand } from '../../../src/store/resp/request.js';
import { BaseRun } from './base-run.js';
import type { SimHost } from './host.js';
import { configOf, nodeAddresses, PASSWORDS, RESP_PORT } from './node-config.js';
import type { Options } from './options.js';
import { ReplyReader } from './reply-reader.js';

export interface SteadyLoad {
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly writesPerSecond: number;
  /** Writes that follow each other within a millisecond. */
  readonly burst: number;
}

/** Latencies are those at the leader: they exclude the client's own round trip. */
export interface WriteStats {
  readonly medianMs: number;
  readonly slowestMs: number;
  readonly writesPerEntry: number;
}

const WRITES = 1000;
const SETTLE_MS = 2000;
const TIMEOUT_MS = 30_000;

export async function measureWrites(load: SteadyLoad): Promise<WriteStats> {
  const run = new SteadyWrites(load);
  const { failure } = await run.run();
  if (failure !== '') throw new Error(failure);
  const sorted = run.latencies.sort((a, b) => a - b);
  return {
    medianMs: sorted[WRITES / 2]!,
    slowestMs: sorted.at(-1)!,
    writesPerEntry: WRITES / run.entries,
  };
}

class SteadyWrites extends BaseRun {
  readonly latencies: number[] = [];
  entries = 0;
  readonly #load: SteadyLoad;

  constructor(load: SteadyLoad) {
    super(1, 'calm', TIMEOUT_MS);
    this.#load = load;
    const delay = (load.roundTripMs * 1000) / 2;
    const sync = load.syncMs * 1000;
    const { options } = this;
    Object.assign(options.net, { delayMin: delay, delayMax: delay, lateOneIn: 0, pieceMax: 0 });
    Object.assign(options.disk, { syncMin: sync, syncMax: sync, otherMax: 10 });
    Object.assign(options, {
      electionMs: 1000,
      heartbeatMs: 300,
      snapshotWrites: 0,
      entriesKept: 1000,
      segmentBytes: 2 ** 24,
      limits: REPLICATION_LIMITS,
      drift: 0,
      readingCost: 1,
    } satisfies Partial<Options>);
  }

  protected async play(): Promise<void> {
    const places = nodeAddresses('10.0.0', 3);
    const hosts = places.map((place) => {
      const host = this.makeHost(place);
      host.reconfigure(configOf(place, places, this.options));
      host.start();
      return host;
    });
    const leads = (host: SimHost): boolean => host.active?.components?.core.role === 'leader';
    await this.runFor(TIMEOUT_MS, () => hosts.some(leads));
    await this.runFor(SETTLE_MS, () => false);
    const leader = hosts.find(leads)!;
    const { core } = leader.active!.components!;
    const before = core.lastIndex;
    await this.#write(leader);
    this.entries = core.lastIndex - before;
    if (this.latencies.length < WRITES) this.fail('some writes were not answered');
  }

  async #write(leader: SimHost): Promise<void> {
    const { events } = this;
    const { roundTripMs, writesPerSecond, burst } = this.#load;
    const connection = this.net
      .of('10.0.9.1', events.world)
      .connect({ host: leader.address, port: RESP_PORT }, () => {
        connection.write(encodeCommand(['AUTH', PASSWORDS[0]!]));
      });
    const sentAt: number[] = [];
    const reader = new ReplyReader();
    connection.onData((chunk) => {
      for (const reply of reader.push(chunk)) {
        if (reply !== '+OK\r\n') this.fail(reply);
        const at = sentAt.shift();
        if (at !== undefined) this.latencies.push((events.now - at) / 1000 - roundTripMs);
      }
    });
    await this.runFor(SETTLE_MS, () => false);
    for (let i = 0; i < WRITES; i++) {
      const inBurst = i % burst;
      this.later(((i - inBurst) * 1000) / writesPerSecond + inBurst / burst, () => {
        sentAt.push(events.now);
        connection.write(encodeCommand(['SET', `key:${i}`, 'value']));
      });
    }
    await this.runFor(TIMEOUT_MS, () => this.latencies.length === WRITES);
  }
}
