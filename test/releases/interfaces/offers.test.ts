// What released versions offered is still there and means the same, or exceptions.txt has a reason.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { RELEASES } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { linesOf } from './list.js';
import { lossesIn, type Offer, readOffers } from './offer.js';

const DIRECTORY = join(REPOSITORY, 'test/releases/fixtures');

function read(name: string): string {
  return readFileSync(join(DIRECTORY, `${name}.txt`), 'utf8');
}

/** Reasons by what they are for. */
const exceptions = new Map(
  [...read('exceptions').matchAll(/^([^#\s].*)\n {2}(\S.*)$/gm)].map(([, loss, why]) => [
    loss,
    why,
  ]),
);
let present: readonly Offer[];

beforeAll(async () => {
  present = readOffers((await linesOf(REPOSITORY)).join('\n'));
});

it.each(RELEASES)('what %s offers', (version) => {
  const losses = lossesIn(readOffers(read(version)), present);
  expect(losses.filter((loss) => !exceptions.has(loss))).toEqual([]);
});

it('has a version that no release has', () => {
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  expect(RELEASES).not.toContain(version);
});

it('has no exception without need', () => {
  const losses = RELEASES.flatMap((version) => lossesIn(readOffers(read(version)), present));
  expect([...exceptions.keys()].filter((loss) => !losses.includes(loss!))).toEqual([]);
});

it('has only exceptions of the accepted kinds', () => {
  const latest = lossesIn(readOffers(read(RELEASES.at(-1)!)), present);
  for (const [loss, why] of exceptions) {
    expect(why, loss).toMatch(/^(?:Wrong result|Unsafe default|Superseded): /);
    if (why!.startsWith('Superseded')) expect(latest).not.toContain(loss);
  }
});
