// Checks the fate of every recipient against the ledger. The exceptions are the rows of "Duplicates
// and exceeded limits" in docs/operate/failures.md.

import type { MailEntry } from '../../../src/mail/queue/mail-entry.js';
import { isReportedByWebhook } from './fate-checks.js';
import { type Copy, mailboxState, REPORT_TAG, type Refusal, type Submission } from './ledger.js';
import type { HistoryEvent } from './store-view.js';
import { FINAL_EVENTS } from './waiting-checks.js';
import type { MailWorld } from './world.js';

/** A node counts as a peer if it has been running and reachable for this long. */
const STEADY_MS = 12_000;
/** An enqueue without an answer is repeated for 25 s. */
const UNKNOWN_COMMIT_MS = 24_000;

interface RecipientCase {
  readonly submission: Submission;
  readonly to: string;
  readonly copies: readonly Copy[];
  /** Those of the message and of its resends. */
  readonly events: readonly HistoryEvent[];
}

/** `failed` is what `helios-cli queue --state failed` lists. */
export function checkOutcomes(world: MailWorld, failed: readonly MailEntry[]): string[] {
  const { ledger } = world;
  // fate-checks.ts has the late bounces.
  const history = world.view.history().filter(({ late }) => !late);
  const violations = strayCopies(world);
  for (const tries of Map.groupBy(ledger.submissions, ({ tag }) => tag).values()) {
    const submission = asOneSubmission(world, tries);
    // A flush may cause "any of these, and lost mail".
    if (ledger.wasDisturbed(null, ['flush'], submission.startedAt)) continue;
    const own = history.filter(({ messageId }) => messageId === `${submission.tag}@app.test`);
    for (const to of world.mailboxesOf(submission.to)) {
      const events = own.filter((event) => event.to === to);
      const one = { submission, to, events, copies: ledger.copiesOf(submission.tag, to) };
      const problem = problemOf(world, one, failed);
      if (problem !== null) violations.push(`${problem}: ${submission.tag} for ${to}`);
    }
  }
  return violations;
}

/** All tries with one idempotency key may queue only one message between them. */
function asOneSubmission(world: MailWorld, tries: readonly Submission[]): Submission {
  const first = tries.find((one) => mayBeQueued(world, one)) ?? tries[0]!;
  const isAccepted = tries.some(({ result }) => result === 'accepted');
  return isAccepted ? { ...first, result: 'accepted' } : first;
}

function strayCopies(world: MailWorld): string[] {
  const { ledger } = world;
  return ledger.copies.flatMap(({ tag, from, to, text }) => {
    if (from === '' || tag === REPORT_TAG) return [];
    const submission = ledger.submissions.find(
      (one) => one.tag === tag && world.mailboxesOf(one.to).includes(to),
    );
    if (!submission) return `stray copy: ${tag} for ${to}`;
    const isIntact = text.slice(text.indexOf('\r\n\r\n') + 4) === submission.body;
    return isIntact ? [] : `damaged copy: ${tag} for ${to}`;
  });
}

function problemOf(
  world: MailWorld,
  one: RecipientCase,
  failed: readonly MailEntry[],
): string | null {
  const { submission, events, copies } = one;
  if (submission.result !== 'accepted' && events.length + copies.length === 0) return null;
  if (!mayBeQueued(world, submission)) return `queued although ${submission.result}`;
  const problem = historyProblem(world, one) ?? duplicateProblem(world, one);
  if (problem !== null) return problem;
  const last = events.findLast(({ type }) => FINAL_EVENTS.includes(type))!;
  if (last.type === 'bounced' || last.type === 'expired') {
    if (!mayFail(world, one, last)) return `${last.type} although deliverable (${last.reply})`;
    if (!isReported(world, one, failed)) return 'failed without a report';
  }
  const notices = new Set(noticesOf(world, one).map(({ tag }) => tag));
  const failures = events.filter(({ type }) => type === 'bounced' || type === 'expired');
  return notices.size > failures.length ? 'more bounces than failures' : null;
}

function mayBeQueued({ ledger }: MailWorld, submission: Submission): boolean {
  const { result, reply, process, startedAt, endedAt } = submission;
  if (result === 'accepted' || result === 'in doubt') return true;
  if (reply.startsWith('452 4.3.1')) {
    return ledger.lateEnqueues.some(
      (one) => one.process === process && one.at >= startedAt && one.at <= endedAt,
    );
  }
  const hasWaited = reply.startsWith('451') && endedAt - startedAt >= UNKNOWN_COMMIT_MS;
  const kinds = ['outage', 'partition', 'freeze'] as const;
  return hasWaited && ledger.wasDisturbed(process, kinds, startedAt, endedAt);
}

