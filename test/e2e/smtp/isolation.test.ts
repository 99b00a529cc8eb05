// One bad node, sender or destination must not hold up other mail.

import { describe, expect, it, onTestFinished } from 'vitest';
import { Routing } from '../../../src/mail/deliver/routing/routing.js';
import { PauseScopes } from '../../../src/mail/deliver/scheduling/scopes.js';
import { SlotStore } from '../../../src/mail/deliver/scheduling/slot-store.js';
import { pauseFindings } from '../../../src/mail/diagnostics/mail-findings.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { mailConfigOf } from '../../harness/settings.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, SmtpClient, sendOne } from './client.js';
import { httpJson, startNode, testYaml } from './node.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';
import { HANG_UP, type Provider, type Script } from './provider.js';

const SERIAL = 'destination_concurrency: 1';
const NEWS = { from: 'list@news.test' };
const RESET = { from: 'reset@app.test' };

let rig: OutboundRig;

useOutboundRig((opened) => {
  rig = opened;
});

const via = (hop: Provider): string => `host: "${hop.address}"`;
const sendersAt = (hop: Provider): string[] =>
  hop.commands('MAIL').map((line) => /<(.*)>/.exec(line)![1]!);
const doctor = async (): Promise<string[]> =>
  pauseFindings(await rig.queue.destinations(), 0).map(({ what }) => what);
const deferred = (count: number): Promise<unknown> =>
  eventually(
    `${count} messages are deferred`,
    async () => (await rig.queue.counts()).deferred === count,
  );
const checksPassword: Script = (verb, _, line) =>
  verb === 'AUTH' && !atob(line.split(' ')[2]!).endsWith('new') ? '535 5.7.8 no' : undefined;
const blocks =
  (reply: string): Script =>
  (_, { client }) =>
    client === '127.0.0.3' ? reply : undefined;

describe('a faulty node', () => {
  it.each([
    ['an old password', checksPassword, 'user: u, password: old', 'user: u, password: new'],
    ['a blocked address', blocks(`554 5.7.0 blocked${HANG_UP}`), 'source_address: 127.0.0.3', ''],
    ['a deferred address', blocks('421 4.7.0 not from you'), 'source_address: 127.0.0.3', ''],
  ])('with %s leaves its mail to the others, and doctor names it', async (_, script, bad, good) => {
    const hop = await rig.provider(script);
    await rig.start(`${via(hop)}, ${good}`);
    await rig.start(`${via(hop)}, ${bad}`);
    let count = 0;
    // The node pauses after several failures, unless a peer's delivery proves its fault earlier.
    const findings = async () => [
      ...(await doctor()),
      ...rig.nodes.flatMap(({ service }, i) =>
        service.problems.map((problem) => `SMTP node node-${i}: ${problem}`),
      ),
    ];
    await eventually(
      'the node notices its fault',
      async () => {
        await rig.send(10);
        count += 10;
        return (await findings()).length > 0;
      },
      50_000,
    );
    await rig.send(20);
    await rig.logged('sent', count + 20);
    expect(rig.events('deferred')).toEqual([]);
    const named = (await findings()).map((finding) => finding.split(':')[0]);
    expect(new Set(named)).toEqual(new Set(['SMTP node node-1']));
  });

  it('lets another node repeat a failed MX lookup before the attempt counts', async () => {
    rig.dns.zones['example.net'] = { fails: true };
    await rig.start('', '', 2);
    await rig.send(1);
    expect(await rig.logged('deferred')).toMatchObject([{ attempt: 1 }]);
    expect(rig.events('Delivery left to other nodes')).toHaveLength(1);
  });

  it('reports a broken resolver, but not one broken domain', async () => {
    for (const name of 'abc') rig.dns.zones[`${name}.test`] = { fails: true };
    await rig.start('');
    const { service } = rig.nodes[0]!;
    await rig.send(3, { to: ['ann@a.test'] });
    await rig.logged('deferred', 3);
    expect(service.problems).toEqual([]);
    await rig.send(1, { to: ['ann@b.test', 'ann@c.test'] });
    await rig.logged('deferred', 5);
    expect(service.problems).toEqual([expect.stringMatching(/^MX lookups fail/)]);
    await rig.send(1, { to: ['ann@missing.test'] });
    await eventually('an answer clears the problem', () => service.problems.length === 0);
  });

  it('uses its fallback host only after a node with another smarthost has failed too', async () => {
    const fallback = await rig.provider();
    for (const region of ['east', 'west']) {
      const hop = await rig.provider(() => `421 4.3.2 ${region} is down`);
      await rig.start(`${via(hop)}, fallback: "${fallback.address}"`);
    }
    await rig.send(16);
    await eventually('the fallback has all mail', () => fallback.received.length === 16, 30_000);
  });

  it('whose smarthost login is refused pauses that login on all nodes with the same password', async () => {
    const hop = await rig.provider(checksPassword);
    await rig.start(`${via(hop)}, user: u, password: old`, SERIAL, 3);
    await rig.send(6);
    await deferred(6);
    expect(hop.commands('AUTH')).toHaveLength(1);
    expect(await doctor()).toEqual([`mail delivery is paused for login u at ${hop.address}`]);
  });
});

