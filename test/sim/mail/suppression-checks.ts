// Checks the suppression list against what the receivers have really said.

import { decodeSuppression } from '../../../src/mail/address/suppression-entry.js';
import { type Copy, type Ledger, mailboxState, REPORT_SENDER, type Refusal } from './ledger.js';
import { NAMESPACE } from './settings.js';
import type { MailWorld } from './world.js';

const RUN_LENGTH = 5;
/** A node learns of an acceptance only at the end of the transaction. */
const TRANSACTION_MS = 2_000;
const UNKNOWN_MAILBOX = /^550 5\.1\.1 /;
const SICKNESSES: readonly string[] = ['listed', 'no reverse DNS'];

export function checkSuppressions(world: MailWorld, suppressed: readonly string[]): string[] {
  const { ledger } = world;
  const optedOut = ledger.actions
    .filter(({ what }) => what === 'suppress')
    .map((one) => one.target)
    .concat([...ledger.objectors]);
  const wrong = suppressed.filter(
    (to) => mailboxState(to) !== 'dead' && !optedOut.includes(to) && !mayBeMisled(world, to),
  );
  const missing = world.view
    .history()
    .filter(({ late }) => !late)
    .filter(
      ({ type, from, reply = '' }) =>
        type === 'bounced' && from && from !== REPORT_SENDER && UNKNOWN_MAILBOX.test(reply),
    )
    .filter(({ to }) => mailboxState(to) === 'dead' && !suppressed.includes(to))
    .filter(({ to }) => !mayHaveForgotten(ledger) && !mayBeDoubted(ledger, to))
    .filter(({ to }) => !wasOverruled(world, to));
  return [
    ...wrong.map((to) => `suppression: the mailbox ${to} exists`),
    ...missing.map(({ to }) => `suppression: the dead mailbox ${to} is not listed`),
    ...checkComplaints(world),
  ];
}

/** A complaint has one event, and lists its recipient only for the login that sent the message. */
function checkComplaints(world: MailWorld): string[] {
  const { ledger, store, view } = world;
  const members = store.call('zrange', `${NAMESPACE}{cluster}:lists:suppressions`, 0, -1);
  const misplaced = (members as string[])
    .map(decodeSuppression)
    .filter(({ source, address, login }) => {
      const hasSent = ledger.submissions.some(
        ({ user, to }) => (user || ':none') === login && world.mailboxesOf(to).includes(address),
      );
      return source === 'complaint' ? !hasSent : login !== undefined;
    })
    .map(({ address, login }) => `suppression: ${address} is listed for ${login ?? 'everybody'}`);
  const complaints = view
    .history()
    .filter(({ type }) => type === 'complained')
    .map(
      ({ queueId, to, feedbackType, reportId = to }) =>
        `${feedbackType} about ${queueId} by ${reportId}`,
    );
  const repeated = ledger.wasDisturbed(null, ['flush'])
    ? []
    : complaints.filter((one, at) => complaints.indexOf(one) < at);
  return [...misplaced, ...repeated.map((one) => `complaint: a second event for ${one}`)];
}

function mayHaveForgotten(ledger: Ledger): boolean {
  return ledger.wasDisturbed(null, ['flush', 'full store']) || ledger.counts.has('crash');
}

function unknownMailboxes(ledger: Ledger): Refusal[] {
  return ledger.refusals.filter(({ reply }) => UNKNOWN_MAILBOX.test(reply));
}

function isAlike(one: Refusal, other: Refusal): boolean {
  const textOf = ({ reply, to }: Refusal): string => reply.replace(to, '');
  return one.provider === other.provider && textOf(one) === textOf(other);
}

/** A dead mailbox goes unlisted if its refusal looks like the false ones. */
function mayBeDoubted(ledger: Ledger, to: string): boolean {
  const all = unknownMailboxes(ledger);
  return all
    .filter((own) => own.to === to)
    .some((own) => {
      const alike = new Set(all.filter((one) => isAlike(one, own)).map((one) => one.to));
      return own.isFromBackup || own.cause !== 'dead' || alike.size >= RUN_LENGTH;
    });
}

