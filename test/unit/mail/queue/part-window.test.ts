// The window of body parts follows the bandwidth, not the latency.

import { expect, it } from 'vitest';
import { PartWindow } from '../../../../src/mail/queue/part-window.js';

let now = 0;

/** Sends a full window, whose replies arrive after the given times. Returns the next size. */
async function send(window: PartWindow, replyMs: (part: number) => number): Promise<number> {
  const sentAt = now;
  const answers: (() => void)[] = [];
  const calls = Array.from({ length: window.size }, () =>
    window.measure(new Promise<void>((resolve) => answers.push(resolve))),
  );
  for (const [part, answer] of answers.entries()) {
    now = sentAt + replyMs(part);
    answer();
    await calls[part];
  }
  return window.size;
}

it('shrinks on a slow link, and grows once the link is fast', async () => {
  const window = new PartWindow({ monotonic: () => now });
  expect(await send(window, (part) => 200 * (part + 1))).toBe(5);
  for (const size of [10, 20, 32]) expect(await send(window, () => 5)).toBe(size);
});

it('stays large if each commit of the store is slow', async () => {
  const window = new PartWindow({ monotonic: () => now });
  expect(await send(window, (part) => (part === 0 ? 1_500 : 3_000))).toBe(32);
});
