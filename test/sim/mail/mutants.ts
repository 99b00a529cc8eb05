// Faults that the simulator has to find, as patches of the sources. main.mjs applies them to its
// bundle. `from` occurs exactly once in its file, which mail.test.ts checks.

export interface MailMutant {
  readonly name: string;
  /** Path below src/. */
  readonly file: string;
  readonly from: string;
  readonly to: string;
  /** A part of the name of the scenario that catches it. Without it, only seeds are tried. */
  readonly scenario?: string;
}

const REPORT_MATCH = 'mail/reports/report-match.ts';
const POLICY = 'client/connection/call-policy.ts';
const DELIVERY = 'mail/deliver/delivery.ts';
const HANDOVER = 'mail/deliver/peer-handover.ts';

/** Each of these reverts a mail fix of 0.7.0. */
const REVERTED_FIXES: readonly MailMutant[] = [
  {
    name: 'failover-refuses-mail',
    file: POLICY,
    from: 'this.waiting = this.#view({ repeatMs: deadlineMs });',
    to: 'this.waiting = this.#view({ repeatMs: 0 });',
    scenario: 'only a pause',
  },
  {
    name: 'enqueue-in-doubt-is-given-up',
    file: POLICY,
    from: '{ repeatMs: deadlineMs, unknownMs }',
    to: '{ repeatMs: deadlineMs }',
    scenario: 'enqueue in doubt',
  },
  {
    name: 'outcome-is-given-up',
    file: POLICY,
    from: 'this.owedFor(Number.POSITIVE_INFINITY)',
    to: 'this.owedFor(deadlineMs)',
    scenario: 'outlasts a lease',
  },
  {
    name: 'releases-and-refunds-are-sent-once',
    file: POLICY,
    from: '{ repeatMs: ms, isOwed: true }',
    to: '{ repeatMs: Number.isFinite(ms) ? 0 : ms, isOwed: true }',
    scenario: 'is refunded',
  },
  {
    name: 'expired-lease-has-no-grace',
    file: 'client/jobs/shared-leases.ts',
    from: 'const RECLAIM_GRACE_MS = 5_000;',
    to: 'const RECLAIM_GRACE_MS = 0;',
    scenario: 'outlasts a lease',
  },
  {
    name: 'final-dot-ignores-the-lease',
    file: 'mail/deliver/attempt.ts',
    from: 'beforeEnd: () => confirmLease(job).catch(rememberAndThrow),',
    to: '',
    scenario: 'frozen beyond its lease',
  },
  {
    name: 'silence-limit-is-fixed',
    file: 'client/connection/silence-limit.ts',
    from: 'this.#maxMs = Math.max(minMs, maxMs);',
    to: 'this.#maxMs = minMs;',
    scenario: 'a slow store',
  },
  {
    name: 'correction-of-a-deletion-is-given-up',
    file: 'mail/history/recorder.ts',
    from: 'const { store, owed = store, namespace } = this.#options;',
    to: 'const { store: owed, namespace } = this.#options;',
    scenario: 'deleted message',
  },
  {
    name: 'failed-mail-is-not-kept',
    file: DELIVERY,
    from: 'if (failed.length > 0) await keepFailed(',
    to: 'if (false) await keepFailed(',
    scenario: 'kept for a resend',
  },
  {
    name: 'listed-node-bounces-its-mail',
    file: HANDOVER,
    from: 'if (candidates.length === 0 ||',
    to: 'if (true ||',
    scenario: 'is blocklisted',
  },
  {
    name: 'sick-node-keeps-trying',
    file: HANDOVER,
    from: 'const obstacle = health.obstacle(to);',
    to: 'const obstacle = null;',
    scenario: 'is cut off',
  },
  {
    name: 'cured-node-never-returns',
    file: 'mail/deliver/node-health.ts',
    from: 'if (await this.#options.canConnect(target)) this.noteSuccess(target);',
    to: '',
    scenario: 'is without DNS',
  },
  {
    name: 'one-resolver-decides-on-a-domain',
    file: 'mail/deliver/dispatcher.ts',
    from: 'error instanceof LookupError || (permit === null && error.code === 0)',
    to: 'permit === null && error.code === 0',
    scenario: 'second resolver',
  },
  {
    name: 'slots-last-as-long-as-jobs',
    file: 'mail/deliver/worker.ts',
    from: 'Math.min(Math.ceil(leaseMs), SLOT_LEASE_MS)',
    to: 'Math.ceil(leaseMs)',
    scenario: 'a hung node',
  },
  {
    name: 'dead-mailbox-at-microsoft-is-missed',
    file: 'mail/deliver/reply-causes.ts',
    from: 'text: /recipient address rejected: access denied/,',
    to: 'text: /^$/,',
    scenario: 'only dead mailboxes',
  },
  {
    name: 'flush-goes-unreported',
    file: 'mail/lists/shared-lists.ts',
    from: 'await this.#watchForFlush();',
    to: '',
    scenario: 'a flush',
  },
];

