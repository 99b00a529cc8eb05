// An HTTP server handles only so many large bodies at once.

import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it, onTestFinished } from 'vitest';
import { listenHttp } from '../../../src/platform/http/http.js';
import { eventually } from '../../harness/waiting.js';

const LARGE = 400_000;

/** A server with room for two large bodies, which answers large ones only after `gate` opens. */
async function startServer() {
  const gate = Promise.withResolvers<void>();
  const counts = { begun: 0, held: 0, mostHeld: 0 };
  const options = { host: '127.0.0.1', port: 0, bodyBytesMax: 2 * LARGE };
  const listener = await listenHttp(options, async (call) => {
    counts.begun += 1;
    const { length } = await call.body(10 * LARGE);
    if (length >= LARGE) {
      counts.held += 1;
      counts.mostHeld = Math.max(counts.mostHeld, counts.held);
      await gate.promise;
      counts.held -= 1;
    }
    return { status: 200, body: String(length) };
  });
  onTestFinished(() => listener.close());
  const url = `http://127.0.0.1:${listener.port}`;
  const post = async (bytes: number): Promise<number> =>
    Number(await (await fetch(url, { method: 'POST', body: 'x'.repeat(bytes) })).text());
  return { gate, counts, url, post };
}

it('lets further large bodies wait, but not small ones, and answers all of them', async () => {
  const { gate, counts, post } = await startServer();
  const uploads = Array.from({ length: 8 }, () => post(LARGE));
  await eventually('all uploads have begun', () => counts.begun === 8 && counts.held >= 2);
  expect(await post(60_000)).toBe(60_000);
  gate.resolve();
  expect(await Promise.all(uploads)).toEqual(Array(8).fill(LARGE));
  expect(counts.mostHeld).toBe(2);
});

it('frees the room of broken uploads, and admits a body that exceeds the budget', async () => {
  const { gate, counts, url, post } = await startServer();
  gate.resolve();
  const broken = Array.from({ length: 3 }, () => request(url, { method: 'POST' }));
  for (const upload of broken) upload.on('error', () => {}).write('x'.repeat(100_000));
  await eventually('all uploads have begun', () => counts.begun === 3);
  for (const upload of broken) upload.destroy();
  expect(await post(5 * LARGE)).toBe(5 * LARGE);
});

it('gives the room of a stalled upload to a waiting one, but spares a slow upload', async () => {
  const { gate, counts, url, post } = await startServer();
  const begin = () => {
    const upload = request(url, { method: 'POST', headers: { 'content-length': LARGE } });
    upload.write('x'.repeat(LARGE / 4));
    const status = once(upload, 'response').then(
      ([reply]) => (reply as IncomingMessage).statusCode,
    );
    return { upload: upload.on('error', () => {}), status };
  };
  const slow = begin();
  const stalled = begin();
  await eventually('both uploads have begun', () => counts.begun === 2);
  await post(1);
  const waiting = post(LARGE);
  let left = (LARGE * 3) / 4;
  for (; counts.held === 0 && left > 2000; left -= 2000) {
    slow.upload.write('x'.repeat(2000));
    await sleep(100);
  }
  expect(counts.held).toBe(1);
  gate.resolve();
  slow.upload.end('x'.repeat(left));
  expect(await Promise.all([stalled.status, slow.status, waiting])).toEqual([408, 200, LARGE]);
});
