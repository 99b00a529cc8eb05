// Ordinary days that come near the rules for rare faults. Helios has to match the plain MTA.

import type { OrdinaryDay, PlannedMessage } from '../ordinary/day.js';
import { dayScenario } from '../ordinary/day-run.js';
import { SMARTHOST } from '../settings.js';
import type { Scenario } from './scenario.js';

const TIDY_DAY: OrdinaryDay = {
  nodes: 1,
  receivers: [{ domain: 'b.test', wording: 'postfix' }],
  messages: [],
  sporadic: new Map(),
  jitter: 0.5,
};
const TYPOS = Array.from({ length: 10 }, (_, index) => `ann@typo${index}.test`);

function mailing(addresses: readonly string[], startAt = 0): PlannedMessage[] {
  return addresses.map((to, index) => ({
    at: startAt + index * 1_000,
    from: 'news@app.test',
    to: [to],
  }));
}

function listOf(kinds: string): string[] {
  return kinds.split(' ').map((kind, index) => `${kind}${index}@b.test`);
}

export const ORDINARY_DAY_SCENARIOS: readonly Scenario[] = [
  dayScenario('ordinary day: a smarthost defers mistyped domains', {
    ...TIDY_DAY,
    smarthost: { domain: SMARTHOST, wording: 'postfix' },
    messages: [
      ...mailing(TYPOS.slice(0, 5)),
      ...mailing(TYPOS.slice(5), 40_000),
      // Just after the third retries.
      { at: 21 * 60_000 + 47_000, from: 'accounts@app.test', to: ['reset@b.test'] },
    ],
  }),
  dayScenario('ordinary day: a receiver answers 451 once', {
    ...TIDY_DAY,
    nodes: 2,
    messages: mailing(listOf('user user user user user user unlucky')),
    sporadic: new Map([['unlucky6@b.test', 1]]),
  }),
  dayScenario('ordinary day: postscreen greylists each node', {
    ...TIDY_DAY,
    nodes: 3,
    receivers: [{ domain: 'b.test', wording: 'postscreen', greylistMs: 30_000 }],
    messages: mailing(listOf('user user user user user user')),
  }),
  dayScenario('ordinary day: an old list has five dead addresses in a row', {
    ...TIDY_DAY,
    messages: mailing(listOf('dead user dead user dead dead dead dead dead user')),
  }),
  dayScenario('ordinary day: the first MX never answers', {
    ...TIDY_DAY,
    receivers: [{ domain: 'b.test', wording: 'postfix', firstMx: 'silent' }],
    messages: mailing(listOf('user dead user')),
  }),
];
