// Which differences between mail nodes `doctor` reports.

import { expect, it } from 'vitest';
import type { ClusterNode } from '../../../../src/client/coordination/view.js';
import { differingSettingFindings } from '../../../../src/mail/diagnostics/setting-findings.js';
import { commonSettingDigests } from '../../../../src/mail/settings/common-settings.js';
import { mailConfigOf } from '../../../harness/settings.js';

function nodeWith(id: string, yaml: string, more = {}, state = 'active'): ClusterNode {
  const settings = commonSettingDigests(mailConfigOf(yaml));
  const facts = { delivers: true, version: '1', settings, ...more };
  return { id, state, facts } as unknown as ClusterNode;
}

const findingsFor = (...nodes: ClusterNode[]): string[] =>
  differingSettingFindings(nodes).map(({ what }) => what);
const routes = (...items: string[]): string => `next_hop: { routes: [${items.join()}] }`;
const webhook = (letter: string): string =>
  `history: { webhooks: [{ url: "https://a.test/", secret: ${letter.repeat(32)} }] }`;

it.each([
  ['next_hop.host', 'next_hop: { host: a.test }', ''],
  ['next_hop.routes', routes('"a.test:x.test"'), routes('"a.test:x.test:26"')],
  [
    'queue.retry_schedule',
    'queue: { retry_schedule: "1m,5m" }',
    'queue: { retry_schedule: "1m,5m,..." }',
  ],
  ['queue.max_size', 'queue: { max_size: 0 }', ''],
  ['queue.hold_causes', 'queue: { hold_causes: sender }', 'queue: { hold_causes: account }'],
  ['suppressions.enabled', 'suppressions: { enabled: true }', ''],
  ['history.webhooks', webhook('A'), webhook('B')],
])('names %s, and no value', (name, one, other) => {
  expect(findingsFor(nodeWith('a', one), nodeWith('b', other), nodeWith('c', other))).toEqual([
    `SMTP nodes differ in ${name}: (a) against (b, c)`,
  ]);
});

it.each([
  [
    'the order of routes',
    routes('"a.test:mx"', '"b.test:mx"'),
    routes('"b.test:mx"', '"a.test:mx"'),
  ],
  ['the spelling of a value', 'queue: { max_age: 7200m }', ''],
  ['logins', 'next_hop: { host: a.test, user: a, password: a }', 'next_hop: { host: a.test }'],
  ['key files', 'dkim: { keys: ["a.test:one:/a.pem"] }', 'dkim: { keys: ["a.test:two:/b.pem"] }'],
  [
    'source addresses and HELO names',
    routes('{ domain: a.test, host: mx, source_address: 192.0.2.1, helo: a.test }'),
    routes('{ domain: a.test, host: mx }'),
  ],
])('ignores %s', (_, one, other) => {
  expect(findingsFor(nodeWith('a', one), nodeWith('b', other))).toEqual([]);
});

it('ignores nodes that do not deliver, and those of other versions', () => {
  const yaml = 'next_hop: { host: a.test }';
  const others = [
    nodeWith('accepts', yaml, { delivers: false }),
    nodeWith('failed', yaml, {}, 'failed'),
    nodeWith('older', yaml, { settings: undefined }),
    nodeWith('newer', yaml, { version: '2' }),
  ];
  expect(findingsFor(nodeWith('a', ''), ...others)).toEqual([]);
});

it('compares the signed domains of the nodes that have taken outgoing mail', () => {
  const yaml = '{ dkim: { keys: ["a.test:one:/a.pem"] }, next_hop: { host: a.test } }';
  const signing = nodeWith('a', yaml, { has_submissions: true });
  const finding = 'SMTP nodes differ in dkim.keys: (a) against (b)';
  const acceptOnly = { delivers: false, has_submissions: true };
  expect(findingsFor(signing, nodeWith('b', '', acceptOnly))).toEqual([finding]);
  expect(findingsFor(signing, nodeWith('gateway', '', { delivers: false }))).toEqual([]);
  const delivering = nodeWith('b', 'next_hop: { host: a.test }', { has_submissions: true });
  expect(findingsFor(signing, delivering)).toEqual([finding]);
});
