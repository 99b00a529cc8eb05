// Who gets submitted mail and its bounces, and with which header.

import { describe, expect, it } from 'vitest';
import { mailFindings } from '../../../src/mail/diagnostics/mail-findings.js';
import { postfixLines } from '../../../src/mail/telemetry/mail-log-lines.js';
import type { Daemon } from '../../harness/daemon.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage, type MessageOptions, queueIdOf, SmtpClient, sendOne } from './client.js';
import { ListsRig } from './lists-rig.js';
import { type OutboundRig, useOutboundRig } from './outbound-rig.js';
import type { Provider, Script } from './provider.js';
import { urlOf } from './store.js';

const TEXT = 'Subject: order\r\n\r\nOrder 4711\r\n';
const QUOTA = '550 5.4.5 Daily sending quota exceeded';
const CATCH_ALL = 'senders: ["*:relay@public.test"]';
const OUTSIDER = '127.0.0.9';

let hop: Provider;
let store: Daemon;
let rig: OutboundRig;

useOutboundRig((opened, shared) => {
  rig = opened;
  store = shared;
});

const usual: Script = (verb, _, line) => {
  if (verb === 'EHLO') return '250-hop.test\r\n250 DSN';
  return line.startsWith('RCPT TO:<gone') ? '550 5.1.1 No such user' : undefined;
};

/** Refuses all mail except bounces at this command. */
const refusing =
  (at: string, reply: string): Script =>
  (verb, { commands }) => {
    const isBounce = commands.findLast((line) => line.startsWith('MAIL'))?.includes('<>');
    return verb === at && !isBounce ? reply : undefined;
  };

async function start({ rewrite = '', queue = '', nextHop = '', smtp = '', script = usual }) {
  hop = await rig.provider(script);
  await rig.start(`host: "${hop.address}", ${nextHop}`, queue, 1, {
    rewrite: `{ ${rewrite} }`,
    smtp: `{ hostname: mx.test, drain_timeout: 0, relay_domains: corp.test, mynetworks: 127.0.0.1, ${smtp} }`,
    recipients: '{ list: [ann@corp.test, gone@corp.test] }',
  });
}

async function submit(message: MessageOptions, source?: string): Promise<string> {
  const client = SmtpClient.open(rig.nodes[0]!.smtpPort, '127.0.0.1', source);
  await client.reply();
  await client.say('EHLO laptop.test');
  return client.message({ body: TEXT, ...message }).finally(() => client.end());
}

/** The messages that have arrived once nothing is left to deliver. */
async function arrivals() {
  const { store: connection } = rig.nodes[0]!.service;
  // One script reads all counts at the same moment.
  const waiting = `return redis.call('hlen', KEYS[1]) - redis.call('zcard', KEYS[2]) - redis.call('zcount', KEYS[3], 9e12, '+inf')`;
  const keys = ['state', 'dead', 'delayed'].map((name) => `helios:mail:{q}:${name}`);
  await eventually(
    'no mail waits',
    async () => (await connection.command('eval', waiting, 3, ...keys)) === 0,
  );
  return hop.received.splice(0);
}

async function relay(message: MessageOptions, source?: string) {
  expect(await submit(message, source)).toMatch(/^250 /);
  return arrivals();
}

async function authorsAfter(from: string, header: string): Promise<string[]> {
  const [message] = await relay({ from, body: `${header}${TEXT}` });
  return message!.text.split('\r\n').filter((line) => /^(?:From|Sender|Reply-To):/.test(line));
}

it('completes the addresses in To and Cc of own mail', async () => {
  await start({});
  const body = `To: root, ann (Ann),\r\n "a, b" <bob>\r\nCc: Doe, Jo <jo@x.test>, none:;\r\n`;
  expect((await relay({ body }))[0]!.text).toContain(body.replace(/root|ann|bob/g, '$&@corp.test'));
  expect((await relay({ body, to: ['ann@corp.test'] }, OUTSIDER))[0]!.text).toContain(body);
});

