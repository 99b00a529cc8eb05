// Recipient verification: unknown recipients are rejected at RCPT TO.

import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, expect, it } from 'vitest';
import type { SmtpNode } from '../../../src/mail/node/node.js';
import type { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { sendOne } from './client.js';
import { refuse, type Sink, startSink } from './next-hop.js';
import { startNode, testYaml } from './node.js';
import { emptyStore, removeStore, startStore, urlOf } from './store.js';

const directory = temporaryDirectory();
let store: Daemon;
let mailboxes: Sink;
let probed: string[] = [];
let nodes: SmtpNode[] = [];

beforeAll(async () => {
  store = await startStore();
  mailboxes = await startSink({
    rcpt(address) {
      probed.push(address);
      if (address.startsWith('busy')) refuse(450, '4.2.1 busy');
      if (address.startsWith('full')) refuse(552, '5.2.2 mailbox full');
      if (!address.startsWith('ann')) refuse(550, '5.1.1 no such user here');
    },
  });
});
afterAll(async () => {
  await mailboxes.close();
  await removeStore(store);
  rmSync(directory, { recursive: true });
});
beforeEach(async () => {
  probed = [];
  await emptyStore(store);
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  nodes = [];
});

/** Starts a node for ours.test and other.test that trusts only `mynetworks`. Returns its port. */
async function start(
  recipients: string,
  nextHopPort = mailboxes.port,
  mynetworks = '',
): Promise<number> {
  const smtp = `{ host: 127.0.0.1, drain_timeout: 1s, mynetworks: [${mynetworks}],
    relay_domains: [ours.test, other.test] }`;
  const node = await startNode({
    id: `node-${nodes.length}`,
    storeUrl: urlOf(store),
    nextHopPort,
    yaml: testYaml({
      smtp,
      recipients,
      queue: '{ concurrency: 0 }',
      store: '{ command_timeout: 30s }',
    }),
  });
  nodes.push(node);
  return node.smtpPort;
}

const sendTo = (port: number, address: string): Promise<string> => sendOne(port, { to: [address] });

it('shares one verification probe among all nodes', async () => {
  const one = await start('{}');
  expect(await sendTo(one, 'ann@ours.test')).toMatch(/^250 /);
  expect(await sendTo(one, 'eve@ours.test')).toMatch(
    /^550 5\.1\.1 <eve@ours\.test>: Recipient address rejected: .*no such user here/,
  );
  const other = await start('{}');
  expect(await sendTo(other, 'ann@ours.test')).toMatch(/^250 /);
  expect(await sendTo(other, 'Eve@ours.test')).toMatch(/^550 5\.1\.1 /);
  expect(probed).toEqual(['ann@ours.test', 'eve@ours.test']);
  expect(mailboxes.received).toEqual([]);
});

it('does not report a full mailbox as an unknown recipient', async () => {
  expect(await sendTo(await start('{}'), 'full@ours.test')).toMatch(/^250 /);
  const strict = await start('{ verify: always }');
  expect(await sendTo(strict, 'full@ours.test')).toMatch(/^450 4\.1\.1 .*mailbox full/);
  expect(probed).toEqual(['full@ours.test', 'full@ours.test']);
});

it('accepts mail if the next hop does not answer, unless verification is required', async () => {
  const port = await start('{}');
  expect(await sendTo(port, 'busy@ours.test')).toMatch(/^250 /);
  const strict = await start('{ verify: always }');
  expect(await sendTo(strict, 'busy@ours.test')).toMatch(/^450 4\.1\.1 .*busy/);
  const closedPort = await freePort();
  expect(await sendTo(await start('{}', closedPort), 'eve@ours.test')).toMatch(/^250 /);
  const strictWithoutNextHop = await start('{ verify: always }', closedPort);
  expect(await sendTo(strictWithoutNextHop, 'eve@ours.test')).toMatch(
    /^450 4\.1\.1 .*ECONNREFUSED/,
  );
  // Another node has already probed this recipient.
  expect(await sendTo(strict, 'ann@ours.test')).toMatch(/^250 /);
  expect(await sendTo(strictWithoutNextHop, 'ann@ours.test')).toMatch(/^250 /);
});

it('skips verification for trusted clients, who get a bounce instead', async () => {
  const port = await start('{}', mailboxes.port, '127.0.0.1');
  expect(await sendTo(port, 'eve@ours.test')).toMatch(/^250 /);
  const unverified = await start('{ verify: never }');
  expect(await sendTo(unverified, 'eve@ours.test')).toMatch(/^250 /);
  expect(probed).toEqual([]);
});

it('recipient lists are authoritative for their domains, for every sender', async () => {
  const file = join(directory, 'relay_recipients');
  writeFileSync(file, '# who has a mailbox\r\nbob@ours.test OK\r\n');
  const lists = `{ list: [eve@ours.test], file: "hash:${file}" }`;
  const port = await start(lists, mailboxes.port, '127.0.0.1');
  const unknown = /^550 5\.1\.1 <ann@ours\.test>: .* User unknown in relay recipient table/;
  expect(await sendTo(port, 'ann@ours.test')).toMatch(unknown);
  for (const name of ['bob@ours.test', 'eve@ours.test', 'postmaster@ours.test', 'x@far.test']) {
    expect(await sendTo(port, name)).toMatch(/^250 /);
  }
  expect(probed).toEqual([]);
  expect(await sendTo(await start(lists), 'eve@other.test')).toMatch(/^550 .*no such user here/);
});
