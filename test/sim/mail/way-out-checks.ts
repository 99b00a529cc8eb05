// A working recipient expires only if no permitted address had room and a willing server. The model
// knows the manual's figures for a new address, and none of the nodes' logic.

import type { MailWorld } from './world.js';

export interface Source {
  readonly address: string;
  readonly warmsUp: boolean;
  /** A node has the address, the operator lets it send, and the server takes its mail. */
  readonly isUsable: boolean;
}

export interface Routes {
  readonly own: readonly Source[];
  readonly overflow?: Source | undefined;
}

export const HOUR_MS = 3_600_000;
/** A new address may send to 100 recipients a day, and run an hour ahead. */
const PER_HOUR = 100 / 24;
/** What may leave at once: at most, from an untroubled address, and after the budget was halved. */
const SHARE = { most: 6, usual: 5, least: 3 };

/** For one mailing to `domain`. `isRefused` tells the recipients that no address could reach. */
export function checkWayOut(
  world: MailWorld,
  { own, overflow }: Routes,
  domain: string,
  isRefused: (to: string) => boolean = () => false,
): string[] {
  const { transmissions, refusals } = world.ledger;
  const isOfMailing = ({ to }: { to: string }): boolean => to.endsWith(`@${domain}`);
  const failures = world.view
    .history()
    .filter((event) => isOfMailing(event) && /bounced|expired/.test(event.type));
  const lost = failures.filter(({ to }) => !isRefused(to)).length;
  const offers = [...transmissions, ...refusals].filter(
    (one) => isOfMailing(one) && own.some(({ address }) => address === one.address),
  );
  const violations: string[] = [];
  const wayOut = (what: string): number =>
    violations.push(`way out: ${lost} working recipients have expired, although ${what}`);

  const usable = own.filter(({ isUsable }) => isUsable);
  // The budget of the last hour may come too late.
  const hours = world.node(1).files.config.maxAgeMs / HOUR_MS - 1;
  const room = usable.reduce(
    (sum, { warmsUp }) => sum + (warmsUp ? Math.max(SHARE.least, hours * PER_HOUR) : Infinity),
    0,
  );
  const tried = offers.filter((one) => usable.some(({ address }) => address === one.address));
  // Throttled mail keeps its place, so each of its attempts takes room. Other retries take none.
  const isThrottled = (one: object): boolean => 'cause' in one && one.cause === 'throttled author';
  const reached =
    tried.filter(isThrottled).length +
    new Set(tried.filter((one) => !isThrottled(one)).map(({ to }) => to)).size;
  if (lost > 0 && reached < Math.floor(room))
    wayOut(`their pool had room for ${Math.floor(room)}, and tried ${reached}`);

  if (overflow === undefined || !own.every(({ warmsUp }) => warmsUp)) return violations;
  // What an address has tried before its pause returns later, and may get another hour's share.
  const withinBudget = 2 * SHARE.most * (own.length - usable.length);
  if (overflow.isUsable && lost > withinBudget) wayOut('the overflow pool was open to them');

  const hasOverflowed = transmissions.some(
    (one) => isOfMailing(one) && one.address === overflow.address,
  );
  const wasStopped = world.ledger.actions.some(({ what }) => what === 'set budget');
  const wasRefused = refusals.some(({ cause }) => cause === 'listed' || cause === 'throttled');
  const share = wasRefused ? SHARE.least : SHARE.usual;
  if (hasOverflowed && !wasStopped && offers.length + failures.length < share)
    violations.push('overflow: it has taken mail that was within the budget');
  return violations;
}