it.each(['aliases: ["@x.test qa@far.test"]', 'redirect_to: qa@far.test'])(
  'records the original recipients with %s',
  async (rewrite) => {
    await start({ rewrite });
    const originalTo = ['a@x.test', 'b@x.test'];
    await relay({ to: originalTo });
    const [line] = await rig.logged('sent');
    expect(postfixLines('mx', 1)('sent', line!)[0]).toContain(
      'to=<qa@far.test>, orig_to=<a@x.test,b@x.test>, relay=',
    );
    expect((await rig.queue.history.search({ to: 'b@x.test' }, 9)).messages).toMatchObject([
      { recipients: [{ to: 'qa@far.test', events: [{ originalTo }, { originalTo }] }] },
    ]);
  },
);

it.each([
  ['RCPT', '550 5.7.64 TenantAttribution; Relay Access Denied'],
  ['.', '554 5.2.0 STOREDRV.Submission.Exception:SendAsDeniedException'],
  ['.', '554 Access denied: User is not authorized'],
])('holds mail when the smarthost answers %s with %s', async (verb, reply) => {
  await start({ queue: 'hold_refused: true', script: refusing(verb, reply) });
  expect(await relay({})).toEqual([]);
  expect(await rig.queue.counts()).toMatchObject({ hold: 1 });
});

describe('sender rewriting', () => {
  it('covers an unqualified sender, its generated From and its bounce', async () => {
    await start({ rewrite: 'senders: ["root:ops@public.test"]' });
    expect(await authorsAfter('root', '')).toEqual(['From: <ops@public.test>']);
    expect(await authorsAfter('root@corp.test', '')).toEqual(['From: <root@corp.test>']);
    expect(await authorsAfter('root', 'From: root@mx.test\r\n')).toEqual(['From: root@mx.test']);
    expect(await relay({ from: 'root', to: ['gone@far.test'] })).toMatchObject([
      { to: ['ops@public.test'] },
    ]);
  });

  it('keeps the author of a catch-all sender in Reply-To', async () => {
    await start({
      rewrite: 'senders: ["*:relay@public.test", "root:ops@public.test"], from_header: true',
    });
    const cases = [
      [
        'a@x.test',
        'From: Ann <a@x.test>',
        'From: Ann <relay@public.test>|Reply-To: Ann <a@x.test>',
      ],
      [
        'a@x.test',
        'From: a@x.test|Reply-To: b@x.test',
        'From: relay@public.test|Reply-To: b@x.test',
      ],
      ['a@x.test', 'To: b@x.test', 'From: <relay@public.test>|Reply-To: <a@x.test>'],
      ['a@x.test', 'From: Office Printer', 'From: <relay@public.test>'],
      ['a@x.test', 'From: relay@public.test', 'From: relay@public.test'],
      ['', 'From: a@x.test', 'From: a@x.test'],
      [
        'root',
        'From: root|Sender: root@mx.test|Reply-To: <root>',
        'From: ops@public.test|Sender: ops@public.test|Reply-To: <ops@public.test>',
      ],
    ] as const;
    for (const [from, given, expected] of cases) {
      expect(await authorsAfter(from, `${given}|`.replaceAll('|', '\r\n'))).toEqual(
        expected.split('|'),
      );
    }
  });

  it('follows the check of the sender domain', async () => {
    await start({ rewrite: CATCH_ALL, smtp: 'sender_domains: public.test' });
    expect(await submit({ from: 'a@notpublic.test' })).toMatch(/^553 .*smtp\.sender_domains/);
    for (const from of ['', 'a@app.PUBLIC.test']) expect(await submit({ from })).toMatch(/^250 /);
    expect(await submit({ to: ['ann@corp.test'] }, OUTSIDER)).toMatch(/^250 /);
  });
});

