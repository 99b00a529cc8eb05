// The server's identity and its measurements other than counters: recent rates, peak memory, the
// command logs and latencies.

import { CONFIG_IN_EFFECT, type ConfigStatus } from '../../../base/reports/config-status.js';
import type { ProvenIdentity } from '../../../platform/crypto/discovery-proof.js';
import type { ProcessInfo } from '../../../platform/process.js';
import type { ClientCertificate } from '../../platform/connections/client-certificates.js';
import type { Settings } from '../settings/settings.js';
import { AclLog } from './acl-log.js';
import { CommandLog } from './command-log.js';
import { LatencyMonitor } from './latency.js';
import { SlotCrossings } from './slot-crossings.js';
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

/** The Redis version that Helios reports to clients. */
export const REDIS_VERSION = '7.2.4';

/** ms between calls of `Instruments.sample`. */
export const SAMPLE_INTERVAL_MS = 500;

const RATE_SAMPLES = 3;

/** The mean rate of a counter over the last samples. */
class Rate {
  readonly #samples = new Float64Array(RATE_SAMPLES);
  #nextSampleIndex = 0;
  #lastTotal = 0;

  sample(total: number, elapsedMs: number): void {
    const grown = Math.max(0, total - this.#lastTotal);
    this.#lastTotal = total;
    if (elapsedMs <= 0) return;
    this.#samples[this.#nextSampleIndex] = (grown * 1000) / elapsedMs;
    this.#nextSampleIndex = (this.#nextSampleIndex + 1) % RATE_SAMPLES;
  }

  get perSecond(): number {
    return this.#samples.reduce((sum, value) => sum + value, 0) / RATE_SAMPLES;
  }
}

export class Instruments {
  readonly identity: Identity;
  readonly process: ProcessInfo;
  readonly slowlog: CommandLog;
  readonly largeRequests: CommandLog;
  readonly largeReplies: CommandLog;
  readonly aclLog: AclLog;
  readonly latency: LatencyMonitor;
  readonly slotCrossings = new SlotCrossings();
  readonly commandRate = new Rate();
  readonly readRate = new Rate();
  readonly writeRate = new Rate();
  readonly inputRate = new Rate();
  readonly outputRate = new Rate();
  /** Memory use at start-up, and the sampled peak, in bytes. */
  readonly memoryAtStart: number;
  memoryPeak: number;
  /** Sampled peak size of the data set, in bytes. */
  dataPeak = 0;
  /** The data that cannot be evicted (eviction/kept-memory.ts). Infinite if none can be. */
  keptBytesMax = Number.POSITIVE_INFINITY;
  /** Expiry of the client port's certificate, as Unix time in ms; 0 without TLS. */
  certificateExpiresAt = 0;
  /** The certificates of connected clients, the earliest expiry first. */
  clientCertificates = (): readonly ClientCertificate[] => [];
  /** Fingerprint of the key in the client port's certificate. */
  tlsKey = '';
  /** Supplies this node's identity for discovery challenges. */
  discoveryIdentity: (() => ProvenIdentity) | null = null;
  configStatus = (): ConfigStatus => CONFIG_IN_EFFECT;
  #sampledAt = 0;

  constructor(settings: Settings, process: ProcessInfo, identity: Identity) {
    this.identity = identity;
    this.process = process;
    this.slowlog = new CommandLog(settings, 'slow');
    this.largeRequests = new CommandLog(settings, 'large-request');
    this.largeReplies = new CommandLog(settings, 'large-reply');
    this.aclLog = new AclLog(settings);
    this.latency = new LatencyMonitor(settings);
    this.memoryAtStart = process.memory().used;
    this.memoryPeak = this.memoryAtStart;
  }

  get commandLogs(): readonly CommandLog[] {
    return [this.slowlog, this.largeRequests, this.largeReplies];
  }

  /** `now` is monotonic ms. `dataBytes` is the size of the data set. */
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
