// The key of report tokens is sealed while all nodes can open it, and is never lost on the way.

import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import type { StoreCalls } from '../../../../src/client/connection/call-policy.js';
import { connectStore } from '../../../../src/client/connection/connect-store.js';
import type { ClusterNode } from '../../../../src/client/coordination/view.js';
import { mailKeys } from '../../../../src/mail/keys.js';
import { ReportKey } from '../../../../src/mail/lists/report-key.js';
import { Sealer } from '../../../../src/mail/lists/sealing.js';
import { SharedKey } from '../../../../src/mail/lists/shared-key.js';
import { systemEntropy } from '../../../../src/platform/crypto/entropy.js';
import { removeStore, startSingleStore, urlOf } from '../../../e2e/smtp/store.js';
import { type Daemon, startAlone } from '../../../harness/daemon.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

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

const current = ({ ids }: Sealer): ClusterNode => heartbeat({ secrets: ids, opensReportKey: true });
const UPGRADED = [current(sealer)];
const MIXED = [...UPGRADED, heartbeat({ secrets: sealer.ids })];

/** As a node of 0.12.0 shares the key. */
async function startOldNode(): Promise<SharedKey> {
  const key = new SharedKey(store as unknown as StoreCalls, reportKey);
  await key.refresh();
  return key;
}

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

it('seals the key of 0.12.0 only after the last such node has stopped', async () => {
  const key = (await startOldNode()).bytes!;
  const node = await startNode();
  await node.refresh(sealer, MIXED);
  expect(await isReadable(key)).toBe(true);
  await node.refresh(sealer, UPGRADED);
  expect(await isReadable(key)).toBe(false);
  expect((await startNode()).all).toEqual([key]);
});

it('keeps the key readable while the cluster can roll back to 0.12.0', async () => {
  const pinned = await startAlone(join(temporaryDirectory(), 'data'), ['-max-feature-level=11']);
  onTestFinished(() => removeStore(pinned));
  const client = await connectStore(urlOf(pinned), { commandTimeoutMs: 30_000 });
  onTestFinished(() => client.close());
  const node = new ReportKey(client, NAMESPACE, systemEntropy);
  await node.refresh(sealer, []);
  await node.refresh(sealer, UPGRADED);
  const rolledBack = new SharedKey(client as unknown as StoreCalls, reportKey);
  await rolledBack.refresh();
  expect([rolledBack.bytes]).toEqual(node.all);
});

it('hands the key to a node that is rolled back, whose heartbeat comes late', async () => {
  const node = await startNode();
  const [key] = node.all;
  const old = await startOldNode();
  const interim = old.bytes;
  await node.refresh(sealer, UPGRADED);
  await old.refresh();
  await node.refresh(sealer, MIXED);
  await old.refresh();
  expect(old.bytes).toEqual(key);
  expect(node.all).toEqual([key, interim]);
});

it('accepts the tokens from before and after a rollback of all nodes', async () => {
  const [before] = (await startNode()).all;
  const during = (await startOldNode()).bytes;
  await (await startNode()).refresh(sealer, UPGRADED);
  expect((await startNode()).all).toEqual([during, before]);
});

it('shares the key with a node that has no secret', async () => {
  const node = await startNode();
  const [key] = node.all;
  const other = await startNode(null);
  const nodes = [...UPGRADED, heartbeat({ secrets: [], opensReportKey: true })];
  await node.refresh(sealer, nodes);
  await other.refresh(null, nodes);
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
  await node.refresh(sealer, UPGRADED);
  expect((await startNode()).all).toEqual(keys);
});
