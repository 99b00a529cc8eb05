// What the server measures about itself beside plain counters: rates over the last seconds, the
// peak of memory, the slow log and latencies. Also what identifies it.

import type { ProvenIdentity } from '../../../platform/discovery-proof.js';
import type { ProcessFacts } from '../../../platform/process.js';
import type { Settings } from '../settings/settings.js';
import { AclLog } from './acl-log.js';
import { LatencyMonitor } from './latency.js';
import { SlotCrossings } from './slot-crossings.js';
import { Slowlog } from './slowlog.js';
import type { ServerStats } from './stats.js';

export interface Identity {
  /** Version of Helios. */
  readonly version: string;
  /** 40 hexadecimal digits, new at each start. */
  readonly runId: string;
  /** 40 hexadecimal digits, equal on all members; never changes (INFO master_replid). */
  readonly replicationId: string;
  /** Absolute path; empty without a configuration file. */
  readonly configFile: string;
}

/** The version of Redis that Helios behaves as; clients read it. */
export const REDIS_VERSION = '7.2.4';

/** ms between calls of `Instruments.sample`. */
export const SAMPLE_INTERVAL_MS = 100;

const RATE_SAMPLES = 16;

/** The mean rate of a counter over the last samples. */
class Rate {
  readonly #samples = new Float64Array(RATE_SAMPLES);
  #at = 0;
  #last = 0;

  sample(total: number, elapsedMs: number): void {
    const grown = Math.max(0, total - this.#last);
    this.#last = total;
    if (elapsedMs <= 0) return;
    this.#samples[this.#at] = (grown * 1000) / elapsedMs;
    this.#at = (this.#at + 1) % RATE_SAMPLES;
  }

  get perSecond(): number {
    return this.#samples.reduce((sum, value) => sum + value, 0) / RATE_SAMPLES;
  }
}

export class Instruments {
  readonly identity: Identity;
  readonly process: ProcessFacts;
  readonly slowlog: Slowlog;
  readonly aclLog: AclLog;
  readonly latency: LatencyMonitor;
  readonly slotCrossings = new SlotCrossings();
  readonly commandRate = new Rate();
  readonly readRate = new Rate();
  readonly writeRate = new Rate();
  readonly inputRate = new Rate();
  readonly outputRate = new Rate();
  /** Bytes in use when the server was made, and the most of all samples. */
  readonly memoryAtStart: number;
  memoryPeak: number;
  /** Bytes of keys and values: the most of all samples. */
  dataPeak = 0;
  /** Of the certificate for clients, ms since 1970; 0 without one. */
  certificateExpiresAt = 0;
  /** The fingerprint of that certificate's key. */
  tlsKey = '';
  /** What the answer to a discovery challenge says about this node. */
  discoveryIdentity: (() => ProvenIdentity) | null = null;
  #sampledAt = 0;

  constructor(settings: Settings, process: ProcessFacts, identity: Identity) {
    this.identity = identity;
    this.process = process;
    this.slowlog = new Slowlog(settings);
    this.aclLog = new AclLog(settings);
    this.latency = new LatencyMonitor(settings);
    this.memoryAtStart = process.memory().used;
    this.memoryPeak = this.memoryAtStart;
  }

  /** `now`: monotonic ms. `dataBytes`: of keys and values. */
  sample(stats: ServerStats, now: number, dataBytes: number): void {
    const elapsed = this.#sampledAt === 0 ? 0 : now - this.#sampledAt;
    this.#sampledAt = now;
    this.commandRate.sample(stats.commandsProcessed, elapsed);
    this.readRate.sample(stats.callsOn('read'), elapsed);
    this.writeRate.sample(stats.callsOn('write'), elapsed);
    this.inputRate.sample(stats.bytesIn, elapsed);
    this.outputRate.sample(stats.bytesOut, elapsed);
    this.memoryPeak = Math.max(this.memoryPeak, this.process.memory().used);
    this.dataPeak = Math.max(this.dataPeak, dataBytes);
  }
}