/** Each queue ID has one acceptance and one outcome. A running delivery may follow a deletion. */
function historyProblem(
  world: MailWorld,
  { submission, events, copies, to }: RecipientCase,
): string | null {
  const { ledger } = world;
  const tag = submission.keyIn === 'HTTP' ? submission.tag : undefined;
  if (events.some(({ tags }) => tags?.letter !== tag)) return 'an event has other tags';
  const ids = new Set(events.map(({ queueId }) => queueId));
  if (ids.size === 0) return 'missing from the history';
  for (const id of ids) {
    const own = events.filter(({ queueId }) => queueId === id);
    const types = own.map(({ type }) => type);
    const story = types
      .filter((type) => type === 'accepted' || FINAL_EVENTS.includes(type))
      .join(' ');
    if (!/^accepted (?:\w+|deleted delivered)$/.test(story)) return `history "${types.join(' ')}"`;
    const entry = own[0]!.entryId ?? id;
    const isDeleted = ledger.actions.some(
      ({ what, target }) => what === 'delete' && target === entry,
    );
    if (types.includes('deleted') && !isDeleted) return 'deleted by nobody';
    const mayDiscard = hasOptedOut(world, to) || maySkip(world, submission, to);
    if (types.includes('discarded') && !mayDiscard) return 'discarded without an opt-out';
  }
  const resends = ledger.actions.filter(({ what }) => what === 'resend').length;
  if (ids.size > 1 + resends) return 'queued twice';
  const deliveries = events.filter(({ type }) => type === 'delivered').length;
  if (deliveries > 1) return 'resent after its delivery';
  return deliveries > copies.length ? 'lost, although the history says delivered' : null;
}

function hasOptedOut({ ledger }: MailWorld, to: string): boolean {
  return (
    ledger.objectors.has(to) ||
    ledger.actions.some(({ what, target }) => what === 'suppress' && target === to)
  );
}

/** The sending API skips a suppressed recipient. suppression-checks.ts judges the list itself. */
export function maySkip(world: MailWorld, { keyIn }: Submission, to: string): boolean {
  if (keyIn !== 'HTTP') return false;
  const wasRefused = world.ledger.refusals.some((one) => one.to === to);
  return hasOptedOut(world, to) || mailboxState(to) === 'dead' || wasRefused;
}

/** Every copy but the one that the history knows needs a row of the failure table. */
function duplicateProblem(world: MailWorld, { copies, events }: RecipientCase): string | null {
  const isRecorded = events.some(({ type }) => type === 'delivered');
  const unexplained = copies.filter((copy, at) => !mayBeUnrecorded(world, copy, copies[at + 1]));
  if (unexplained.length > 1) return 'duplicate';
  if (unexplained.length === 0) return null;
  if (!isRecorded) return 'delivered, although the history denies it';
  // An earlier attempt can still end after a later one was recorded.
  return unexplained[0] === copies.at(-1) ? null : 'duplicate';
}

function mayBeUnrecorded({ ledger }: MailWorld, copy: Copy, next: Copy | undefined): boolean {
  const { process, at } = copy;
  const until = next?.at ?? at + 60_000;
  const wasHeld = ledger.actions.some(
    ({ what, from }) => what === 'hold' && from > at && from < until,
  );
  return (
    !copy.isAcknowledged ||
    ledger.wasDisturbed(process, ['exit', 'freeze', 'partition'], at - 50, until) ||
    (wasHeld && ledger.wasDisturbed(process, ['outage'], at, until))
  );
}

