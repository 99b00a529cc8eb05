// The key of report tokens is sealed while all nodes can open it, and is never lost on the way.

import { afterAll, beforeAll, beforeEach, expect, it } from 'vitest';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import type { ClusterNode } from '../../../../src/client/coordination/view.js';
import { mailKeys } from '../../../../src/mail/keys.js';
import { ReportKey } from '../../../../src/mail/lists/report-key.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import { systemEntropy } from '../../../../src/platform/crypto/entropy.js';
import { removeStore, startSingleStore, urlOf } from '../../../e2e/smtp/store.js';
import type { Daemon } from '../../../harness/daemon.js';

const NAMESPACE = 'mail:';
const { reportKey, sealedReportKey } = mailKeys(NAMESPACE);
const OLD_SECRET = 'o'.repeat(32);
const NEW_SECRET = 'n'.repeat(32);
const sealer = new Sealer([OLD_SECRET]);

let server: Daemon;
let store: Awaited<ReturnType<typeof connectStore>>;

beforeAll(async () => {
  server = await startSingleStore();
  store = await connectStore(urlOf(server), { commandTimeoutMs: 30_000 });
});
beforeEach(() => store.command('del', reportKey, sealedReportKey));
afterAll(async () => {
  store.close();
  await removeStore(server);
});

function heartbeat(lists: object): ClusterNode {
  return { id: 'a', state: 'failed', isRunning: true, until: 0, start: '', facts: { lists } };
}

const current = ({ ids }: Sealer): ClusterNode => heartbeat({ secrets: ids });
const WITH_SECRET = [current(sealer)];
const MIXED = [...WITH_SECRET, heartbeat({ secrets: [] })];

/** A node reads the key before its first heartbeat. */
async function startNode(own: Sealer | null = sealer): Promise<ReportKey> {
  const key = new ReportKey(store, NAMESPACE, systemEntropy);
  await key.refresh(own, []);
  return key;
}

async function isReadable(key: Buffer): Promise<boolean> {
  return String(await store.command('mget', reportKey, sealedReportKey)).includes(key.toHex());
}

it('gives nodes that start together one key, which is never stored in plain text', async () => {
  const [first, ...others] = await Promise.all([startNode(), startNode(), startNode()]);
  expect(first.all).toHaveLength(1);
  for (const other of others) expect(other.all).toEqual(first.all);
  expect(await isReadable(first.all[0]!)).toBe(false);
});

it('seals a plain key only after the last node without the secret has stopped', async () => {
  const key = (await startNode(null)).all[0]!;
  const node = await startNode();
  await node.refresh(sealer, MIXED);
  expect(await isReadable(key)).toBe(true);
  await node.refresh(sealer, WITH_SECRET);
  expect(await isReadable(key)).toBe(false);
  expect((await startNode()).all).toEqual([key]);
});

it('hands the key to a node without the secret, whose heartbeat comes late', async () => {
  const node = await startNode();
  const [key] = node.all;
  const other = await startNode(null);
  const [interim] = other.all;
  await node.refresh(sealer, WITH_SECRET);
  await other.refresh(null, MIXED);
  await node.refresh(sealer, MIXED);
  await other.refresh(null, MIXED);
  expect(other.all).toEqual([key]);
  expect(node.all).toEqual([key, interim]);
});

it('accepts the tokens from before and during a time in which no node had the secret', async () => {
  const [before] = (await startNode()).all;
  const [during] = (await startNode(null)).all;
  await (await startNode()).refresh(sealer, WITH_SECRET);
  expect((await startNode()).all).toEqual([during, before]);
});

it('shares the key with a node that has no secret', async () => {
  const node = await startNode();
  const [key] = node.all;
  const other = await startNode(null);
  await node.refresh(sealer, MIXED);
  await other.refresh(null, MIXED);
  expect(other.all).toEqual([key]);
});

it('stays sealed through a rotation of the secret', async () => {
  const node = await startNode();
  const both = new Sealer([NEW_SECRET, OLD_SECRET]);
  await node.refresh(both, [current(both), current(sealer)]);
  expect(await isReadable(node.all[0]!)).toBe(false);
  expect((await startNode(new Sealer([NEW_SECRET]))).all).toEqual(node.all);
});

it('survives a start with the wrong secret, and a flush', async () => {
  const node = await startNode();
  const keys = node.all;
  await startNode(new Sealer([NEW_SECRET]));
  expect((await startNode()).all).toEqual(keys);
  await store.command('del', sealedReportKey);
  await node.refresh(sealer, WITH_SECRET);
  expect((await startNode()).all).toEqual(keys);
});
