// `npm run bench -- --only api-requests`: the CPU time of a mail node for ordinary requests to the
// sending API, including their delivery, beside a node of the previous release.
// `--only api-shapes`: how far one request of an extreme shape raises the memory of a new node.

import { strict as assert } from 'node:assert';
import { readFileSync, writeFileSync } from 'node:fs';
import { BUILD_UNDER_TEST, type Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { builtRelease, PREVIOUS_RELEASE } from '../../harness/releases.js';
import { authUser } from '../../harness/smtp-user.js';
import { CountingSink } from './counting-sink.js';
import { atMost, type Bench, type Figure } from './figure.js';
import { prepareNode } from './relay.js';
import { cpuMs, measureInTurn, selectParts } from './replicated-pair.js';
import { startHeliosNode, stopTargets } from './targets.js';
import { Teardown } from './zones/teardown.js';

interface ApiNode {
  readonly daemon: Daemon;
  /** Resolves with the status once the accepted messages have been delivered. */
  post(body: string): Promise<number>;
}

const MAIL = { from: 'shop@example.org', to: 'ann@example.net', subject: 'Order', text: 'Thanks' };
const HTML = '<p style="margin: 0">Thank you for your order, Zoë.</p>\n';
const CLIENTS = 10;
const BYTES = 26_000_000;
const BUDGET_MB = 160;

const many = <T>(length: number, item: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => item(at));
/** Repeats `unit` until its JSON has `bytes`. */
const filled = (unit: string, bytes = BYTES): string =>
  unit.repeat(bytes / (Buffer.byteLength(JSON.stringify(unit)) - 2));
const file = (content: unknown, filename = 'a.bin') => ({ attachments: [{ content, filename }] });
const one = (fields: object) => ({ ...MAIL, ...fields });
const batch = (fields: object) => many(100, () => one(fields));
const headers = (value: string) => ({
  headers: Object.fromEntries(many(100, (at) => [`X-${at}`, value])),
});
const addresses = (count: number, name = '') => many(count, (at) => `${name} <u${at}@example.net>`);

const LARGE_TEXT = filled(HTML, 210_000);

const ORDINARY = {
  text: { what: 'a short text', count: 1_500, body: MAIL },
  html: {
    what: '20 KB of HTML, with names and header fields',
    count: 600,
    body: one({
      from: 'Café <shop@example.org>',
      html: filled(HTML, 20_000),
      headers: { 'List-Unsubscribe': '<https://example.org/stop>', 'X-Entity-Ref-ID': '42' },
    }),
  },
  file: { what: 'an attachment of 750 KB', count: 60, body: one(file(filled('QUJD', 1e6))) },
  batch: { what: 'a batch of 100', count: 20, body: batch({ html: filled(HTML, 2_000) }) },
};

const SHAPES: Readonly<Record<string, () => object>> = {
  lines: () => one({ text: filled(`${'7'.repeat(70)}\n`, 18e6) }),
  'short-lines': () => one({ text: filled('7\n') }),
  'line-ends': () => one({ text: `€${filled('\r')}` }),
  'wide-text': () => one({ text: `€${filled('x', 18e6)}`, html: filled('"', 7e6) }),
  base64: () => one(file(filled('QUJD', 25e6))),
  'wrapped-base64': () => one(file(filled(`${'QUJD'.repeat(15)}\n`, 25e6))),
  'text-file': () => one(file(`€${filled('a,b\n', 22e6)}`, 'a.csv')),
  'attached-message': () => one(file(filled('a\r\n'), 'a.eml')),
  'long-line-message': () => one(file(filled('a ', 19e6), 'a.eml')),
  'byte-list': () => one(file(Array(BYTES / 2).fill(7))),
  addresses: () => one({ to: addresses(140_000) }),
  'unknown-fields': () => one(Object.fromEntries(many(140_000, (at) => [`field${at}`, 1]))),
  'long-subject': () => one({ subject: `€${filled('x')}` }),
  'batch-of-line-ends': () => batch({ text: filled('\n', 250_000) }),
  'batch-of-escapes': () => batch({ text: filled('=abc', 250_000) }),
  'batch-of-keys': () =>
    many(100, (at) =>
      one({ text: filled('\n', 250_000), headers: { 'X-Helios-Idempotency-Key': `k${at}` } }),
    ),
  'batch-of-long-fields': () => batch(headers(`€${filled('a ', 2_500)}`)),
  'batch-of-fields': () => batch({ ...headers(`€${filled('a ', 400)}`), text: LARGE_TEXT }),
  'batch-of-words': () => batch({ ...headers(filled('=?utf-8?q?a?= b ', 400)), text: LARGE_TEXT }),
  'batch-of-files': () =>
    batch({
      attachments: many(100, () => ({
        content: `€${filled('a ', 2_100)}`,
        filename: `${filled('€', 390)}.txt`,
      })),
    }),
  'batch-of-names': () => batch({ to: addresses(100, `€${filled('x', 380)}`), text: LARGE_TEXT }),
  'batch-of-tags': () =>
    batch({
      to: addresses(100),
      text: LARGE_TEXT,
      tags: many(7, (at) => ({ name: `tag${at}`, value: filled('x', 256) })),
    }),
};

async function startApiNode(teardown: Teardown, checkout = BUILD_UNDER_TEST): Promise<ApiNode> {
  const sink = new CountingSink();
  teardown.add(() => sink.close());
  const port = await freePort();
  const settings = {
    smtp: {
      api: { port },
      auth: { users: [authUser('shop', 'secret')], senders: 'any', allow_without_tls: true },
    },
    next_hop: { host: `127.0.0.1:${await sink.listen()}`, dns: ['127.0.0.1:9'] },
  };
  const daemon = await prepareNode(await startHeliosNode('every'), settings, checkout);
  teardown.add(() => daemon.kill());
  await daemon.start();
  let accepted = 0;
  const post = async (body: string): Promise<number> => {
    const url = `http://127.0.0.1:${port}/emails${body.startsWith('[') ? '/batch' : ''}`;
    const headers = { authorization: 'Bearer shop:secret' };
    const response = await fetch(url, { method: 'POST', headers, body });
    const { id, data = [] } = (await response.json()) as { id?: string; data?: unknown[] };
    accepted += id === undefined ? data.length : 1;
    await sink.received(accepted);
    return response.status;
  };
  return { daemon, post };
}

export async function* apiRequests({ rounds, part }: Bench): AsyncGenerator<Figure> {
  const teardown = new Teardown();
  teardown.add(stopTargets);
  try {
    const ours = await startApiNode(teardown);
    const base = await startApiNode(teardown, builtRelease(PREVIOUS_RELEASE));
    for (const { what, count, body } of selectParts(ORDINARY, part)) {
      const json = JSON.stringify(body);
      const medianOf = await measureInTurn({ ours, base }, rounds, async ({ daemon, post }) => {
        const before = cpuMs([daemon]);
        const runClient = async (): Promise<void> => {
          for (let sent = 0; sent < count / CLIENTS; sent += 1) assert.equal(await post(json), 200);
        };
        await Promise.all(many(CLIENTS, runClient));
        return { cpu: (cpuMs([daemon]) - before) / count };
      });
      yield { what, unit: 'ms', ...medianOf('cpu'), goal: atMost(1) };
    }
  } finally {
    await teardown.run();
  }
}

export async function* apiShapes({ part }: Bench): AsyncGenerator<Figure> {
  for (const name of part === null ? Object.keys(SHAPES) : [part]) {
    const body = JSON.stringify(selectParts(SHAPES, name)[0]!());
    const teardown = new Teardown();
    teardown.add(stopTargets);
    try {
      const { daemon, post } = await startApiNode(teardown);
      assert.equal(await post(JSON.stringify(MAIL)), 200);
      writeFileSync(`/proc/${daemon.pid}/clear_refs`, '5');
      const before = { peak: peakMb(daemon), cpu: cpuMs([daemon]) };
      const status = await post(body);
      const seconds = ((cpuMs([daemon]) - before.cpu) / 1_000).toFixed(1);
      const size = Math.round(Buffer.byteLength(body) / 2 ** 20);
      const what = `${name}: ${size} MB, status ${status}, ${seconds} s of CPU`;
      const ours = peakMb(daemon) - before.peak;
      yield { what, unit: 'MB', ours, base: BUDGET_MB, goal: atMost(1) };
    } finally {
      await teardown.run();
    }
  }
}

function peakMb({ pid }: Daemon): number {
  return Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'latin1'))![1]) / 1_024;
}