describe('a throttling reply from the next hop', () => {
  const throttling = (reply: string): Promise<Provider> =>
    rig.provider((verb, _, line) =>
      verb === 'MAIL' && line.includes('<list') ? reply : undefined,
    );

  it.each([
    [
      'names the domains',
      '421 4.7.28 your SPF domain is rate limited',
      ['news', 'ads'],
      RESET.from,
    ],
    ['names the address', '421 4.7.28 <list@news.test> is rate limited', ['news'], 'a@news.test'],
    ['names nobody', '421 4.7.0 try again later', ['news'], RESET.from],
  ])('that %s does not pause mail from other senders', async (_, reply, domains, from) => {
    const hop = await throttling(reply);
    await rig.start(via(hop), SERIAL);
    for (const domain of domains) await rig.send(8, { from: `list@${domain}.test` });
    await deferred(8 * domains.length);
    await rig.send(1, { from });
    await eventually('the message is handled', () =>
      rig.lines.some((line) => line.from === from && /^(sent|deferred)$/.test(line.event)),
    );
    expect(hop.received).toHaveLength(1);
    expect(hop.commands('MAIL FROM:<list')).toHaveLength(5 * domains.length);
    expect(await rig.nodes[0]!.metrics.registry.metrics()).not.toContain('news.test');
  });

  it.each([
    ['widens the pause', 0],
    ['does not widen the pause while a third succeeds', 1],
  ])('to a second sender %s', async (_, successes) => {
    const hop = await throttling('421 4.7.0 try again later');
    await rig.start(via(hop), SERIAL);
    await rig.send(successes, RESET);
    await rig.logged('sent', successes);
    await rig.send(5, NEWS);
    await rig.send(5, { from: 'list@ads.test' });
    await deferred(10);
    const names = (await rig.queue.destinations()).map(({ name }) => name);
    expect(names.includes(`example.net at ${hop.address}`)).toBe(successes === 0);
  });
});

describe('round-robin delivery among senders', () => {
  it.each(['new', 'released'])(
    'applies to %s mail, even if a sender varies its subdomain or address tag',
    async (state) => {
      const hop = await rig.provider();
      await rig.start(via(hop), 'concurrency: 0');
      for (const name of 'ghijkl') await rig.send(1, { from: `${name}@${name}.news.test` });
      for (const tag of 'ghijkl') await rig.send(1, { from: `list+${tag}@app.test` });
      await rig.send(2, RESET);
      if (state === 'released') {
        await rig.queue.changeAll('hold', {});
        await rig.queue.changeAll('release', {});
      }
      await rig.start(via(hop), SERIAL);
      await rig.logged('sent', 14);
      const first = sendersAt(hop)
        .slice(0, 8)
        .filter((from) => from.endsWith('app.test'));
      expect(first.sort()).toEqual(['list+g@app.test', 'list+h@app.test', RESET.from, RESET.from]);
    },
  );

  it('resumes after a delivery pause, and leaves held mail on hold', async () => {
    const hop = await rig.provider(checksPassword);
    await rig.start(`${via(hop)}, user: u, password: old`, SERIAL);
    await rig.send(30, NEWS);
    await rig.send(1, RESET);
    await rig.send(1, { from: 'held@held.test' });
    await deferred(32);
    await rig.queue.changeAll('hold', { from: 'held.test' });
    await rig.nodes.pop()!.stop();
    await rig.start(`${via(hop)}, user: u, password: new`, SERIAL);
    // The first message has had an attempt, and follows the retry schedule.
    await rig.logged('sent', 30);
    expect(sendersAt(hop).indexOf(RESET.from)).toBeLessThan(3);
    expect(await rig.queue.counts()).toMatchObject({ hold: 1 });
  });
});

it('delivers mail that has no job group, because its domain is too long for one', async () => {
  const hop = await rig.provider();
  const domain = `${`${'a'.repeat(50)}.`.repeat(4)}test`;
  rig.dns.zones[domain] = { mx: [[10, 'a.mx.test']] };
  rig.dns.zones['a.mx.test'] = { addresses: ['127.0.0.1'] };
  await rig.start(`port: ${hop.port}`);
  await rig.send(1, { to: [`ann@${domain}`] });
  await eventually('the message arrives', () => hop.received.length === 1);
});

