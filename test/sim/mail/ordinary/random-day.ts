// Derives an ordinary day from a seed: a mailing to a list, and password resets during its retries.

import { Rng } from '../../../../src/store/base/rng.js';
import { Chance } from '../chance.js';
import { SMARTHOST } from '../settings.js';
import { WORDINGS } from '../wording.js';
import type { OrdinaryDay, PlannedMessage, Receiver } from './day.js';
import { plainDelayMs } from './plain-mta.js';

const HONEST_WORDINGS = WORDINGS.filter((wording) => wording !== 'misleading');
/** No period ends near a retry, where a few milliseconds would decide between two attempts. */
const HABITS: readonly Partial<Receiver>[] = [
  {},
  { greylistMs: 30_000, wording: 'postscreen' },
  { greylistMs: 300_000 },
  { greylistMs: 1_800_000 },
  { firstMx: 'down' },
  { firstMx: 'silent' },
  { downMs: 200_000 },
  { downMs: Infinity },
];
/** The model has no connection limit, and a destination starts with five connections. */
const SLOW_RECIPIENTS_MAX = 5;

export function randomDay(seed: number): OrdinaryDay {
  const chance = new Chance(new Rng(seed));
  const hasSmarthost = chance.of(0.35);
  const receivers = [1, 2, 3].map(
    (number): Receiver => ({
      domain: `p${number}.test`,
      wording: chance.pick(HONEST_WORDINGS),
      ...(number > 1 && !hasSmarthost && chance.pick(HABITS)),
    }),
  );
  const { addresses, sporadic } = randomList(chance, receivers);
  const gapMs = chance.pick([50, 300, 600]);
  const breakMs = chance.pick([0, 40_000]);
  const half = addresses.length / 2;
  const messages: PlannedMessage[] = [];
  while (addresses.length > 0) {
    const to = addresses.splice(0, chance.pick([1, 1, 1, 1, 3]));
    const at = messages.length * gapMs + (addresses.length < half ? breakMs : 0);
    messages.push({ at, from: 'news@app.test', to });
  }
  const jitter = chance.between(0, 99) / 100;
  let at = messages.at(-1)!.at + 1_000;
  for (const attempt of [0, 1, 2]) {
    at += plainDelayMs(attempt, jitter);
    if (attempt < 2 && chance.of(0.5)) continue;
    messages.push({ at, from: 'accounts@app.test', to: [`reset${attempt}@p1.test`] });
  }
  return {
    nodes: chance.between(1, 3),
    receivers,
    ...(hasSmarthost && { smarthost: { domain: SMARTHOST, wording: receivers[0]!.wording } }),
    messages,
    sporadic,
    jitter,
  };
}

function randomList(chance: Chance, receivers: readonly Receiver[]) {
  const typoRate = chance.pick([0, 0.1, 0.4]);
  const deadRate = chance.pick([0.05, 0.3, 0.5]);
  const sporadicRate = chance.pick([0, 0.05, 0.2]);
  const addresses: string[] = [];
  const sporadic = new Map<string, number>();
  let slowCount = 0;
  for (let number = chance.between(25, 45); number > 0; number -= 1) {
    if (chance.of(typoRate)) {
      addresses.push(`user${number}@typo${number}.test`);
      continue;
    }
    const { domain, firstMx, greylistMs } = chance.pick(receivers);
    if (firstMx === 'silent' && ++slowCount > SLOW_RECIPIENTS_MAX) continue;
    const existing = chance.of(0.06) ? chance.pick(['full', 'busy']) : 'user';
    const to = `${chance.of(deadRate) ? 'dead' : existing}${number}@${domain}`;
    addresses.push(to);
    if (greylistMs === undefined && chance.of(sporadicRate))
      sporadic.set(to, chance.pick([1, 1, 2]));
  }
  return { addresses, sporadic };
}
