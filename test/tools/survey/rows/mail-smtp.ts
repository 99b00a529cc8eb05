// Rows that send mail through a node or the proxy until the next hop has it, and policy requests.
// The peer of the SMTP rows is Postfix.

import { strict as assert } from 'node:assert';
import { generateKeyPairSync } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { largeMessage, sendOne } from '../../../e2e/smtp/client.js';
import { PolicyClient } from '../../../harness/policy-client.js';
import { freePort } from '../../../harness/ports.js';
import { eventually } from '../../../harness/waiting.js';
import { CountingSink } from '../../bench/counting-sink.js';
import { type SubmissionPlan, startSubmissionServer } from '../../postfix/submission-server.js';
import {
  askProgram,
  assertIncludes,
  greeted,
  type MailProgram,
  mailCli,
  startNode,
  startProgram,
} from '../mail-site.js';
import { dataSet, type Row } from '../row.js';
import type { Site } from '../site.js';

/** The large messages have this many bytes for each item of the input. */
const ITEM_BYTES = 10_000;
const CLIENTS = 20;

interface Servers {
  readonly node: { readonly port: number; readonly ping: () => Promise<string> };
  readonly proxy: MailProgram;
  readonly login: readonly string[];
}

type Relay = Servers & { readonly sink: CountingSink };
type Destination = Pick<SubmissionPlan, 'sinkPort' | 'dkim'>;

async function startRelay(site: Site): Promise<Relay> {
  const sink = new CountingSink();
  const sinkPort = await sink.listen();
  site.defer(() => sink.close());
  const file = join(site.directory, 'dkim.pem');
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2_048 });
  writeFileSync(file, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  const dkim = { domain: 'signed.example.org', selector: 'mail', file };
  const start = site.cluster === null ? startPostfix : startHelios;
  return { ...(await start(site, { sinkPort, dkim })), sink };
}

/** Postfix also stands in for the proxy. */
async function startPostfix(site: Site, destination: Destination): Promise<Servers> {
  const { port, stop } = await startSubmissionServer({
    ...destination,
    user: 'app',
    password: 'pw',
  });
  site.defer(stop);
  const client = await greeted(port);
  site.defer(() => client.end());
  const node = { port, ping: () => client.say('NOOP') };
  return { node, proxy: { port, httpPort: 0, stop }, login: ['app', 'pw'] };
}

async function startHelios(site: Site, { sinkPort, dkim }: Destination): Promise<Servers> {
  const { password } = JSON.parse(await mailCli(site, '--json smtp logins add app --senders any'));
  const node = await startNode(site, {
    smtp: { max_recipients: 1_000, auth: { allow_without_tls: true } },
    queue: {},
    next_hop: { host: `127.0.0.1:${sinkPort}`, dns: ['127.0.0.1:9'] },
    dkim: { keys: [dkim] },
    suppressions: { enabled: true },
    proxy: { port: await freePort() },
  });
  const proxy = await startProgram(site, 'helios-proxy', (port) => ({
    smtp: { host: '127.0.0.1', port },
  }));
  await eventually('the proxy has a node', async () =>
    (await askProgram(proxy, 'GET /nodes')).includes('"up"'),
  );
  return { node, proxy, login: ['app', password as string] };
}

interface Submission {
  readonly body: (size: number) => string;
  readonly from?: string;
  readonly via?: 'node' | 'proxy';
  readonly hasManyRecipients?: boolean;
}

function messageRow(feature: string, submission: Submission): Row<Relay> {
  const { body, from = 'ann@example.org', via = 'node', hasManyRecipients } = submission;
  let text = '';
  return {
    interface: 'SMTP',
    feature: `mail with ${feature}`,
    hasPeer: true,
    volume: (size) => ({ items: size, bytes: body(size).length }),
    async before({ size }) {
      text = `From: ${from}\r\n${body(size)}.`;
    },
    async call({ size }, relay) {
      const length = hasManyRecipients ? size : 1;
      const { messages, recipients: before } = relay.sink;
      const recipients = Array.from({ length }, (_, n) => `RCPT TO:<to${n}@d${n}.example.net>`);
      const client = await greeted(relay[via].port);
      await client.pipeline([`MAIL FROM:<${from}> BODY=8BITMIME`, ...recipients, 'DATA']);
      assert.match(await client.say(text), /^250/);
      client.end();
      // Many recipients need several transactions.
      for (let count = 1; relay.sink.recipients < before + length; count += 1)
        await relay.sink.received(messages + count);
    },
    probe: (_, { node }) => node.ping(),
  };
}

