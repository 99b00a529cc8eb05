// Mail for recipients who do not exist is refused before it is accepted.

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
import { emptyStore, inspect, removeStore, startStore, urlOf } from './store.js';

const directory = temporaryDirectory();
let store: Daemon;
let mailboxes: Sink;
let asked: string[] = [];
let nodes: SmtpNode[] = [];

beforeAll(async () => {
  store = await startStore();
  mailboxes = await startSink({
    rcpt(address) {
      asked.push(address);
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
  asked = [];
  await emptyStore(store);
});
afterEach(async () => {
  await Promise.all(nodes.map((node) => node.stop()));
  nodes = [];
});

/** Starts a node for ours.test and other.test that trusts no client. Returns its port. */
async function start(recipients: string, nextHopPort = mailboxes.port, own = ''): Promise<number> {
  const smtp = `{ host: 127.0.0.1, drain_timeout: 1s, mynetworks: [${own}],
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

const to = (port: number, address: string): Promise<string> => sendOne(port, { to: [address] });

it('shares one verification probe among all nodes', async () => {
  const one = await start('{}');
  expect(await to(one, 'ann@ours.test')).toMatch(/^250 /);
  expect(await to(one, 'eve@ours.test')).toMatch(
    /^550 5\.1\.1 <eve@ours\.test>: Recipient address rejected: .*no such user here/,
  );
  const other = await start('{}');
  expect(await to(other, 'ann@ours.test')).toMatch(/^250 /);
  expect(await to(other, 'Eve@ours.test')).toMatch(/^550 5\.1\.1 /);
  expect(asked).toEqual(['ann@ours.test', 'eve@ours.test']);
  expect(mailboxes.received).toEqual([]);
});

it('does not report a full mailbox as an unknown recipient', async () => {
  expect(await to(await start('{}'), 'full@ours.test')).toMatch(/^250 /);
  const strict = await start('{ ask_next_hop: always }');
  expect(await to(strict, 'full@ours.test')).toMatch(/^450 4\.1\.1 .*mailbox full/);
  expect(asked).toEqual(['full@ours.test', 'full@ours.test']);
});

it('ignores a refused probe cached by 0.3.0', async () => {
  const redis = inspect(store);
  const cached = `${Date.now()} 554 5.7.1 <>: Sender address rejected`;
  await redis.set('helios:mail:recipient:ann@ours.test', cached);
  redis.disconnect();
  expect(await to(await start('{}'), 'ann@ours.test')).toMatch(/^250 /);
});

it('accepts mail if the next hop does not answer, unless verification is required', async () => {
  const port = await start('{}');
  expect(await to(port, 'busy@ours.test')).toMatch(/^250 /);
  const strict = await start('{ ask_next_hop: always }');
  expect(await to(strict, 'busy@ours.test')).toMatch(/^450 4\.1\.1 .*busy/);
  const away = await freePort();
  expect(await to(await start('{}', away), 'eve@ours.test')).toMatch(/^250 /);
  const without = await start('{ ask_next_hop: always }', away);
  expect(await to(without, 'eve@ours.test')).toMatch(/^450 4\.1\.1 .*ECONNREFUSED/);
  // Another node has already probed this recipient.
  expect(await to(strict, 'ann@ours.test')).toMatch(/^250 /);
  expect(await to(without, 'ann@ours.test')).toMatch(/^250 /);
});

it('skips verification for trusted clients, who get a bounce instead', async () => {
  const port = await start('{}', mailboxes.port, '127.0.0.1');
  expect(await to(port, 'eve@ours.test')).toMatch(/^250 /);
  const never = await start('{ ask_next_hop: never }');
  expect(await to(never, 'eve@ours.test')).toMatch(/^250 /);
  expect(asked).toEqual([]);
});

it('recipient lists are authoritative for their domains, for every sender', async () => {
  const file = join(directory, 'relay_recipients');
  writeFileSync(file, '# who has a mailbox\r\nbob@ours.test OK\r\n');
  const lists = `{ list: [eve@ours.test], file: "hash:${file}" }`;
  const port = await start(lists, mailboxes.port, '127.0.0.1');
  const unknown = /^550 5\.1\.1 <ann@ours\.test>: .* User unknown in relay recipient table/;
  expect(await to(port, 'ann@ours.test')).toMatch(unknown);
  for (const name of ['bob@ours.test', 'eve@ours.test', 'postmaster@ours.test', 'x@far.test']) {
    expect(await to(port, name)).toMatch(/^250 /);
  }
  expect(asked).toEqual([]);
  expect(await to(await start(lists), 'eve@other.test')).toMatch(/^550 .*no such user here/);
});
