// Which calls for large bodies are in flight at once.

import { expect, it, vi } from 'vitest';
import type { JobStore } from '../../../../src/client/jobs/store.js';
import { BodyStore } from '../../../../src/mail/queue/bodies.js';

/** Each part holds its own number. */
function countingBodies() {
  const asked: string[] = [];
  const script = vi.fn(async () => '+');
  const store = {
    async bytes(key: string) {
      asked.push(key);
      return Buffer.from(key.slice(key.lastIndexOf(':') + 1));
    },
    command: async () => 'OK',
    script,
  } as unknown as JobStore;
  return { asked, script, bodies: new BodyStore(store, { prefix: 'test:' }) };
}

it('reads 1 MB ahead, and keeps the parts in order', async () => {
  const { asked, bodies } = countingBodies();
  const ahead: number[] = [];
  for await (const part of bodies.read({ id: 'a', parts: 40 })) {
    expect(Number(part)).toBe(ahead.length);
    ahead.push(asked.length - ahead.length - 1);
  }
  expect([ahead.length, ahead[0], Math.max(...ahead)]).toEqual([40, 15, 16]);
  expect(Math.min(...ahead.slice(0, 30))).toBeGreaterThanOrEqual(8);
});

it('shares the windows among many messages', async () => {
  const { asked, bodies } = countingBodies();
  for (let at = 0; at < 200; at += 1) await bodies.read({ id: `m${at}`, parts: 40 }).next();
  expect(asked.length).toBeLessThan(3 * 200);

  expect(bodies.putWindow).toBe(32);
  const puts = Array.from({ length: 32 }, (_, part) =>
    bodies.put('a', part, Buffer.alloc(1), 1_000),
  );
  expect(bodies.putWindow).toBe(1);
  await Promise.all(puts);
  expect(bodies.putWindow).toBe(32);
});

it('keeps a body without waiting for its parts, but reports their failure', async () => {
  const { script, bodies } = countingBodies();
  const full = new Error('OOM');
  const storing = vi.waitUntil(() => script.mock.calls.length > 0).then(() => Promise.reject(full));
  await expect(bodies.keep({ id: 'a', parts: 2, jobs: 1 }, 1_000, storing)).rejects.toBe(full);
});

it('keeps a body again if the first call has overtaken a part', async () => {
  const { script, bodies } = countingBodies();
  let isStored = false;
  script.mockImplementation(async () => (isStored ? '+' : '?'));
  const storing = vi.waitUntil(() => script.mock.calls.length > 0).then(() => (isStored = true));
  await bodies.keep({ id: 'a', parts: 2, jobs: 1 }, 1_000, storing);
  expect(script).toHaveBeenCalledTimes(2);
});
