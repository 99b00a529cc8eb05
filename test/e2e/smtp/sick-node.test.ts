// A sick mail node does no more harm than a dead one, and a dead one does little.

import { afterAll, afterEach, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { DnsServer } from '../../harness/dns-server.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { sendOne } from './client.js';
import { OutboundRig } from './outbound-rig.js';
import { NEVER_REPLY } from './provider.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

let store: Daemon;
let rig: OutboundRig;

beforeAll(async () => {
  store = await startStore();
});
afterAll(() => removeStore(store));
beforeEach(async () => {
  await emptyStore(store);
  rig = await OutboundRig.open(urlOf(store));
});
afterEach(() => rig.close());

const SICK = '127.0.0.4';
const SOURCES = ['127.0.0.2', '127.0.0.3', SICK];
const LISTED = '554 5.7.1 Service unavailable; Client host blocked using bl.test';
/** Mail that is deferred on the schedule would never arrive. */
const NO_RETRY = 'retry_schedule: [1h]';

it.each(['blocklisted', 'cut off', 'without DNS'])(
  'a node that is %s steps aside until it is cured',
  { timeout: 120_000 },
  async (fault) => {
    let isSick = true;
    const hop = await rig.provider((verb, { client }) => {
      if (!isSick || client !== SICK) return undefined;
      if (fault === 'cut off') return NEVER_REPLY;
      return verb === 'RCPT' ? LISTED : undefined;
    });
    const ownDns = await DnsServer.start({});
    onTestFinished(() => ownDns.close());
    for (const source of SOURCES) {
      const { address } = source === SICK ? ownDns : rig.dns;
      await rig.start(
        `port: ${hop.port}, source_address: ${source}, timeout: 2s, dns: "${address}"`,
        NO_RETRY,
      );
    }
    let sent = 0;
    // The accepting node usually leases its message, and every message has a new destination.
    const send = async (): Promise<void> => {
      const domain = `d${(sent += 1)}.test`;
      rig.dns.zones[domain] = { addresses: ['127.0.0.1'] };
      ownDns.zones[domain] = { addresses: ['127.0.0.1'], fails: isSick && fault === 'without DNS' };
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

    const failures = () =>
      rig.events('deferred').length + rig.events('Delivery left to other nodes').length;
    const before = failures();
    for (let count = 0; count < 15; count += 1) await send();
    await rig.logged('sent', sent);
    expect(before).toBeGreaterThan(0);
    // Only a refusal is probed with mail.
    expect(failures() - before).toBeLessThanOrEqual(fault === 'blocklisted' ? 3 : 0);

    isSick = false;
    Object.assign(ownDns.zones, rig.dns.zones);
    await sendUntil(
      'the node delivers again',
      async () =>
        hop.received.some(({ session }) => session.client === SICK) && (await rig.doctor()) === '',
    );
    await rig.logged('sent', sent);
    expect([hop.received.length, rig.events('bounced')]).toEqual([sent, []]);
  },
);

it.each([
  ['another address once', SOURCES, 2],
  ['no node with the same address', [SICK, SICK], 1],
])('a refusal of every client tries %s, and bounces', async (_, sources, tries) => {
  const hop = await rig.provider((_verb, _session, line) =>
    line.includes('<no@') ? LISTED : undefined,
  );
  for (const source of sources)
    await rig.start(`host: "${hop.address}", source_address: ${source}`, NO_RETRY);
  await rig.send(1, { to: ['yes@b.test', 'no@b.test'] });
  await rig.logged('sent', 2);
  const clients = hop.sessions
    .filter(({ commands }) => commands.includes('RCPT TO:<no@b.test>'))
    .map(({ client }) => client);
  expect([clients.length, new Set(clients).size]).toEqual([tries, tries]);
  expect(hop.received).toMatchObject([{ to: ['yes@b.test'] }, { from: '' }]);
  expect(await rig.doctor()).toBe('');
});

it('a domain does not exist only if a second resolver agrees', async () => {
  const hop = await rig.provider();
  const empty = await DnsServer.start({});
  onTestFinished(() => empty.close());
  rig.dns.zones['b.test'] = { addresses: ['127.0.0.1'] };
  await rig.start(`port: ${hop.port}, dns: "${empty.address}"`, NO_RETRY);
  await rig.start(`port: ${hop.port}`, NO_RETRY);
  await rig.send(1, { from: 'a@b.test', to: ['a@b.test', 'a@typo.test'] });
  await rig.logged('sent', 2);
  expect(empty.asked).not.toEqual([]);
  expect(rig.events('bounced')).toMatchObject([{ to: 'a@typo.test' }]);
});

it("a hung node frees a smarthost's slots before its jobs, and closes them when it resumes", {
  timeout: 90_000,
}, async () => {
  const queue = 'destination_concurrency: 2, lease: 10m';
  const hop = await rig.provider((verb) => (verb === 'RCPT' ? NEVER_REPLY : undefined));
  await rig.start(`host: "${hop.address}"`, 'concurrency: 0');
  const hung = rig.spawn('hung', hop.port, queue);
  await rig.send(4);
  await eventually('it has all slots', () => hop.commands('RCPT').length === 2, 30_000);
  hung.kill('SIGSTOP');
  let answer = (): void => {};
  const answered = new Promise<undefined>((resolve) => {
    answer = () => resolve(undefined);
  });
  hop.script = (verb) => (verb === 'RCPT' ? answered : undefined);
  await rig.start(`host: "${hop.address}"`, queue);
  await eventually('other mail gets the slots', () => hop.commands('RCPT').length === 4, 40_000);
  hung.kill('SIGCONT');
  await eventually('the limit holds again', () => hop.open === 2, 20_000);
  answer();
  await eventually('all mail arrives', () => hop.received.length === 4, 30_000);
});