function mayFail(world: MailWorld, { submission, to }: RecipientCase, last: HistoryEvent): boolean {
  const { ledger, internet } = world;
  const { nextHopHost, maxAgeMs, retryScheduleMs } = world.node(1).files.config;
  const exists = nextHopHost !== null || internet.providers.has(to.split('@')[1]!);
  if (mailboxState(to) !== 'live' || submission.isSpam || !exists) return true;
  const failedAt = world.timeOf(last);
  // The last attempt of a blocked address ends with its refusal.
  if (last.type === 'expired' || failedAt - submission.startedAt >= maxAgeMs) {
    // Jitter can shorten a schedule by 10%.
    const lifeMs = Math.min(maxAgeMs, 0.9 * retryScheduleMs.reduce((sum, ms) => sum + ms));
    // Two minutes without faults are enough for every provider.
    return failedAt - submission.startedAt >= lifeMs && failedAt < world.healedAt + 120_000;
  }
  const refusal = ledger.refusals.findLast(
    (one) => one.at <= failedAt && (one.to === to || (one.to === '' && one.cause === 'account')),
  );
  if (refusal?.cause === 'account') return true;
  // Another message to this recipient may have got a different reply in the meantime.
  const isQuoted = (one: Refusal): boolean =>
    one.to === to && one.at <= failedAt && one.reply === last.reply;
  const quoted = ledger.refusals.filter(isQuoted);
  if (quoted.some(({ cause }) => cause === 'stale')) return true;
  // A server that denies the mailbox in clear words is believed, as Postfix believes it.
  if (quoted.some(({ at, reply }) => at >= submission.startedAt && /^550 5\.1\.1 /.test(reply)))
    return true;
  // A sick node that has no peer handles its mail as a single node does.
  // An attempt with many transactions records a refusal long after it came.
  const wasAlone = ({ cause, at }: Refusal): boolean =>
    (cause === 'listed' || cause === 'no reverse DNS') && !hasSteadyPeer(world, at, failedAt);
  if (refusal !== undefined && wasAlone(refusal)) return true;
  if (quoted.some((one) => one.at >= submission.startedAt && wasAlone(one))) return true;
  const isUnresolved = /does not exist|has no address/.test(last.reply ?? '');
  return isUnresolved && !hasSteadyPeer(world, refusal?.at ?? failedAt, failedAt);
}

function hasSteadyPeer({ machines, ledger }: MailWorld, from: number, to: number): boolean {
  const kinds = ['freeze', 'partition', 'outage', 'flush'] as const;
  return machines.some(
    ({ wasSick, runs }) =>
      !wasSick &&
      runs.some(
        ({ process, startedAt, endedAt }) =>
          (startedAt === 0 || startedAt < from - STEADY_MS) &&
          endedAt > to &&
          !ledger.wasDisturbed(process.name, kinds, from - STEADY_MS, to),
      ),
  );
}

/** The sender has a bounce. If that was impossible, the message is kept for an operator. */
function isReported(world: MailWorld, one: RecipientCase, failed: readonly MailEntry[]): boolean {
  const { ledger, view } = world;
  const notices = [...noticesOf(world, one), ...aliasNoticesOf(world, one)];
  if (notices.some(({ isRoutedBack }) => !isRoutedBack)) return true;
  if (isReportedByWebhook(world, one.submission, one.events)) return true;
  const hasLostBounce = view
    .history()
    .some(
      ({ from, to, type }) =>
        from === '' &&
        world.mailboxesOf([one.submission.from]).includes(to) &&
        type !== 'delivered' &&
        FINAL_EVENTS.includes(type),
    );
  if (!hasLostBounce && notices.length === 0) return false;
  const entries = one.events.map(({ entryId, queueId }) => entryId ?? queueId);
  const isKept = failed.some(({ id, kept }) => entries.includes(id) && kept?.to.includes(one.to));
  const isDismissed = ledger.actions.some(
    ({ what, target }) => what === 'delete' && entries.includes(target),
  );
  // A full store has no room for the copy.
  const hadNoRoom = ledger.wasDisturbed(null, ['full store'], one.submission.startedAt);
  return isKept || isDismissed || hadNoRoom;
}

/** The copies of the bounces about this recipient's failure. */
function noticesOf(world: MailWorld, { submission, to }: RecipientCase): Copy[] {
  return world.ledger.copies.filter(
    (copy) =>
      copy.from === '' &&
      world.mailboxesOf([submission.from]).includes(copy.to) &&
      copy.text.includes(`<${submission.tag}@app.test>`) &&
      copy.text.includes(`Final-Recipient: rfc822; ${to}\r\nAction: failed`),
  );
}

/** A login is told of the alias that it wrote to, in a bounce about the target's queue entry. */
function aliasNoticesOf(world: MailWorld, one: RecipientCase): Copy[] {
  const { submission, to, events } = one;
  if (submission.user === '') return [];
  const aliases = submission.to.filter((given) => world.mailboxesOf([given]).includes(to));
  const fields = events.map(({ entryId, queueId }) => `Queue-Id: ${entryId ?? queueId}\r\nArrival`);
  return aliases
    .flatMap((alias) => noticesOf(world, { ...one, to: alias }))
    .filter(({ text }) => fields.some((field) => text.includes(field)));
}