/** Each of these breaks a rule by which outcomes decide. */
const OUTCOME_RULES: readonly MailMutant[] = [
  {
    name: 'private-addresses-count-as-equal',
    file: 'mail/lists/sending-profile.ts',
    from: "addresses.includes('') ? settings.nodeId : ''",
    to: "''",
    scenario: 'behind NAT',
  },
  {
    name: 'unexplained-refusal-is-final',
    file: HANDOVER,
    from: "hintOf(one) !== 'explained'",
    to: "hintOf(one) === 'node'",
    scenario: 'behind NAT',
  },
  {
    name: 'try-of-a-sick-node-counts',
    file: HANDOVER,
    from: '!sickSources.includes(source)',
    to: 'true',
    scenario: 'does not count',
  },
  {
    name: 'second-tries-never-stop',
    file: HANDOVER,
    from: 'record.isRefusedEverywhere(classes, candidates)',
    to: 'false',
    scenario: 'stop for an hour',
  },
  {
    name: 'spam-gets-a-second-try',
    file: 'mail/deliver/refusal-hint.ts',
    from: "if (stage === 'message') return 'explained';",
    to: "if (stage === 'message') return 'unexplained';",
    scenario: 'is offered once',
  },
  {
    name: 'any-node-retries',
    file: HANDOVER,
    from: 'if (reserved !== null) return reserved;',
    to: '',
    scenario: 'no more attempts than one',
  },
  {
    name: 'deferred-mail-gets-no-trial',
    file: 'mail/deliver/deferred-mail.ts',
    from: 'message.startTrial(others)',
    to: 'false',
    scenario: 'delays no mail',
  },
  {
    name: 'deferred-mail-stays-with-a-sick-node',
    file: 'mail/deliver/deferred-mail.ts',
    from: 'health.isRefusedAt(failure.to)',
    to: 'false',
    scenario: 'delays no mail',
  },
  {
    name: 'lone-message-stays-with-a-sick-node',
    file: HANDOVER,
    from: 'isStuck ? 0 :',
    to: 'false ? 0 :',
    scenario: 'after 15 minutes',
  },
  {
    name: 'throttling-at-mail-needs-a-hint',
    file: 'mail/deliver/reply-causes.ts',
    from: "stage === 'mail' || causeOf",
    to: 'causeOf',
    scenario: 'narrowest scope',
  },
  {
    name: 'refused-retries-never-pause',
    file: 'mail/deliver/dispatcher.ts',
    from: 'throttle !== undefined &&',
    to: 'false &&',
    scenario: 'refused for 15 minutes',
  },
  {
    name: 'recent-delivery-casts-no-doubt',
    file: 'mail/lists/suppression-guard.ts',
    from: 'else this.#pending.push({ ...outcome, overruled: facts.refusedFrom });',
    to: '',
    scenario: 'hourly limit',
  },
  {
    name: 'refusals-are-never-alike',
    file: 'mail/lists/suppression-store.ts',
    from: 'update(words.join())',
    to: 'update(address)',
    scenario: 'hourly limit',
  },
  {
    name: 'backup-mx-suppresses',
    file: 'mail/deliver/mailbox-verdicts.ts',
    from: 'counts && !isBackup',
    to: 'counts',
    scenario: 'stale backup',
  },
  {
    name: 'bulk-resend-overrides-suppressions',
    file: 'mail/queue/resend-admission.ts',
    from: '!isById || !isOwnBounce',
    to: '!isOwnBounce',
    scenario: 'a resend obeys',
  },
  {
    name: 'resend-ignores-disabled-logins',
    file: 'mail/queue/resend-admission.ts',
    from: 'await this.#isDisabled(facts.user)',
    to: 'false',
    scenario: 'a resend obeys',
  },
  {
    name: 'flush-of-an-empty-queue-is-reported',
    file: 'store/commands/keys/flushed-mail.ts',
    from: 'if (count > 0)',
    to: 'if (count >= 0)',
    scenario: 'an erased queue',
  },
  {
    name: 'flushed-queue-leaves-no-marker',
    file: 'store/commands/keys/flushed-mail.ts',
    from: 'if (count > 0)',
    to: 'if (false)',
    scenario: 'an erased queue',
  },
];

