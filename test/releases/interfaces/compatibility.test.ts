// Every released interface must still exist with the same meaning, unless exceptions.txt lists it.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { readPage } from '../../harness/manual.js';
import { RELEASES, type Release } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';
import { HAS_PROC } from '../../harness/system-features.js';
import { readExceptions } from '../exceptions.js';
import { type ApiEntry, breakingChanges, parseEntries } from './api-entry.js';
import { listInterfaces } from './list.js';
import { releasedList } from './released-lists.js';

/** Maps each accepted breaking change to its reason. */
const exceptions = new Map(
  readExceptions('interface').map(({ subject, reason }) => [subject, reason]),
);
const ACCEPTED_REASON = /^(?:Wrong result|Unsafe default|Superseded): /;
/** prom-client reads these metrics from /proc. */
const LINUX_METRIC = / metric process_(?:heap_bytes|max_fds|open_fds|virtual_memory_bytes)$/;
let current: readonly ApiEntry[];

function changesSince(release: Release): string[] {
  return breakingChanges(parseEntries(releasedList(release).join('\n')), current);
}

beforeAll(async () => {
  current = parseEntries((await listInterfaces(REPOSITORY)).join('\n'));
});

it.each(RELEASES)('keeps every interface of %s', (version) => {
  const changes = changesSince(version);
  const applicable = changes.filter((change) => HAS_PROC || !LINUX_METRIC.test(change));
  expect(applicable.filter((change) => !exceptions.has(change))).toEqual([]);
});

it('the package version differs from every released version', () => {
  const { version } = JSON.parse(readFileSync(join(REPOSITORY, 'package.json'), 'utf8'));
  expect(RELEASES).not.toContain(version);
});

it('exceptions.txt has no unused entries', () => {
  const changes = RELEASES.flatMap((version) => changesSince(version));
  expect([...exceptions.keys()].filter((change) => !changes.includes(change))).toEqual([]);
});

it('exceptions.txt gives only accepted kinds of reason', () => {
  const latest = changesSince(RELEASES.at(-1)!);
  for (const [change, why] of exceptions) {
    expect(why, change).toMatch(ACCEPTED_REASON);
    if (why.startsWith('Superseded')) expect(latest).not.toContain(change);
  }
  for (const { subject, reason } of [...readExceptions('behavior'), ...readExceptions('test')]) {
    const isInternalTest = /^\d/.test(subject) && reason.startsWith('Not public: ');
    if (!isInternalTest) expect(reason, subject).toMatch(ACCEPTED_REASON);
  }
});

it('the upgrade pages tell users about each changed behavior in exceptions.txt', () => {
  const pages = ['docs/operate/upgrade.md', 'docs/reference/older-releases.md'];
  const text = pages.map(readPage).join(' ').replace(/\s+/g, ' ');
  const behaviors = readExceptions('behavior').map(({ subject }) => subject);
  expect(behaviors).not.toEqual([]);
  expect(behaviors.filter((words) => !text.includes(words))).toEqual([]);
});
