// The part of a random run that concerns late bounces, and webhooks that replace bounces.

import { Rng } from '../../../src/base/rng.js';
import { Chance } from './chance.js';
import { LateReports } from './late-reports.js';
import { FATE, type SettingSections, SMARTHOST } from './settings.js';
import type { MailWorld } from './world.js';

const HALF_HOUR_MS = 1_800_000;

/** A third of the seeds use the settings. */
export function reportSettings(seed: number): SettingSections {
  return new Chance(new Rng(seed * 31 + 7)).of(1 / 3) ? FATE : {};
}

/** Turns some next hops into gateways, and sends them more mail for dead mailboxes. */
export function planReports(world: MailWorld, domains: readonly string[]): void {
  if (world.node(1).files.config.returnDomains.length === 0) return;
  const { chance, loop } = world;
  const reports = new LateReports(world);
  reports.repeatRate = 0.4;
  reports.noiseRate = 0.3;
  reports.oddityRate = 0.5;
  const behind = domains.slice(0, 2);
  for (const provider of new Set(behind.map((domain) => world.nextHop(domain))))
    reports.makeGateway(provider);
  if (world.node(1).files.config.nextHopHost !== null) {
    reports.routeBack(world.provider(SMARTHOST));
    // A gateway refuses no mailbox, so only its content filter causes bounces.
    for (const atMs of [2_000, 8_000, 14_000])
      world.spawn(
        loop.sleep(atMs).then(() => world.submit({ to: [`user3@${behind[0]}`], isSpam: true })),
      );
  }
  for (let count = 0; count < 4; count += 1) {
    const domain = chance.pick(behind);
    const to = [`dead-late${count}@${domain}`, `user2@${domain}`].slice(0, chance.between(1, 2));
    world.spawn(loop.sleep(chance.between(0, 15_000)).then(() => world.submit({ to })));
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
