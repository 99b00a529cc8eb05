// Reads and writes fixtures/interfaces.txt, which holds the interface lists of all releases. Each
// distinct entry stands once, below a heading that names the releases that have it.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { RELEASES, type Release } from '../../harness/releases.js';
import { REPOSITORY } from '../../harness/repository.js';

const FILE = join(REPOSITORY, 'test/releases/fixtures/interfaces.txt');
const HEADING = '\n\n## ';

export function releasedList(release: Release): string[] {
  const [, ...sections] = readFileSync(FILE, 'utf8').trimEnd().split(HEADING);
  const list = sections.flatMap((section) => {
    const [releases = '', ...entries] = section.split('\n');
    return releases.split(' ').includes(release) ? entries : [];
  });
  if (list.length === 0) throw new Error(`${FILE} has no list of ${release}`);
  return list;
}

/** Adds or replaces the list of one release. */
export function recordList(recorded: Release, list: readonly string[]): void {
  const lists = RELEASES.map(
    (release) => new Set(release === recorded ? list : releasedList(release)),
  );
  const sections = new Map<string, string>();
  for (const entry of new Set(lists.flatMap((entries) => [...entries]).sort())) {
    const releases = RELEASES.filter((_, at) => lists[at]!.has(entry)).join(' ');
    sections.set(releases, `${sections.get(releases) ?? releases}\n${entry}`);
  }
  const [comment] = readFileSync(FILE, 'utf8').split(HEADING);
  const sorted = [...sections.values()].sort(new Intl.Collator('en', { numeric: true }).compare);
  writeFileSync(FILE, `${[comment, ...sorted].join(HEADING)}\n`);
}