const OTHER_FAULTS: readonly MailMutant[] = [
  {
    name: 'first-domain-deletes-the-shared-body',
    file: 'mail/queue/bodies.ts',
    from: 'body.jobs > 1 &&',
    to: 'false &&',
    scenario: 'its second domain',
  },
  {
    name: 'quota-admits-one-more',
    file: 'mail/limits/limit.ts',
    from: '    max,\n',
    to: '    max: max + 1,\n',
    scenario: 'whole quota',
  },
  {
    name: 'deferral-keeps-delivered-recipients',
    file: DELIVERY,
    from: 'factsFor(facts, waiting)',
    to: 'facts',
  },
  {
    name: 'bounce-is-not-enqueued',
    file: 'mail/queue/queue.ts',
    from: 'return bounce === null ? {} :',
    to: 'return true ? {} :',
  },
  {
    name: 'untried-recipients-are-dropped',
    file: 'mail/deliver/attempt.ts',
    from: 'at < recipients.length; at += size',
    to: 'at < recipients.length; at += size + 1',
  },
  {
    name: 'session-limit-bounces-mail',
    file: 'mail/deliver/smtp/next-hop.ts',
    from: 'if (isReused && !sending.dataStarted && !this.#closed) return false;',
    to: '',
    scenario: 'a healthy world',
  },
  {
    name: 'no-reset-between-transactions',
    file: 'mail/deliver/smtp/next-hop.ts',
    from: 'open.needsReset = !sending.dataStarted;',
    to: '',
  },
  {
    name: 'dots-are-not-stuffed',
    file: 'mail/deliver/smtp/data-writer.ts',
    from: 'socket.write(stuffer.add(chunk))',
    to: 'socket.write((stuffer.add(chunk), chunk))',
  },
  {
    name: 'every-refusal-suppresses',
    file: 'mail/lists/unknown-user.ts',
    from: "=== 'dead mailbox'",
    to: "!== 'other'",
  },
  {
    name: 'suppressions-are-not-checked',
    file: 'mail/lists/suppression-guard.ts',
    from: 'return entry && replyFor(entry);',
    to: 'return null;',
    scenario: 'only dead mailboxes',
  },
  {
    name: 'login-is-not-tested-after-an-outage',
    file: 'client/connection/store.ts',
    from: 'this.#loginCheck?.retryNow();',
    to: '',
    scenario: 'wrong login',
  },
  {
    name: 'greylisted-recipients-go-to-a-peer',
    file: HANDOVER,
    from: 'this.#awaitsGreylisting(judged))',
    to: 'false)',
    scenario: 'waits for the greylisted',
  },
  {
    name: 'concurrent-resends-are-both-recorded',
    file: 'mail/queue/resend.ts',
    from: 'this.#running.get(id) ??',
    to: '',
    scenario: 'concurrent resends',
  },
  {
    name: 'backup-mx-overrules-a-deferral',
    file: 'mail/deliver/smtp/next-hop.ts',
    from: 'answers.withEarlierDeferrals(answer)',
    to: 'answer',
    scenario: 'primary has greylisted',
  },
  {
    name: 'bounce-gives-up-in-an-outage',
    file: 'mail/deliver/notices.ts',
    from: "attempt.head('owed')",
    to: 'attempt.head()',
    scenario: 'outage before the bounce',
  },
  {
    name: 'second-transaction-skips-the-lease-check',
    file: 'mail/deliver/attempt.ts',
    from: 'the check.\n        this.awaitsFinalReply = false;',
    to: '',
    scenario: 'reloads after a freeze',
  },
  {
    name: 'broken-resolver-bounces-greylisted-mail',
    file: HANDOVER,
    from: 'this.#withoutFalseDenial(ended)',
    to: 'ended.result',
    scenario: 'broken resolver bounces nothing',
  },
  {
    name: 'one-denial-bounces-deferred-mail',
    file: HANDOVER,
    from: '!wasReached && !awaitsPeer',
    to: '!awaitsPeer',
    scenario: 'one denial',
  },
  {
    name: 'worker-leaves-its-timers',
    file: 'mail/deliver/worker.ts',
    from: 'for (const timer of this.#timers) timer.cancel();',
    to: '',
  },
  {
    name: 'failed-mail-is-never-purged',
    file: 'mail/deliver/worker.ts',
    from: 'const count = await queue.purge();',
    to: 'const count = 0;',
  },
];

