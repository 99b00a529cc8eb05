// Measures the store load per relayed message: scripts, reads, log entries and bytes. The next hop
// lacks 8BITMIME, which must not cause a second read of the body.

import { Redis } from 'ioredis';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import type { Store, StoreClient } from '../../../src/client/connection/store.js';
import type { Daemon } from '../../harness/daemon.js';
import { raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';
import { largeMessage } from './client.js';
import { OutboundRig } from './outbound-rig.js';
import type { Provider } from './provider.js';
import { removeStore, startStore, urlOf } from './store.js';

let server: Daemon;
let rig: OutboundRig;
let provider: Provider;
let store: Store;

beforeAll(async () => {
  server = await startStore();
  rig = await OutboundRig.open(urlOf(server));
  provider = await rig.provider();
  rig.dns.zones['example.net'] = { mx: [[10, 'mx.provider.test']] };
  rig.dns.zones['mx.provider.test'] = { addresses: ['127.0.0.1'] };
  await rig.start(`port: ${provider.port}`, 'destination_concurrency: 8');
  store = rig.nodes[0]!.service.store;
});

afterAll(async () => {
  await rig.close();
  await removeStore(server);
});

/**
 * Relays a message, and counts the store calls that contain its ID and their argument bytes. This
 * excludes periodic work and lease calls; the job library's store-work.test.ts counts leases.
 */
async function relay(body: string): Promise<{ calls: Record<string, number>; bytes: number }> {
  const scripts = vi.spyOn(store, 'script');
  const commands = vi.spyOn(Redis.prototype, 'call');
  const reads = vi.spyOn(Redis.prototype, 'getBuffer');
  const count = rig.events('sent').length + 1;
  await rig.send(1, { body });
  const id = String((await rig.logged('sent', count)).at(-1)!.id);
  const sent = [
    ...scripts.mock.calls.map(([{ name }, keys, args]) => [name, ...keys, ...args]),
    // A worker lists its jobs for operators every ten seconds.
    ...commands.mock.calls.filter(([name]) => name !== 'hset' && !name.startsWith('eval')),
    ...reads.mock.calls.map(([key]) => ['get', key]),
  ].filter((words) => words.some((word) => String(word).includes(id)));
  vi.restoreAllMocks();
  const calls: Record<string, number> = {};
  for (const [first] of sent) {
    const name = first === 'jobs_next' ? 'jobs_ack' : String(first);
    calls[name] = (calls[name] ?? 0) + 1;
  }
  return { calls, bytes: sent.flat().join('').length };
}

it('an idle node writes only its heartbeat and the capacity probe', async () => {
  const commands = vi.spyOn(Redis.prototype, 'call');
  const scripts = vi.spyOn(store, 'script');
  const probes = vi.spyOn(rig.nodes[0]!.service.capacity, 'measureEarly');
  const hasRead = (command: string, suffix: string): boolean =>
    commands.mock.calls.some(
      ([name, key]) => name.toLowerCase() === command && String(key).endsWith(suffix),
    );
  await eventually('start-up is over', () => hasRead('exists', ':removed'));
  scripts.mockClear();
  await eventually('the worker polls with a read', () => hasRead('exists', ':turns'));
  const names = [
    ...scripts.mock.calls.map(([{ name }]) => name),
    ...commands.mock.calls.map(([name]) => name),
  ];
  expect(names.filter((name) => /lpop|share_key|lease/i.test(name))).toEqual([]);
  expect(probes).toHaveBeenCalled();
  vi.restoreAllMocks();
});

it('a 10 KB message is written once and read once', async () => {
  const { calls, bytes } = await relay(largeMessage(10_000));
  expect(calls).toEqual({ jobs_enqueue: 1, mget: 1, delivery_acquire: 1, jobs_ack: 1 });
  expect(bytes).toBeLessThan(17_000);
});

it('each part of a 1 MB message is written once and read once, outside of scripts', async () => {
  // The first large body has to load its script, so its job overtakes it and is sent again.
  await relay(largeMessage(100_000));
  const lines = Array.from({ length: 10_000 }, (_, at) => String(at).padEnd(98, '-'));
  const { calls, bytes } = await relay(`Subject: parts\r\n\r\n${lines.join('\r\n')}\r\n`);
  expect(calls).toEqual({
    set: 16,
    jobs_enqueue: 2,
    get: 16,
    delivery_acquire: 1,
    jobs_ack: 1,
    jobs_remove: 1,
  });
  expect(bytes).toBeLessThan(1_010_000);
  expect(provider.received.at(-1)!.text.match(/^\d+-+/gm)).toEqual(lines);
});

it('delivery skips delivery_acquire once the concurrency window has reached its maximum', async () => {
  await eventually('a message goes without delivery_acquire', async () => {
    const { calls } = await relay(largeMessage(1_000));
    return Object.keys(calls).join() === 'jobs_enqueue,jobs_ack,mget';
  });
});

it.skipIf(process.env.HELIOS_TEST_STORE)(
  'store writes from one event loop turn share one Raft log entry',
  async () => {
    const commitIndex = async (): Promise<number> =>
      Number((await raftInfo(server.port)).raft_commit_index);
    const write = (client: StoreClient): Promise<number> => {
      // The store has time to commit each command that has already been sent.
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 10);
      return client.incr('counter');
    };
    // Retry, because the node's heartbeat may add a log entry.
    await eventually('ten writes make one entry', async () => {
      const before = await commitIndex();
      await Promise.all(Array.from({ length: 10 }, () => store.run('incr', write)));
      return (await commitIndex()) === before + 1;
    });
  },
);
