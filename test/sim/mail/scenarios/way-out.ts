// The stories of way-out-run.ts with fixed plans, and the mail that no new key may sign.

import assert from 'node:assert/strict';
import { USERS } from '../settings.js';
import {
  NEWS_KEY,
  signaturesIn,
  type WayOutPlan,
  WayOutStory,
  wayOutSite,
} from '../way-out-run.js';
import type { Scenario } from './scenario.js';

const PLAIN: WayOutPlan = {
  nodes: 1,
  addresses: 1,
  warmsUp: true,
  hasOverflow: true,
  trouble: 'none',
  troubled: 1,
  step: 'MAIL',
  messages: 20,
  fullMailboxes: 0,
  hasReturnPath: false,
  hasLateKey: false,
  isOverflowTroubled: false,
};

const PLANS: Readonly<Record<string, Partial<WayOutPlan>>> = {
  'a blocked pool overflows beyond its budget': { trouble: 'listed', messages: 32 },
  'a pool without an address overflows beyond its budget': { trouble: 'missing' },
  'mail returns from a blocked overflow pool': { trouble: 'listed', isOverflowTroubled: true },
  'mail returns from a throttled overflow pool': { trouble: 'throttled', isOverflowTroubled: true },
  'mail waits for no overflow pool without an address': {
    trouble: 'missing',
    isOverflowTroubled: true,
  },
  'full mailboxes leave the budget to first attempts': { hasOverflow: false, fullMailboxes: 4 },
  'waiting mail is signed with a new key': { hasOverflow: false, messages: 12, hasLateKey: true },
  'a throttled domain holds no other domain of its login': {
    trouble: 'throttled author',
    hasReturnPath: true,
  },
  'a throttled return domain holds all its mail': {
    trouble: 'throttled return path',
    hasReturnPath: true,
  },
};

function storyOf([name, changes]: [string, Partial<WayOutPlan>]): Scenario {
  const plan = { ...PLAIN, ...changes };
  return {
    name: `way out: ${name}`,
    options: wayOutSite(plan),
    story: (world) => new WayOutStory(world, plan).tell(),
  };
}

export const WAY_OUT_SCENARIOS: readonly Scenario[] = [
  ...Object.entries(PLANS).map(storyOf),
  {
    name: 'way out: mail from outside stays unsigned',
    options: { nodes: 1, settings: { smtp: { mynetworks: [], relay_domains: ['b.test'] } } },
    async story(world) {
      const machine = world.node(1);
      machine.files = { ...machine.files, dkimKeys: [NEWS_KEY] };
      machine.reload();
      world.provider('b.test');
      await world.advance('1s');
      const from = `news@${NEWS_KEY.domain}`;
      world.submit({ from, to: ['outside@b.test'] });
      world.submit({ from, to: ['own@b.test'], user: USERS[0] });
      await world.settle('1m');
      const signatures = world.ledger.copies.map(({ to, text }) => [to, signaturesIn(text)]);
      assert.deepEqual(Object.fromEntries(signatures), { 'outside@b.test': 0, 'own@b.test': 1 });
    },
  },
];