it('a full queue still accepts mail for destinations with little queued mail', async () => {
  const hop = await rig.provider(() => '421 4.3.2 down');
  for (const [domain, mx] of Object.entries({ dead: 'a', sibling: 'a', other: 'b' })) {
    rig.dns.zones[`${domain}.test`] = { mx: [[10, `${mx}.mx.test`]] };
    rig.dns.zones[`${mx}.mx.test`] = { addresses: ['127.0.0.1'] };
  }
  await rig.start(`port: ${hop.port}`, 'max_size: 1mb');
  const { smtpPort, httpPort, service } = rig.nodes[0]!;
  const send = async (domain: string, bytes = 100): Promise<string> => {
    // The first call may join a measurement that began before the last message.
    await service.capacity.measure();
    await service.capacity.measure();
    return (await sendOne(smtpPort, { to: [`a@${domain}.test`], body: largeMessage(bytes) })).slice(
      0,
      3,
    );
  };
  await send('dead', 1_060_000);
  await deferred(1);
  expect([await send('dead'), await send('sibling'), await send('other')]).toEqual([
    '452',
    '452',
    '250',
  ]);
  expect(await httpJson(httpPort, '/readyz')).toMatchObject({ status: 'ready' });
  expect([await send('other', 100_000), await send('other')]).toEqual(['250', '452']);
  // Other logins could still send.
  expect(await httpJson(httpPort, '/readyz')).toMatchObject({ status: 'ready' });
});

it('mail refused by a full queue uses no rate-limit quota, but mail accepted into its reserve does', async () => {
  const dead = await rig.provider();
  const other = await rig.provider();
  const limits = ['messages', 'recipients'].map(
    (of, at) => `{ name: ${of}, of: ${of}, by: cluster, max: ${2 + at}, per: 1h }`,
  );
  const yaml = testYaml({
    next_hop: `{ ${via(dead)}, routes: [{ domain: other.test, ${via(other)} }] }`,
    queue: '{ max_size: 1mb, concurrency: 0, commit_timeout: 30s }',
    limits: `[${limits}]`,
  });
  rig.nodes.push(await startNode({ id: 'a', storeUrl: rig.storeUrl, nextHopPort: null, yaml }));
  const { smtpPort, service } = rig.nodes[0]!;
  await rig.send(1, { body: largeMessage(1_060_000) });
  await service.capacity.measure();
  await service.capacity.measure();
  for (let retry = 0; retry < 3; retry += 1) expect(await sendOne(smtpPort)).toMatch(/^452 /);
  const client = SmtpClient.open(smtpPort);
  onTestFinished(() => client.end());
  await client.reply();
  await client.say('EHLO client.test');
  await client.say('MAIL FROM:<ann@example.org>');
  expect(await client.say('RCPT TO:<a@example.net>')).toMatch(/^452 /);
  expect(await client.say('RCPT TO:<b@other.test>')).toMatch(/^250 /);
  expect(await client.say('RCPT TO:<c@example.net>')).toMatch(/^452 /);
  expect(await sendOne(smtpPort, { to: ['d@other.test'] })).toMatch(/^450 /);
});

it.each([
  ['each login has its own limit', '', '', 4],
  ['a configured concurrency covers all logins', '', 'destination_concurrency: 2', 2],
  ['a configured rate covers all logins', '', 'destination_rate: 1', 1],
  ['a rule covers all logins', 'limits: [{ mx: smtp.office365.com, rate: 0 }]', '', 3],
])('with Microsoft 365 as the smarthost, %s', async (_, rule, queue, granted) => {
  // Only slots are requested, so nothing connects to that host.
  await rig.start('', 'concurrency: 0');
  const users = ['a', 'b', 'c', 'd'];
  const logins = users.map((user) => `"${user}@x.test ${user}:pw"`);
  const nextHop = `host: "smtp.office365.com:587", logins: [${logins}], ${rule}`;
  const routing = new Routing(mailConfigOf(`next_hop: { ${nextHop} }\nqueue: { ${queue} }`));
  const options = { timeoutMs: 10_000, onDamage: () => {} };
  const slots = new SlotStore(rig.nodes[0]!.service.store, 'helios:mail:', systemClock, options);
  const replies = await Promise.all(
    users.map(async (slot) => {
      const to = routing.destinationOf('ann@y.test', `${slot}@x.test`);
      const limits = routing.limits.limitsOf(to, 'smtp.office365.com');
      const route = await new PauseScopes('node', systemClock).routeOf(to, [], '', [], '');
      return slots.acquire({
        limits,
        route,
        slot,
        leaseMs: 60_000,
        overdueMs: -1,
        lease: undefined,
      });
    }),
  );
  expect(replies.filter(({ is }) => is === 'granted')).toHaveLength(granted);
});
