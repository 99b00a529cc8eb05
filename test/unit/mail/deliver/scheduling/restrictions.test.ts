// What operators see of the scheduler's pauses and paces, with its scripts on an in-memory store.

import { expect, it, onTestFinished } from 'vitest';
import { Cluster } from '../../../../../src/client/coordination/cluster.js';
import { overviewLines } from '../../../../../src/mail/cli/queue/destinations.js';
import {
  type DeliveryFeedback,
  SlotStore,
} from '../../../../../src/mail/deliver/scheduling/slot-store.js';
import { readOverview } from '../../../../../src/mail/queue/destination-overview.js';
import { withAddress } from '../../../../../src/mail/queue/source-groups.js';
import { MemoryJobStore, TestClock } from '../../../../../src/testing/exports.js';

const FIRST = '192.0.2.1';
const SECOND = '192.0.2.2';
const PAUSE_MS = 10_000;

async function poolOfTwo() {
  const clock = new TestClock();
  const store = new MemoryJobStore(clock);
  const slots = new SlotStore(store, 'mail:', clock, { timeoutMs: 10_000 });
  const facts = () => ({ delivers: true, pools: { bulk: { [FIRST]: true, [SECOND]: true } } });
  const node = new Cluster(store, 'm0', { prefix: 'mail:', clock, facts });
  await node.join();
  onTestFinished(() => node.leave());
  let sent = 0;
  function report(address: string, feedback: Partial<DeliveryFeedback>) {
    sent += 1;
    const name = withAddress('mx.test', address);
    return slots.report({
      limits: { name, concurrency: 5, rate: 0, messagesPerConnection: 0 },
      slot: 'slot',
      route: {
        node: address,
        path: address,
        servers: 'mx.test',
        tls: undefined,
        login: undefined,
        credentials: undefined,
        user: undefined,
        origin: 'example.org',
        sender: 'example.org',
        address: 'ann@example.org',
        domain: undefined,
        mailbox: `user${sent}@example.net`,
      },
      source: {
        address,
        warmsUp: false,
        destination: 'mx.test',
        provider: undefined,
        recipients: 1,
      },
      releases: true,
      signal: 'throttled',
      reason: '421 Not now',
      failed: [],
      healthy: [],
      peers: [],
      mayBeLimit: false,
      mayBeBlock: false,
      threshold: 1,
      firstPauseMs: PAUSE_MS,
      longestPauseMs: PAUSE_MS,
      ...feedback,
    });
  }
  const shown = async () =>
    overviewLines(await readOverview(store, 'mail:', 10), clock.now()).join('\n');
  return { clock, report, shown };
}

it("shows an address's learned pace as the state of its destination", async () => {
  const { clock, report, shown } = await poolOfTwo();
  await report(FIRST, { isRateLimit: true });
  for (let at = 0; at < 6; at += 1) await report(FIRST, { signal: 'answered' });
  await clock.advance(6_000);
  for (let at = 0; at < 3; at += 1) await report(FIRST, { isRateLimit: true });
  const [destinations, restrictions] = (await shown()).split('Counts are');
  expect(destinations).toMatch(/^mx\.test +throttled /m);
  expect(destinations).not.toContain(FIRST);
  expect(restrictions).toMatch(/from:192\.0\.2\.1 +throttled .* pace of 60 messages per minute/);
});

it('names the paused addresses, and shows a destination as paused once all are', async () => {
  const { report, shown } = await poolOfTwo();
  const outage = { signal: 'unreachable', failed: [{ kind: 'servers', across: [] }] } as const;
  await report(FIRST, outage);
  expect(await shown()).toMatch(/^mx\.test +partly paused/m);
  expect(await shown()).toContain(`from ${FIRST}: 421 Not now`);
  await report(SECOND, outage);
  expect(await shown()).not.toMatch(/partly|\/from:/);
  expect(await shown()).toContain(`from ${FIRST}, ${SECOND}: 421 Not now`);
});

it('lists the pause of a mailbox only until it ends, but a wider one until its probe', async () => {
  const { clock, report, shown } = await poolOfTwo();
  await report(FIRST, { failed: [{ kind: 'mailbox', across: [] }] });
  await report(FIRST, { failed: [{ kind: 'sender', across: [] }] });
  expect(await shown()).toContain('mailbox at mx.test');
  await clock.advance(PAUSE_MS + 1);
  expect(await shown()).not.toContain('mailbox at mx.test');
  expect(await shown()).toContain('mail at mx.test for sender');
});
