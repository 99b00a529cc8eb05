// Postfix in front of helios-policy, configured with the command in the manual.

import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Daemon } from '../../harness/daemon.js';
import { commandsOf } from '../../harness/manual.js';
import { freePort } from '../../harness/ports.js';
import { eventually } from '../../harness/waiting.js';
import { at } from '../../integration/cli/run-cli.js';
import { type PolicyProcess, startPolicy } from '../../tools/postfix/policy-process.js';
import { Postfix, postfixUnavailableReason } from '../../tools/postfix/postfix.js';
import { SmtpClient } from './client.js';
import { RATE_PREFIX, removeStore, startStore, storeClient, urlOf } from './store.js';

const PAGE = 'docs/mail/policy-server.md';

function setupCommand({ port }: PolicyProcess): string {
  return commandsOf(PAGE)
    .find((each) => each.startsWith('postconf '))!
    .replaceAll('10031', String(port));
}

/** Sends a message to each list of recipients in one session. Resolves with the reply codes. */
async function session(
  postfix: Postfix,
  xclient: string,
  from: string,
  ...lists: string[][]
): Promise<string> {
  const client = SmtpClient.open(postfix.port);
  await client.reply();
  for (const line of ['EHLO a.test', `XCLIENT ${xclient}`, 'EHLO a.test']) await client.say(line);
  const codes: string[] = [];
  for (const to of lists) {
    codes.push((await client.message({ from, to })).slice(0, 3));
    await client.say('RSET');
  }
  await client.say('QUIT');
  client.end();
  return codes.join(' ');
}

it('the systemd unit may write to the directory of the documented socket', () => {
  const [socket = ''] = /\/var\/spool\/postfix\/\w+\/[\w-]+/.exec(readFileSync(PAGE, 'utf8')) ?? [];
  const unit = readFileSync('examples/systemd/helios-policy.service', 'utf8');
  expect(unit).toContain(`ReadWritePaths=-${dirname(socket)}\n`);
});

describe.skipIf(postfixUnavailableReason() !== null)('Postfix with helios-policy', () => {
  let store: Daemon;
  let policy: PolicyProcess;
  let postfix: Postfix;

  beforeAll(async () => {
    store = await startStore();
    const limits = [
      'name=day of=recipients by=user max=10 per=24h',
      'name=domain of=messages by=sender-domain max=3 per=24h',
    ];
    policy = await startPolicy([
      `-valkey-url=${urlOf(store)}`,
      `-limits=${limits.join()}`,
      '-smtp-greylist=1s',
      '-smtp-greylist-exempt-clients=partner.test',
    ]);
    postfix = await Postfix.start([
      // Before level 3.6, Postfix checks the relay restrictions last by default.
      'postconf -e compatibility_level=2 max_idle=1s smtpd_error_sleep_time=0',
      // Without a SASL backend, XCLIENT LOGIN names a user but does not permit relaying.
      'postconf -e mynetworks=192.0.2.1',
      setupCommand(policy),
    ]);
  });
  afterAll(async () => {
    await postfix?.stop();
    await policy?.end();
    await removeStore(store);
  });

  const recipients = (count: number) => Array.from({ length: count }, (_, n) => `r${n}@far.test`);

  it('refunds an attempt with too many recipients, and counts what is sent', async () => {
    const sendAsAnn = (...counts: number[]) =>
      session(postfix, 'ADDR=192.0.2.1 LOGIN=ann', 'ann@a.test', ...counts.map(recipients));
    expect(await sendAsAnn(11, 11, 10, 1)).toBe('450 450 250 450');
    await at(store, 'smtp', 'set-limit', 'day', 'ann', '11');
    await eventually('the override applies', async () => (await sendAsAnn(1)) === '250');
    expect(await sendAsAnn(1)).toBe('450');
  });

  it('refunds when the smtpd process exits without another message', async () => {
    const sendAsBob = (count: number) =>
      session(postfix, 'ADDR=192.0.2.1 LOGIN=bob', 'bob@b.test', recipients(count));
    expect(await sendAsBob(11)).toBe('450');
    const redis = storeClient(store);
    await eventually(
      'the quota is refunded',
      async () => !(await redis.exists(`${RATE_PREFIX}day:bob`)),
    );
    redis.disconnect();
    expect(await sendAsBob(10)).toBe('250');
  });

  it('does not count a refused relay attempt', async () => {
    expect(
      await session(postfix, 'ADDR=192.0.2.2 NAME=mx.partner.test', 'ceo@ours.test', recipients(1)),
    ).toBe('554');
    const redis = storeClient(store);
    expect(await redis.exists(`${RATE_PREFIX}domain:ours.test`)).toBe(0);
    redis.disconnect();
  });

  it('lets server pool retries, exempt clients and postmaster mail pass the greylist', async () => {
    let network = 0;
    const from = (name: string, to: string) => {
      network += 1;
      return session(
        postfix,
        `ADDR=10.${network >> 8}.${network & 255}.1 NAME=${name}`,
        `news+${network}@partner.test`,
        [`${to}@ours.test`],
      );
    };
    expect(await from('a.pool.test', 'ann')).toBe('450');
    await eventually('a retry passes', async () => (await from('b.pool.test', 'ann')) === '250');
    expect(await from('b.pool.test', 'bob')).toBe('450');
    expect(await from('[UNAVAILABLE] REVERSE_NAME=mx.partner.test', 'bob')).toBe('450');
    expect(await from('mx.partner.test', 'bob')).toBe('250');
    expect(await from('[UNAVAILABLE]', 'postmaster')).toBe('250');
    // The limit of the sender domain still applies to the exempt client.
    expect(await from('mx.partner.test', 'bob')).toBe('450');
  });
});

// The first smtpd hands the mail straight to the second, as a filter that changes nothing would.
it.skipIf(postfixUnavailableReason() !== null).each([
  ['after', 'content_filter=smtp:[127.0.0.1]'],
  ['before', 'smtpd_proxy_filter=127.0.0.1'],
])('counts a message once with a content filter %s the queue', async (_, filter) => {
  const store = await startStore();
  onTestFinished(() => removeStore(store));
  const limit = 'name=client of=messages by=client max=2 per=24h';
  const policy = await startPolicy([`-valkey-url=${urlOf(store)}`, `-limits=${limit}`]);
  onTestFinished(async () => void (await policy.end()));
  const overrides = /^A content filter.*?```text\n([^`]*)/ms.exec(readFileSync(PAGE, 'utf8'))![1]!;
  const port = await freePort();
  const entry = `127.0.0.1:${port} inet n - n - - smtpd -o content_filter= -o smtpd_proxy_filter=`;
  const postfix = await Postfix.start([
    `postconf -e mynetworks=127.0.0.1 smtpd_error_sleep_time=0 '${filter}:${port}'`,
    `echo '${entry} -o myhostname=filter.ours.test\n${overrides}' >> "$MAIL_CONFIG/master.cf"`,
    setupCommand(policy),
  ]);
  onTestFinished(() => postfix.stop());

  const codes: string[] = [];
  for (const host of [1, 2, 3, 4, 1, 1]) {
    codes.push(await session(postfix, `ADDR=192.0.2.${host}`, 'ann@a.test', ['bob@ours.test']));
  }
  expect(codes.join(' ')).toBe('250 250 250 250 250 450');
  const outcomes = () => postfix.log.match(/relay=none.*status=sent|status=deferred/g) ?? [];
  await eventually('all mail has an outcome', () => outcomes().length >= 5);
  expect(postfix.log).not.toContain('status=deferred');
});
