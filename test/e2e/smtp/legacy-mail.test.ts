// Current nodes deliver mail that version 0.1.0 stored.

import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Finding } from '../../../src/diagnostics/findings.js';
import type { Daemon } from '../../harness/daemon.js';
import { LEGACY_MAIL_IDS, writeLegacyMail } from '../../harness/released-mail.js';
import { at } from '../../integration/cli/run-cli.js';
import { startSink } from './next-hop.js';
import { type LogLine, recordingLogger, startNode } from './node.js';
import { removeStore, startStore, storeClient, urlOf } from './store.js';

let store: Daemon;
beforeAll(async () => {
  store = await startStore();
});
afterAll(() => removeStore(store));

/** Returns the queue listing and doctor's mail findings. doctor needs a Helios store. */
async function report(): Promise<{ list: string; mail: Finding[] }> {
  const { out: list } = await at(store, 'queue');
  const { out } = await at(store, '--json', 'doctor');
  const { findings = [] } = JSON.parse(out || '{}') as { findings?: Finding[] };
  return { list, mail: findings.filter(({ what }) => what.includes('mail')) };
}

it('0.1.0 mail is delivered once when nodes start concurrently', async () => {
  const redis = storeClient(store);
  await writeLegacyMail(redis, Date.now() - 60_000);
  const sink = await startSink();
  const lines: LogLine[] = [];
  const plan = { storeUrl: urlOf(store), nextHopPort: sink.port, log: recordingLogger(lines) };
  const ids = ['node-1', 'node-2', 'node-3'];
  const nodes = await Promise.all(ids.map((id) => startNode({ ...plan, id })));
  await sink.until(() => sink.received.length === 5);
  // The nodes record a delivery after the next hop has the message.
  await expect.poll(report, { timeout: 30_000 }).toEqual({ list: 'No messages.', mail: [] });
  await Promise.all(nodes.map((node) => node.stop()));
  await sink.close();

  const { failed, ...delivered } = LEGACY_MAIL_IDS;
  expect(sink.counts()).toEqual(new Map(Object.values(delivered).map((id) => [id, 1])));
  const part = sink.received.find(({ queueId }) => queueId === delivered.part);
  expect(part).toMatchObject({ from: 'ann@example.org', to: ['later1@example.net'] });
  const migrationLogs = lines.filter(({ event }) => event.startsWith('Migrated the mail'));
  expect(migrationLogs).toMatchObject([{ waiting: 5, failed: 1 }]);
  const legacyKeys = (await redis.keys('helios:mail:{q}:*')).filter((key) =>
    /msg:|body:/.test(key),
  );
  expect(legacyKeys).toEqual([]);
  redis.disconnect();
});
