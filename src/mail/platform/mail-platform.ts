// All that a mail node takes from the operating system, apart from its listeners, files and TLS.
// The mail simulator gives each node its own implementation. A part takes only what it needs.

import { networkInterfaces } from 'node:os';
import type { StoreOptions } from '../../client/connection/store.js';
import { type Entropy, systemEntropy } from '../../platform/crypto/entropy.js';
import { httpRequest } from '../../platform/http/http-client.js';
import { systemProcess } from '../../platform/process.js';
import { type Clock, systemClock } from '../../platform/time/clock.js';
import { type Dial, systemDial } from './dial.js';
import { type Dns, systemDns } from './dns.js';
import { type Hashing, systemHashing } from './hashing.js';

export interface InterfaceAddress {
  readonly address: string;
  /** True for loopback. */
  readonly internal: boolean;
}

export interface MailPlatform {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly hashing: Hashing;
  readonly dns: Dns;
  readonly dial: Dial;
  readonly httpRequest: typeof httpRequest;
  /** Default: ioredis */
  readonly createRedis?: StoreOptions['createRedis'];
  /** The machine's name, which may differ from smtp.hostname. */
  readonly machineName: string;
  readonly interfaces: () => readonly InterfaceAddress[];
  readonly loadMeter: typeof loadMeter;
}

export function externalAddresses(interfaces: readonly InterfaceAddress[]): string[] {
  return interfaces.filter(({ internal }) => !internal).map(({ address }) => address);
}

export const systemMailPlatform: MailPlatform = {
  clock: systemClock,
  entropy: systemEntropy,
  hashing: systemHashing,
  dns: systemDns,
  dial: systemDial,
  httpRequest,
  machineName: systemProcess.hostname,
  interfaces() {
    try {
      return Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
    } catch {
      // A sandbox may forbid listing the interfaces.
      return [];
    }
  },
  loadMeter,
};

/** Returns a function that reports the event loop utilization, 0 to 1, since its previous call. */
function loadMeter(): () => number {
  let last = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, last);
    last = now;
    return Math.round(utilization * 100) / 100;
  };
}