/**
 * A peer that delivers a message for which a node was refused shows that the node is sick. That
 * withdraws the node's suppressions since its own last delivery at the destination.
 */
function wasOverruled(world: MailWorld, to: string): boolean {
  const { ledger } = world;
  const own = unknownMailboxes(ledger).findLast((one) => one.to === to);
  if (own === undefined) return false;
  // The only rule for limits that a run can have joins all providers into one destination.
  const isOneDestination = world.node(1).files.config.destinations.length > 0;
  const copies = ledger.copies.filter(
    (copy) => isOneDestination || providerOf(world, copy) === own.provider,
  );
  const nextDelivery = copies.find(
    ({ process, at, isAcknowledged }) => process === own.process && at > own.at && isAcknowledged,
  );
  // The store may learn of the node's delivery after the peer's.
  const until = (nextDelivery?.at ?? Infinity) + TRANSACTION_MS;
  // An outage delays the peer's report until the store is back.
  const outages = ledger.disturbances.filter(({ kind }) => kind === 'outage');
  const reportedAt = (at: number): number =>
    outages.find(({ from, to }) => from < at + TRANSACTION_MS && to > at)?.to ?? at;
  return copies
    .filter(
      ({ process, at }) => process !== own.process && reportedAt(at) > own.at - TRANSACTION_MS,
    )
    .some((copy) => copy.at < until && wasRefusedFor(world, own.process, copy));
}

/** Greylisting and other deferrals that every node gets say nothing about this one. */
function wasRefusedFor(world: MailWorld, process: string, copy: Copy): boolean {
  const { refusals, submissions } = world.ledger;
  const submittedAt = submissions.find(({ tag }) => tag === copy.tag)?.startedAt ?? 0;
  return refusals
    .filter((one) => one.process === process && one.at >= submittedAt && one.at <= copy.at)
    .filter(({ reply, cause }) => reply.startsWith('5') || SICKNESSES.includes(cause))
    .some(({ to, provider }) => (to ? to === copy.to : provider === providerOf(world, copy)));
}

function providerOf(world: MailWorld, { to }: Copy): string {
  return world.nextHop(to.split('@')[1]!).name;
}

/** An isolated false refusal cannot be told from a true one, nor can one that is repeated. */
function mayBeMisled(world: MailWorld, to: string): boolean {
  const { ledger } = world;
  const lies = unknownMailboxes(ledger).filter(({ isFromBackup }) => !isFromBackup);
  const own = lies.filter((one) => one.to === to);
  if (own.length === 0) return false;
  if (ledger.wasDisturbed(null, ['flush', 'full store', 'outage', 'partition', 'freeze', 'exit']))
    return true;
  const { provider, at } = own.at(-1)!;
  const copies = ledger.copies.filter((copy) => providerOf(world, copy) === provider);
  const hasCopyIn = (from: number, until: number): boolean =>
    copies.some((copy) => copy.at > from && copy.at < until + TRANSACTION_MS);
  if (own.length > 1 && hasCopyIn(own[0]!.at, at)) return true;
  const wasDelivered = copies.some(
    (copy) =>
      copy.to === to &&
      copy.isAcknowledged &&
      !copy.isAtBackup &&
      copy.at < own[0]!.at - TRANSACTION_MS,
  );
  const bounced = world.view.history().filter(({ type, from }) => type === 'bounced' && from);
  const run = lies.filter(
    (one) =>
      isAlike(one, own.at(-1)!) &&
      !hasCopyIn(Math.min(one.at, at) - TRANSACTION_MS, Math.max(one.at, at)) &&
      bounced.some((event) => event.to === one.to && event.reply === one.reply),
  );
  return !wasDelivered && new Set(run.map((one) => one.to)).size < RUN_LENGTH;
}
