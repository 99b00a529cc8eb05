// Stops all mail for an hour, in one of many ways. `doctor` must say so, whatever the cause.

import type { Provider } from './provider.js';
import { DOMAINS } from './random-site.js';
import { type MailWorld, ViolationError } from './world.js';

type Outage = (world: MailWorld) => unknown;

function atAllReceivers(change: Partial<Provider>): Outage {
  return ({ internet }) => {
    for (const provider of internet.providers.values()) Object.assign(provider, change);
  };
}

const OUTAGES: Readonly<Record<string, Outage>> = {
  'refused connections': atAllReceivers({ state: 'down' }),
  'hang-ups': atAllReceivers({ hangUpRate: 1 }),
  throttling: atAllReceivers({ throttle: 0 }),
  'a closed account': atAllReceivers({ refusesAccount: true }),
  'no relay access': atAllReceivers({ refusesAll: 'relay denied' }),
  'deferrals without a cause': atAllReceivers({ refusesAll: 'sporadic' }),
  'deferrals that blame the recipient': atAllReceivers({ refusesAll: 'unknown domain' }),
  'a firewall': ({ machines }) => machines.map((machine) => machine.blockPort25()),
  'no DNS': ({ machines }) => machines.map((machine) => machine.breakDns('refusing')),
};

/** `domain` is that of the senders. The usual checks can follow. */
export async function tellLongOutage(world: MailWorld, domain: string): Promise<void> {
  const { chance, ledger, loop } = world;
  const from = `${chance.pick(['news', 'shop', 'dead-noreply'])}@${domain}`;
  const send = (count: number): void => {
    for (let number = 1; number <= count; number += 1)
      world.submit({ from, to: [`user${number}@${chance.pick(DOMAINS)}`] });
  };
  send(3);
  await world.settle();
  await world.advance('8s');
  const before = await world.doctor();
  if (before.length > 0) throw new ViolationError(`doctor: false ${before[0]}`);
  const [name, begin] = chance.pick(Object.entries(OUTAGES));
  loop.note('world', `FAULT all mail is stopped by ${name}`);
  ledger.count(`an hour of ${name}`);
  begin(world);
  const { length: copies } = ledger.copies;
  send(chance.pick([1, 12, 20]));
  for (const duration of ['20m', '41m']) {
    await world.advance('6s');
    await world.skip(duration);
  }
  await world.advance('4s');
  if (ledger.copies.length > copies) throw new ViolationError(`outage: mail left despite ${name}`);
  const failures = world.view.history().filter(({ type }) => /bounced|expired/.test(type));
  // A single failure whose bounce has not failed is all that a typo would leave behind.
  const isLikeTypo = failures.length === 1;
  if (!isLikeTypo && !(await world.doctor()).some((finding) => /\bmessages?\b/.test(finding)))
    throw new ViolationError(`doctor: silent about the mail after an hour of ${name}`);
  world.heal();
  await world.finish(world.operator.queue.changeAll('retry', {}));
  send(1);
  await world.advance('12s');
}