const REPORT_FAULTS: readonly MailMutant[] = [
  {
    name: 'any-token-counts',
    file: REPORT_MATCH,
    from: 'tokenHash === token.hash',
    to: 'tokenHash !== undefined',
    scenario: 'a forged report',
  },
  {
    name: 'delay-counts-as-a-failure',
    file: REPORT_MATCH,
    from: "action === 'failed'",
    to: "action !== 'delivered'",
    scenario: 'a forged report',
  },
  {
    name: 'shared-token-suppresses',
    file: REPORT_MATCH,
    from: 'token.recipients === 1 && ',
    to: '',
    scenario: 'cannot suppress another',
  },
  {
    name: 'repeated-report-is-recorded',
    file: REPORT_MATCH,
    from: '!known.has(event.to)',
    to: 'true',
    scenario: 'a repeated report',
  },
  {
    name: 'concurrent-reports-are-recorded',
    file: 'mail/history/recorder.ts',
    from: "createHash('sha1')",
    to: "createHash('sha1').update(entropyOf(store).uuid())",
    scenario: 'a repeated report',
  },
  {
    name: 'early-report-is-dropped',
    file: REPORT_MATCH,
    from: 'return isAnyPending(report, events)',
    to: 'return false',
    scenario: 'overtakes the reply',
  },
  {
    name: 'late-bounce-does-not-suppress',
    file: 'mail/reports/late-bounces.ts',
    from: 'if (refusal !== null) {',
    to: 'if (false) {',
    scenario: 'a late bounce reaches',
  },
  {
    name: 'return-domain-opens-a-relay',
    file: 'mail/receive/transaction.ts',
    from: 'refusal === null && !isOnlyRead',
    to: 'true',
    scenario: 'a late bounce reaches',
  },
  {
    name: 'bounce-does-not-wait',
    file: 'mail/queue/queue.ts',
    from: 'delayMs: WEBHOOK_WAIT_MS',
    to: 'delayMs: 0',
    scenario: 'after an hour',
  },
  {
    name: 'one-acknowledgement-cancels-a-bounce',
    file: 'mail/queue/waiting-bounces.ts',
    from: 'if (facts.awaitedEvents > 1) {',
    to: 'if (false) {',
    scenario: 'after an hour',
  },
  {
    name: 'rejected-event-cancels-a-bounce',
    file: 'mail/history/webhook-endpoint.ts',
    from: "events.filter((_, at) => results[at]!.is === 'sent')",
    to: 'events',
    scenario: 'after an hour',
  },
  {
    name: 'acknowledged-mail-stays-kept',
    file: 'mail/queue/waiting-bounces.ts',
    from: 'await queue.kept.release(original, id);',
    to: '',
    scenario: 'a webhook replaces',
  },
];

export const MUTANTS: readonly MailMutant[] = [
  ...REVERTED_FIXES,
  ...OUTCOME_RULES,
  ...OTHER_FAULTS,
  ...REPORT_FAULTS,
];