it('removes and sets fields and hides the client, but not in inbound mail', async () => {
  await start({
    rewrite:
      'hide_client: true, remove_headers: x-mailer Message-ID, set_headers: [{ name: X-Site, value: "a, b" }]',
  });
  const body = `Received: from laptop\r\n\tby laptop\r\nX-Mailer: a\r\n laptop\r\nx-site: laptop\r\nMessage-ID: <1@laptop>\r\n${TEXT}`;
  const { text } = (await relay({ body }))[0]!;
  expect(text).not.toMatch(/laptop|127\.0\.0\.1/);
  expect(text.match(/^Received:/gm)).toHaveLength(2);
  expect(text).toMatch(/^X-Site: a, b\r$.*^Message-ID: <\w+@mx\.test>/ms);
  const [inbound] = await relay({ body, to: ['ann@corp.test'] }, OUTSIDER);
  expect(inbound!.text).toContain(body);
  expect(inbound!.text).toContain(OUTSIDER);
});

describe('aliases', () => {
  it('expand in submitted mail and its bounces, but not in inbound mail', async () => {
    await start({
      rewrite:
        'aliases: [{ recipient: root, targets: "a@far.test, b@far.test" }, "ann@corp.test a@far.test"]',
    });
    const both = [{ to: ['a@far.test', 'b@far.test'] }];
    expect(await relay({ to: ['root', 'ann@corp.test'] })).toMatchObject(both);
    expect(hop.commands('RCPT')[1]).toBe('RCPT TO:<b@far.test> ORCPT=rfc822;root@corp.test');
    expect(await relay({ from: 'root', to: ['gone@far.test'] })).toMatchObject(both);
    expect(await relay({ to: ['ann@corp.test'] }, OUTSIDER)).toMatchObject([
      { to: ['ann@corp.test'] },
    ]);
  });

  it('are suppressed only if all their targets are', async () => {
    const lists = await ListsRig.open(urlOf(store));
    const aliases = ['dead a@far.test', 'team a@far.test b@far.test'];
    const { smtpPort } = await lists.node({ rewrite: { aliases } });
    await lists.smtp('suppressions add a@far.test');
    expect(await sendOne(smtpPort, { to: ['dead'] })).toMatch(/^5.*suppress/i);
    expect(await sendOne(smtpPort, { to: ['team'] })).toMatch(/^250 /);
  });

  it('yield to a redirect, which also covers bounces', async () => {
    await start({ rewrite: 'redirect_to: qa@far.test, aliases: ["a@far.test a@far.test"]' });
    const redirected = [{ to: ['qa@far.test'] }];
    expect(await relay({ to: ['a@far.test', 'b@corp.test'] })).toMatchObject(redirected);
    expect(await relay({ to: ['gone@corp.test'] }, OUTSIDER)).toMatchObject(redirected);
    hop.script = refusing('MAIL', QUOTA);
    expect(await relay({})).toMatchObject(redirected);
  });
});

it.each([
  ['returns the text after a quota', true, { script: refusing('.', QUOTA) }, {}],
  ['omits refused content', false, { script: refusing('.', '554 5.7.1 Spam') }, {}],
  ['omits a large message', false, {}, { body: TEXT + largeMessage(51_000) }],
  ['omits the text for a catch-all sender', false, { rewrite: CATCH_ALL }, {}],
  [
    'returns it to that sender on request',
    true,
    { rewrite: `${CATCH_ALL}, return_body_to_catch_all: true` },
    {},
  ],
])('a bounce %s', async (_, hasText, settings, message) => {
  await start(settings);
  const [bounce] = await relay({ to: ['gone@far.test'], ...message });
  expect(bounce!.text).toContain('Subject: order');
  expect(bounce!.text.includes('Order 4711')).toBe(hasText);
});

