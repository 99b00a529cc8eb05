// A blocklisted mail node over real sockets and DNS. test/sim/mail/ has the other sicknesses.

import { expect, it } from 'vitest';
import { eventually, sleep } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';

let rig: OutboundRig;

useOutboundRig((opened) => {
  rig = opened;
});

const SICK = '127.0.0.4';
const SOURCES = ['127.0.0.2', '127.0.0.3', SICK];
const LISTED = '554 5.7.1 Service unavailable; Client host blocked using bl.test';
/** Mail that is deferred on the schedule would never arrive. */
const NO_RETRY = 'retry_schedule: [1h]';

it('a node that is blocklisted steps aside until it is cured', { timeout: 120_000 }, async () => {
  let isSick = true;
  const hop = await rig.provider((verb, { client }) => {
    if (!isSick || client !== SICK) return undefined;
    return verb === 'RCPT' ? LISTED : undefined;
  });
  for (const source of SOURCES) {
    await rig.start(`port: ${hop.port}, source_address: ${source}`, NO_RETRY);
  }
  let sent = 0;
  // The accepting node usually leases its message, and every message has a new destination.
  const send = async (): Promise<void> => {
    const domain = `d${(sent += 1)}.test`;
    rig.dns.zones[domain] = { addresses: ['127.0.0.1'] };
    expect(await sendOne(rig.nodes[2]!.smtpPort, { to: [`a@${domain}`] })).toMatch(/^250/);
  };
  const sendUntil = (what: string, isDone: () => Promise<boolean>) =>
    eventually(
      what,
      () =>
        send()
          .then(() => sleep(200))
          .then(isDone),
      60_000,
    );
  await sendUntil('doctor names the node', async () =>
    (await rig.doctor()).includes('problem: SMTP node node-2: cannot deliver to MX hosts'),
  );
  await rig.logged('sent', sent);

  const failures = () => rig.events('deferred').length;
  const before = failures();
  for (let count = 0; count < 15; count += 1) await send();
  await rig.logged('sent', sent);
  expect(before).toBeGreaterThan(0);
  // A refusal is probed with mail.
  expect(failures() - before).toBeLessThanOrEqual(3);

  isSick = false;
  await sendUntil(
    'the node delivers again',
    async () =>
      hop.received.some(({ session }) => session.client === SICK) && (await rig.doctor()) === '',
  );
  await rig.logged('sent', sent);
  expect([hop.received.length, rig.events('bounced')]).toEqual([sent, []]);
});
