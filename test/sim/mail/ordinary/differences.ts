// Lists where Helios has done worse than the plain MTA. There are two exemptions: a pause after
// failed connections, and blame for a node that got three sporadic refusals in a row.

import type { Copy, Refusal } from '../ledger.js';
import type { LoggedEvent } from '../machine.js';
import type { MailWorld } from '../world.js';
import type { PlainOutcome } from './plain-mta.js';

const LATER_MS_MAX = 5_000;
const SPORADIC_RUN_LENGTH = 3;
const DEAD_RUN_LENGTH = 5;
/** Replies that are further apart belong to transactions that did not overlap. */
const TRANSACTION_MS = 500;
const OLD_MAIL = /^warning: \d+ messages? waiting for over an hour/;
const FAILED_CONNECTION = /ECONNREFUSED/;

function logged({ machines }: MailWorld, start: string): LoggedEvent[] {
  return machines.flatMap((one) => one.logged).filter(({ event }) => event.startsWith(start));
}

function pauses(world: MailWorld): string[] {
  return logged(world, 'Delivery paused').map(
    ({ fields }) => `${fields.destination}: ${fields.reason}`,
  );
}

/** True if a node has paused the domain after failed connections. */
function wasUnreachable(world: MailWorld, domain: string | undefined): boolean {
  if (domain === undefined) return false;
  return pauses(world).some((pause) => FAILED_CONNECTION.test(pause) && pause.includes(domain));
}

export function deliveryDifferences(world: MailWorld, outcomes: readonly PlainOutcome[]): string[] {
  const needless = pauses(world).filter((pause) => !FAILED_CONNECTION.test(pause));
  const differences = outcomes.flatMap(({ from, to, fate, at }) => {
    const copy = world.ledger.copies.find((one) => one.from === from && one.to === to);
    const mail = `mail from ${from} to ${to}`;
    if (fate !== 'delivered') return copy ? `delivered, not ${fate}: ${mail}` : [];
    if (copy === undefined) return `not delivered: ${mail}`;
    if (copy.at <= at + LATER_MS_MAX) return [];
    if (!wasUnreachable(world, to.split('@')[1]))
      return `late: ${mail}, by ${Math.round((copy.at - at) / 1_000)} s`;
    world.ledger.count('exempt delay');
    return [];
  });
  return [...differences, ...needless.map((pause) => `paused: ${pause}`)];
}

/** `findings` are all that `doctor` has reported in the course of the run. */
export function blameDifferences(world: MailWorld, findings: readonly string[]): string[] {
  const verdicts = logged(world, 'Only this node fails').map(
    ({ process, fields }) => `SMTP node ${process} calls itself sick: ${fields.reason}`,
  );
  const isConnectionPause = (text: string): boolean =>
    wasUnreachable(world, /mail delivery (?:is paused|fails) for .*?(\w+\.test)/.exec(text)?.[1]);
  // An old list really has too many bounces, and checks.ts verifies that finding.
  const alarms = findings.filter(
    (one) => !isConnectionPause(one) && !OLD_MAIL.test(one) && !one.includes('% bounces'),
  );
  return [...verdicts, ...alarms].flatMap((text) => {
    const blamed = world.machines.find(({ name }) => text.includes(`SMTP node ${name}`));
    if (!blamed || !hadSporadicRun(world, blamed.run!.process.name)) return `blame: ${text}`;
    world.ledger.count('exempt blame');
    return [];
  });
}

function hadSporadicRun(world: MailWorld, process: string): boolean {
  const own = world.ledger.refusals.filter(
    (one) => one.cause === 'sporadic' && one.process === process,
  );
  return own.some((refusal) => runLength(world, refusal, own, 0) >= SPORADIC_RUN_LENGTH);
}

/** Counts the addresses of `refusals` between the node's deliveries before and after `refusal`. */
function runLength(
  world: MailWorld,
  refusal: Refusal,
  refusals: readonly Refusal[],
  marginMs: number,
): number {
  const { process, provider, at } = refusal;
  const isThere = ({ to }: Copy): boolean => world.nextHop(to.split('@')[1]!).name === provider;
  // A bounce says nothing about the mail of other senders.
  const copies = world.ledger.copies.filter(
    (one) => one.process === process && one.from !== '' && isThere(one),
  );
  const from = copies.findLast((one) => one.at < at - marginMs)?.at ?? 0;
  const until = copies.find((one) => one.at > at + marginMs)?.at ?? Infinity;
  const run = refusals.filter(
    (one) => one.provider === provider && one.at > from - marginMs && one.at < until + marginMs,
  );
  return new Set(run.map(({ to }) => to)).size;
}

/** Only a run of dead addresses, or the refusal of a backup MX, may need the second mailing. */
export function firstSuppressionDifferences(
  world: MailWorld,
  expected: ReadonlySet<string>,
  listed: readonly string[],
): string[] {
  const dead = world.ledger.refusals.filter(({ cause }) => cause === 'dead');
  const mayBeDoubted = (refusal: Refusal): boolean =>
    refusal.isFromBackup || runLength(world, refusal, dead, TRANSACTION_MS) >= DEAD_RUN_LENGTH;
  return [...expected]
    .filter((to) => !listed.includes(to) && !dead.some((one) => one.to === to && mayBeDoubted(one)))
    .map((to) => `not suppressed by the first mailing: ${to}`);
}

export function suppressionDifferences(
  expected: ReadonlySet<string>,
  listed: readonly string[],
): string[] {
  return [
    ...[...expected].filter((to) => !listed.includes(to)).map((to) => `not suppressed: ${to}`),
    ...listed.filter((to) => !expected.has(to)).map((to) => `wrongly suppressed: ${to}`),
  ];
}