describe('queue.hold_refused', () => {
  const body = TEXT + largeMessage(5_000);

  it('keeps mail that is over quota until it is released', async () => {
    const script: Script = (...args) => usual(...args) ?? refusing('.', QUOTA)(...args);
    await start({ queue: 'hold_refused: true', script });
    const id = queueIdOf(await submit({ to: ['gone@far.test', 'a@far.test'], body }));
    expect(await arrivals()).toMatchObject([{ text: expect.not.stringContaining('a@far.test') }]);
    expect(await rig.queue.show(id)).toMatchObject({
      state: 'hold',
      to: ['a@far.test'],
      reason: QUOTA,
    });
    expect((await rig.queue.history.message(id))!.recipients).toMatchObject([
      { outcome: 'bounced' },
      { outcome: 'held' },
    ]);
    expect(await mailFindings(rig.nodes[0]!.service.store, 'helios:mail:')).toMatchObject([
      { what: '1 message on hold in the mail queue' },
    ]);
    await rig.queue.change('release', [id]);
    await rig.logged('Message held after a refusal', 2);
    hop.script = usual;
    await rig.queue.change('release', [id]);
    expect(await arrivals()).toMatchObject([
      { to: ['a@far.test'], text: expect.stringContaining(body.slice(16)) },
    ]);
  });

  it('also holds the recipients that a rate limit has kept waiting', async () => {
    const nextHop = 'limits: [{ mx: 127.0.0.1, rate: 1, recipients_per_message: 1 }]';
    await start({ queue: 'hold_refused: true', nextHop, script: refusing('MAIL', QUOTA) });
    expect(await relay({ to: ['a@far.test', 'b@far.test'] })).toEqual([]);
    expect((await rig.queue.list({}, 9)).messages).toMatchObject([
      { state: 'hold', to: ['b@far.test', 'a@far.test'] },
    ]);
  });

  it('bounces for the causes that queue.hold_causes omits', async () => {
    const denied = '554 5.7.1 Relay access denied';
    const script: Script = (verb, _, line) =>
      verb === 'RCPT' && line.includes('@far.test')
        ? line.includes('<a@')
          ? denied
          : QUOTA
        : undefined;
    await start({ queue: 'hold_refused: true, hold_causes: [sender, account]', script });
    expect(await relay({ to: ['a@far.test', 'b@far.test'] })).toMatchObject([
      { text: expect.stringContaining('Relay access denied') },
    ]);
    expect((await rig.queue.list({}, 9)).messages).toMatchObject([
      { state: 'hold', to: ['b@far.test'] },
    ]);
  });

  it('leaves inbound mail to bounce, without its text', async () => {
    await start({ queue: 'hold_refused: true', script: refusing('MAIL', QUOTA) });
    expect(await relay({ to: ['ann@corp.test'] }, OUTSIDER)).toMatchObject([
      { text: expect.not.stringContaining('Order 4711') },
    ]);
  });
});

it.each([
  ['by default', '', [50, 10]],
  ['for a rule', 'limits: [{ domain: far.test, recipients_per_message: 25 }]', [25, 25, 10]],
  ['under a rate limit', 'limits: [{ mx: 127.0.0.1, rate: 24 }]', [50, 10]],
])('splits 60 recipients %s', async (_, nextHop, sizes) => {
  await start({ nextHop });
  const to = Array.from({ length: 60 }, (_, n) => `r${n}@far.test`);
  const messages = await relay({ to });
  expect(messages.map((message) => message.to.length)).toEqual(sizes);
  expect(messages.flatMap((message) => message.to)).toEqual(to);
});

it("connects from the source address of the server's IP version", async () => {
  await start({ nextHop: 'source_address: "::1 127.0.0.3"' });
  expect(await relay({})).toMatchObject([{ session: { client: '127.0.0.3' } }]);
});

it('shows the delivery of a message that was deleted meanwhile, under its Punycode address', async () => {
  await start({
    async script(verb) {
      if (verb !== '.') return undefined;
      const { messages } = await rig.queue.list({ to: 'xn--bcher-kva.test' }, 1);
      await rig.queue.erase(messages.map(({ id }) => id));
      return undefined;
    },
  });
  const to = 'a@xn--bcher-kva.test';
  await sendOne(rig.nodes[0]!.smtpPort, { to: [to] });
  const found = await eventually(
    'the history has the delivery',
    async () =>
      (await rig.queue.history.search({ to, outcomes: ['delivered'] }, 1)).messages[0] ?? null,
  );
  expect(found.recipients[0]!.events.map(({ type }) => type)).toEqual([
    'accepted',
    'deleted',
    'delivered',
  ]);
});
