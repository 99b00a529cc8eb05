// The part of a random run that concerns reports, and webhooks that replace bounces.

import type { LateReports } from './late-reports.js';
import { DOMAINS } from './random-site.js';
import type { MailWorld } from './world.js';

const HALF_HOUR_MS = 1_800_000;

/** Turns some next hops into gateways, and sends them more mail for dead mailboxes. */
export function planReports(world: MailWorld, reports: LateReports, from: string): void {
  const { chance, loop } = world;
  reports.repeatRate = 0.4;
  reports.noiseRate = 0.3;
  reports.oddityRate = 0.5;
  reports.complaintRate = 0.1;
  const behind = DOMAINS.slice(0, 2);
  for (const provider of new Set(behind.map((domain) => world.nextHop(domain))))
    reports.makeGateway(provider);
  if (world.node(1).files.config.nextHopHost !== null) {
    // A gateway refuses no mailbox, so only its content filter causes bounces.
    for (const atMs of [2_000, 8_000, 14_000])
      world.spawn(
        loop
          .sleep(atMs)
          .then(() => world.submit({ from, to: [`user3@${behind[0]}`], isSpam: true })),
      );
  }
  for (let count = 0; count < 4; count += 1) {
    const domain = chance.pick(behind);
    const to = [`dead-late${count}@${domain}`, `user2@${domain}`].slice(0, chance.between(1, 2));
    world.spawn(loop.sleep(chance.between(0, 15_000)).then(() => world.submit({ from, to })));
  }
}

/** A bounce whose events were lost waits for its full hour. Call it after heal(). */
export async function outlastWaitingBounces(world: MailWorld): Promise<void> {
  const { ledger, operator, loop } = world;
  const hasWaiting = world.node(1).files.config.webhookSenders.length > 0;
  if (!hasWaiting || !ledger.wasDisturbed(null, ['flush', 'full store'])) return;
  for (const deadline = loop.now + HALF_HOUR_MS; loop.now < deadline; await world.advance('2s')) {
    const queued = await world.finish(operator.list(['incoming', 'active', 'deferred']));
    // Parked mail is listed with a late time too, but it has a reason.
    const isBusy = queued.some(
      ({ at, receivedAt, reason }) => reason !== '' || (at ?? 0) < receivedAt + HALF_HOUR_MS,
    );
    if (isBusy || world.hasBusyActors) continue;
    if (queued.length === 0) return;
    await world.skip('1h');
    // The nodes count as failed until their next heartbeats.
    await world.advance('4s');
    return;
  }
}
