// Every released interface must still exist with the same meaning, unless exceptions.txt lists it.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { RELEASES } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { linesOf } from './list.js';
import { type ApiEntry, breakingChanges, parseEntries } from './offer.js';

const DIRECTORY = join(REPOSITORY, 'test/releases/fixtures');

function read(name: string): string {
  return readFileSync(join(DIRECTORY, `${name}.txt`), 'utf8');
}

/** Maps each accepted breaking change to its reason. */
const exceptions = new Map(
  [...read('exceptions').matchAll(/^([^#\s].*)\n {2}(\S.*)$/gm)].map(([, loss, why]) => [
    loss,
    why,
  ]),
);
let present: readonly ApiEntry[];

beforeAll(async () => {
  present = parseEntries((await linesOf(REPOSITORY)).join('\n'));
});

it.each(RELEASES)('keeps every interface of %s', (version) => {
  const losses = breakingChanges(parseEntries(read(version)), present);
  expect(losses.filter((loss) => !exceptions.has(loss))).toEqual([]);
});

it('the package version differs from every released version', () => {
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  expect(RELEASES).not.toContain(version);
});

it('exceptions.txt has no unused entries', () => {
  const losses = RELEASES.flatMap((version) =>
    breakingChanges(parseEntries(read(version)), present),
  );
  expect([...exceptions.keys()].filter((loss) => !losses.includes(loss!))).toEqual([]);
});

it('exceptions.txt gives only accepted kinds of reason', () => {
  const latest = breakingChanges(parseEntries(read(RELEASES.at(-1)!)), present);
  for (const [loss, why] of exceptions) {
    expect(why, loss).toMatch(/^(?:Wrong result|Unsafe default|Superseded): /);
    if (why!.startsWith('Superseded')) expect(latest).not.toContain(loss);
  }
});
