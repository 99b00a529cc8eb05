// The node's part of `helios-cli smtp test`. The CLI creates a key with a random token next to the
// queue, and sends the token in MAIL FROM. A node that finds the key writes its report there. The
// command is always refused, so no message can follow.

import { canonicalIp } from '../../base/addresses/ip-address.js';
import { mailKeys } from '../keys.js';
import type { QueueDepth } from '../queue/queue.js';
import { SmtpReply } from '../smtp-reply.js';
import type { ConnectionCharge } from './charges.js';
import type { ClientLink } from './client-link.js';
import type { Reception } from './reception.js';

export interface ProbeReport {
  readonly node: string;
  /** The client as the node sees it. */
  readonly clientAddress: string;
  readonly clientPort: number;
  /** Whether that address may relay without a login. */
  readonly mayRelay: boolean;
  readonly ratePrefix: string;
  /** The decision of the test's own rate limit, which allows one request. */
  readonly rateLimit: 'allowed' | 'refused';
  readonly queue: QueueDepth;
}

/** The lifetime of a test's keys. */
export const PROBE_MS = 600_000;
export const UNKNOWN_TEST = new SmtpReply(550, '5.7.1 This test is unknown here');
const TEST_DONE = new SmtpReply(550, '5.7.0 Test complete; no mail is accepted from this sender');
const STORE_FAILED = new SmtpReply(451, '4.3.0 The store is unavailable or refuses writes');

export function probeAddress(token: string): string {
  return `${token}@smtp-test.invalid`;
}

export function probeTokenIn(address: string): string | null {
  return /^([\da-f]{32})@smtp-test\.invalid$/.exec(address)?.[1] ?? null;
}

export async function answerProbe(
  reception: Reception,
  token: string,
  link: ClientLink,
  charge: ConnectionCharge,
): Promise<SmtpReply> {
  const { config, store, limits, intake } = reception.options;
  try {
    const key = mailKeys(config.namespace).test(token);
    if ((await store.command('exists', key)) === 0) return UNKNOWN_TEST;
    // Real clients may share the address, for example behind a load balancer.
    await charge.refund();
    const report: ProbeReport = {
      node: config.nodeId,
      clientAddress: canonicalIp(link.address),
      clientPort: link.port,
      mayRelay: reception.mayRelay(link.address),
      ratePrefix: config.ratePrefix,
      rateLimit: (await limits.takeOnce(token, PROBE_MS)) ? 'allowed' : 'refused',
      queue: await intake.queue.depth(),
    };
    await store.command('set', key, JSON.stringify(report), 'XX', 'PX', PROBE_MS);
    return TEST_DONE;
  } catch {
    return STORE_FAILED;
  }
}