function connectionsRow(feature: string, via: 'node' | 'proxy'): Row<Relay> {
  return {
    interface: 'SMTP',
    feature: `mail from many connections with AUTH${feature}`,
    hasPeer: true,
    async call(site, relay) {
      const expected = relay.sink.messages + site.size;
      const send = async () =>
        assert.match(await sendOne(relay[via].port, { login: relay.login }), /^250/);
      await site.inBatches((numbers) => Promise.all(numbers.map(send)), site.size, CLIENTS);
      await relay.sink.received(expected);
    },
    probe: (_, { node }) => node.ping(),
  };
}

const large = (size: number): string => largeMessage(size * ITEM_BYTES);
const small = (): string => largeMessage(1_000);
const manyFields = (size: number): string => `${'X-Tag: some value\r\n'.repeat(size)}${small()}`;

/** The sink does not offer 8BITMIME, so the node converts these parts. */
function eightBitParts(count: number, bytes: number): string {
  const line = `${'Viele Gr\xc3\xbc\xc3\x9fe aus K\xc3\xb6ln. '.repeat(3)}\r\n`;
  const header = 'Content-Type: text/plain; charset=utf-8\r\nContent-Transfer-Encoding: 8bit';
  const part = `--b\r\n${header}\r\n\r\n${line.repeat(bytes / line.length)}`;
  const type = 'MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary=b';
  return `${type}\r\n\r\n${part.repeat(count)}--b--\r\n`;
}

const SIGNED = 'ann@signed.example.org';

const relay = dataSet({
  unit: 'items',
  size: 10,
  prepare: startRelay,
  rows: [
    messageRow('many recipients', { body: small, hasManyRecipients: true }),
    messageRow('many recipients, by proxy', { body: small, hasManyRecipients: true, via: 'proxy' }),
    messageRow('many header fields, signed', { body: manyFields, from: SIGNED }),
    messageRow('a large body', { body: large }),
    messageRow('a large body, signed', { body: large, from: SIGNED }),
    messageRow('a large body, by proxy', { body: large, via: 'proxy' }),
    messageRow('a large 8-bit part', { body: (size) => eightBitParts(1, size * ITEM_BYTES) }),
    messageRow('many 8-bit parts, signed', {
      body: (size) => eightBitParts(size, ITEM_BYTES),
      from: SIGNED,
    }),
    connectionsRow('', 'node'),
    connectionsRow(', by proxy', 'proxy'),
    {
      interface: 'HTTP',
      feature: 'mail proxy GET /metrics',
      call: async (_, { proxy }) => assertIncludes(await askProgram(proxy, 'GET /metrics'), 'TYPE'),
    },
  ],
});

const policy = dataSet({
  unit: 'policy requests',
  size: 20,
  async prepare(site) {
    const server = await startProgram(site, 'helios-policy', (port) => ({
      policy: { listen: `127.0.0.1:${port}` },
      smtp: { greylist: '5m' },
      limits: [{ name: 'user', of: 'recipients', by: 'user', max: 100_000, per: '24h' }],
    }));
    const clients = Array.from({ length: CLIENTS + 1 }, () => new PolicyClient(server.port));
    for (const client of clients) site.defer(() => client.close());
    return { server, clients };
  },
  rows: [
    {
      interface: 'policy',
      feature: 'mail recipients of many logins',
      async call(site, { clients }) {
        const ask = async (n: number, at: number) =>
          assert.equal(await clients[at]!.ask({ sasl_username: `u${n}`, instance: n }), 'DUNNO');
        await site.inBatches((numbers) => Promise.all(numbers.map(ask)), site.size, CLIENTS);
      },
      probe: (_, { clients }) => clients[CLIENTS]!.ask({ protocol_state: 'EHLO' }),
    },
    {
      interface: 'policy',
      feature: 'mail greylisting of many senders',
      async call(site, { clients }) {
        const ask = async (n: number, at: number) =>
          assert.match(await clients[at]!.ask({ sender: `ann@s${n}.test` }), /^(?:DEFER|4)/);
        await site.inBatches((numbers) => Promise.all(numbers.map(ask)), site.size, CLIENTS);
      },
      probe: (_, { clients }) => clients[CLIENTS]!.ask({ protocol_state: 'EHLO' }),
    },
    {
      interface: 'HTTP',
      feature: 'mail policy server GET /metrics',
      call: async (_, { server }) =>
        assertIncludes(await askProgram(server, 'GET /metrics'), 'TYPE'),
    },
  ],
});

export const MAIL_SMTP = [relay, policy];
