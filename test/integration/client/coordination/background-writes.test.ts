// `shared.set` in asynchronous mode, on a store whose scripts the test can hold back.

import { afterAll, afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { BackgroundWrites } from '../../../../src/client/coordination/background-writes.js';
import { Cluster } from '../../../../src/client/coordination/cluster.js';
import { SERVERS, type TestServer } from '../jobs/test-store.js';

const ASYNC = { mode: 'async' } as const;
const onError = vi.fn();
let server: TestServer;
let cluster: Cluster;

beforeAll(async () => {
  server = await SERVERS[0]![1]();
});
afterAll(() => server.close());
beforeEach(async () => {
  await server.store.redis.flushall();
  cluster = new Cluster(server.store, 'a', { onError });
});
afterEach(() => vi.restoreAllMocks());

const stored = (): Promise<string | null> => server.store.redis.get('helios:{cluster}:value:k');

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  let open = (): void => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}

/** Delays the next script, as a retry would, until the returned function is called. */
function holdNextWrite(): () => void {
  const { opened, open } = gate();
  const script = server.store.script.bind(server.store);
  vi.spyOn(server.store, 'script').mockImplementationOnce((...args) =>
    opened.then(() => script(...args)),
  );
  return open;
}

it('returns before the store has acknowledged, and reads its own write', async () => {
  const release = holdNextWrite();
  await cluster.shared.set('k', 'v', { ...ASYNC, ttlMs: 60_000 });
  const read = cluster.shared.get('k');
  expect(await stored()).toBeNull();
  release();
  expect(await read).toBe('v');
  expect(await server.store.redis.pttl('helios:{cluster}:value:k')).toBeGreaterThan(0);
});

it('keeps the writes of a key in order, and skips superseded values', async () => {
  const release = holdNextWrite();
  for (let value = 1; value <= 50; value++) await cluster.shared.set('k', String(value), ASYNC);
  const sum = cluster.shared.increment('k');
  expect(await stored()).toBeNull();
  release();
  expect(await sum).toBe(51);
  expect(server.store.script).toHaveBeenCalledTimes(3);
});

it('prints a warning about a failure that has no listener and no onError', async () => {
  const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const { shared } = new Cluster(server.store, 'b');
  await server.store.redis.acl('SETUSER', 'default', '-evalsha');
  await shared.set('k', 'v', ASYNC);
  await shared.flush();
  await server.store.redis.acl('SETUSER', 'default', '+@all');
  expect(emitWarning).toHaveBeenCalledWith(expect.stringContaining('NOPERM'), 'HeliosWarning');
});

it('reports a failure as an event, or to onError without a listener', async () => {
  await server.store.redis.acl('SETUSER', 'default', '-evalsha');
  const listener = vi.fn();
  cluster.shared.once('writeFailed', listener);
  for (const key of ['k', 'other']) {
    await cluster.shared.set(key, 'v', ASYNC);
    await cluster.shared.flush();
  }
  await server.store.redis.acl('SETUSER', 'default', '+@all');
  const error = expect.objectContaining({ message: expect.stringMatching(/^NOPERM/) });
  expect(listener.mock.calls).toEqual([[{ key: 'k', error }]]);
  expect(onError.mock.calls).toEqual([[error]]);
});

it('rejects invalid arguments immediately', async () => {
  await expect(cluster.shared.set('k', 'v', { ...ASYNC, ttlMs: 0 })).rejects.toThrow('ttlMs');
  await expect(cluster.shared.set('k', {} as string, ASYNC)).rejects.toThrow('expected a string');
});

it('finishes pending writes before it leaves', async () => {
  const release = holdNextWrite();
  await cluster.shared.set('k', 'v', ASYNC);
  const left = cluster.leave();
  await stored();
  expect(server.store.script).toHaveBeenCalledTimes(1);
  release();
  await left;
  expect(await stored()).toBe('v');
});

it('applies backpressure above 1,000 pending keys', async () => {
  const { opened, open } = gate();
  const writes = new BackgroundWrites(onError);
  for (let key = 0; key < 1_000; key++) await writes.add(String(key), () => opened);
  const added = writes.add('more', () => opened).then(() => 'added');
  expect(await Promise.race([added, server.store.redis.ping()])).toBe('PONG');
  open();
  expect(await added).toBe('added');
});
