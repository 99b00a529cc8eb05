// Checks that readers can find what they search for, and that the pages stay readable as text.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PAGES, readPage } from '../harness/manual.js';
import { REPOSITORY } from '../harness/repository.js';

it.each([
  ['sharding', 'operate/sharding'],
  ['failover', 'operate/failures'],
  ['replication', 'start/concepts'],
  ['quorum', 'start/concepts'],
  ['rate limit', 'mail/rate-limits'],
  ['high availability', 'operate/failures'],
  ['point-in-time recovery', 'operate/backup'],
  ['migration', 'migrate/redis'],
  ['throughput', 'reference/performance'],
  ['latency', 'reference/performance'],
  ['load balancer', 'use/load-balancer'],
  ['dead-letter', 'jobs/queues'],
  ['troubleshooting', 'operate/troubleshooting'],
  ['rolling upgrade', 'operate/upgrade'],
  ['rollback', 'operate/upgrade'],
  ['disaster recovery', 'operate/disaster-recovery'],
  ['split brain', 'operate/failures'],
  ['sizing', 'deploy/sizing'],
  ['consistency', 'use/consistency'],
  ['mTLS', 'deploy/tls'],
])('"%s" is in the index and in a heading of %s', (term, page) => {
  expect(readPage('docs/README.md')).toMatch(new RegExp(term, 'i'));
  expect(readPage(`docs/${page}.md`)).toMatch(new RegExp(`^#+ .*${term}`, 'im'));
});

it('every example alert has a runbook', () => {
  const alerts = readPage('examples/monitoring/alerts.yml').match(/(?<=- alert: )\w+/g)!;
  const runbooks = readPage('docs/operate/alerts.md').match(/(?<=^## ).*/gm)!;
  expect(runbooks.sort()).toEqual(alerts.sort());
});

it('the repository paths that pages name exist', () => {
  const paths = PAGES.flatMap(
    (page) => readPage(page).match(/(?<=`)(?:src|test|examples|bin)\/[\w./-]+(?=`)/g) ?? [],
  );
  expect(paths).not.toEqual([]);
  expect(paths.filter((path) => !existsSync(join(REPOSITORY, path)))).toEqual([]);
});

it('lines have at most 120 characters, except in reference tables', () => {
  const long = [...PAGES, 'CHANGELOG.md'].flatMap((page) =>
    readPage(page)
      .split('\n')
      .filter((line) => !(page.startsWith('docs/reference/') && line.startsWith('|')))
      .filter((line) => line.length > 120),
  );
  expect(long).toEqual([]);
});
