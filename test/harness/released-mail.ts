// A mail queue written by version 0.1.0. `test/releases/fixtures/0.1.0-mail.jsonl` holds the keys
// of a real queue as Redis commands; only the large message was shortened.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY } from './repository.js';

export const LEGACY_MAIL_IDS = {
  /** Not tried yet. */
  waits: '0my0v3z9l1x9fek3bonv8z',
  /** Not tried yet; has a three-part body and two recipients. */
  large: '0my0v3zxp1y3wuuj8rmksd',
  /** Delivered to one recipient, refused for another, and deferred for later1@example.net. */
  part: '0my0v3teb382a5gdgs50qe',
  deferred: '0my0v3tzl0ehl6mrgo36ve',
  /** Its node was killed while delivering it. */
  active: '0my0v3v9e26vuf5pmckp1u',
  failed: '0my0v3ul508uk1417pfku1',
} as const;

/** When the fixture was captured. */
const CAPTURED_AT = 1_798_074_465_000;

/** Writes the queue as if it had been captured at `time`. All messages are due a minute later. */
export async function writeLegacyMail(
  redis: { call(name: string, ...args: string[]): Promise<unknown> },
  time: number,
): Promise<void> {
  const shift = time - CAPTURED_AT;
  const text = readFileSync(join(REPOSITORY, 'test/releases/fixtures/0.1.0-mail.jsonl'), 'utf8');
  const shifted = text.replace(
    /\b17980744\d{5}\b|\b17980745\d{5}\b/g,
    (ms) => `${Number(ms) + shift}`,
  );
  const commands = shifted
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as string[]);
  await Promise.all(commands.map(([name = '', ...args]) => redis.call(name, ...args)));
}
