// Handles the reports that arrive for a return domain. One that quotes the token of a delivery
// becomes a `bounced` or a `complained` event. The others are listed separately.

import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import type { MailEvent, MailEventData } from '../history/history-types.js';
import type { HistoryRecorder } from '../history/recorder.js';
import type { SuppressionGuard } from '../lists/suppression-guard.js';
import type { ReportTokens } from '../message/report-token.js';
import { timeOfQueueId } from '../queue/queue.js';
import { SmtpReply } from '../smtp-reply.js';
import { type Complaint, type ComplaintMatch, matchComplaint } from './complaint-match.js';
import type { CountedReports } from './counted-reports.js';
import type { PurgeTimes } from './purge-times.js';
import {
  addressKey,
  failuresIn,
  type LateFailure,
  matchReport,
  type ReportMatch,
} from './report-match.js';
import {
  type FeedbackReport,
  isAutomatic,
  type ParsedReport,
  parseReport,
  type StatusReport,
} from './status-report.js';

/** `ignored`: a report of a delay or of success, or about the mail of a purged login. */
export const REPORT_RESULTS = [
  'matched',
  'repeated',
  'ignored',
  'unmatched',
  'unreadable',
] as const;
export type ReportResult = (typeof REPORT_RESULTS)[number];

export interface ReportHandlerParts {
  readonly config: {
    readonly historySubjects: boolean;
    readonly nodeId: string;
  };
  readonly history: HistoryRecorder;
  readonly tokens: ReportTokens;
  readonly counted: CountedReports;
  readonly purges: PurgeTimes;
  readonly suppressions: SuppressionGuard | null;
  readonly onReport: (result: ReportResult) => void;
  /** Called on one node, once, for each late bounce and complaint. */
  readonly onRecorded: (event: MailEventData) => void;
  readonly clock: Clock;
  readonly log: Logger;
}

export interface ReportEnvelope {
  /** Empty for the null sender. */
  readonly from: string;
  /** The address in a return domain. */
  readonly to: string;
  /** The IP address of the sending server. */
  readonly client: string;
}

type ReportKind = 'report' | 'complaint' | 'no report';

/** A nearby gateway can report a failure before its 250 reply has been recorded. */
const EARLY_PAUSES_MS = [100, 400, 1_500];
/** A lookup may read the history's whole index, and any client can cause one. */
const CONCURRENT_LOOKUPS = 4;
export const NOT_NOW = new SmtpReply(
  451,
  '4.3.0 The report cannot be processed now, try again later',
);

export class ReportHandler {
  readonly #parts: ReportHandlerParts;
  readonly #lookups = concurrencyLimit(CONCURRENT_LOOKUPS);

  constructor(parts: ReportHandlerParts) {
    this.#parts = parts;
  }

  /**
   * Resolves with a reply if the client has to try again. Mail from the null sender always counts
   * as a report. Never rejects.
   */
  async read(message: Buffer, envelope: ReportEnvelope): Promise<ReportKind | SmtpReply> {
    const { onReport, log } = this.#parts;
    const hasSender = envelope.from !== '';
    if (hasSender && !isAutomatic(message)) return 'no report';
    try {
      const report = await parseReport(message);
      if (hasSender && report.is === 'unreadable') return 'no report';
      const result = await this.#handle(report, envelope);
      if (result === 'early') return NOT_NOW;
      onReport(result);
      return report.is === 'feedback' ? 'complaint' : 'report';
    } catch (error) {
      log.warn('Report refused with 451', { reason: reasonOf(error) });
      return NOT_NOW;
    }
  }

  async #handle(report: ParsedReport, envelope: ReportEnvelope): Promise<ReportResult | 'early'> {
    if (report.is === 'unreadable') {
      this.#listUnmatched(report, envelope, report.reason);
      return 'unreadable';
    }
    if (report.is === 'report' && failuresIn(report).length === 0) return 'ignored';
    if (await this.#isAboutPurgedMail(report)) return 'ignored';
    let { match, events } = await this.#match(report);
    for (const ms of EARLY_PAUSES_MS) {
      if (match.is !== 'early') break;
      await pause(this.#parts.clock, ms);
      ({ match, events } = await this.#match(report));
    }
    if (match.is === 'unmatched') this.#listUnmatched(report, envelope, match.reason);
    if (match.is !== 'matched') return match.is;
    const recording =
      'failures' in match
        ? match.failures.map((one) =>
            this.#once({ event: one.event, routedTo: one.event.to }, events, () =>
              this.#recordFailure(one, envelope),
            ),
          )
        : match.complaints.map((one) => this.#once(one, events, () => this.#recordComplaint(one)));
    return (await Promise.all(recording)).includes(true) ? 'matched' : 'repeated';
  }

  async #isAboutPurgedMail(report: StatusReport | FeedbackReport): Promise<boolean> {
    const { tokens, purges } = this.#parts;
    for (const quoted of report.tokens) {
      const user = tokens.open(quoted)?.user;
      if (user && (await purges.isPurgedSince(user, timeOfQueueId(quoted.queueId)))) return true;
    }
    return false;
  }

  /** `events` are those of the matched message. */
  async #match(
    report: StatusReport | FeedbackReport,
  ): Promise<{ match: ReportMatch | ComplaintMatch; events: readonly MailEvent[] }> {
    const { history, tokens } = this.#parts;
    let match: ReportMatch | ComplaintMatch = { is: 'unmatched', reason: 'it quotes no token' };
    for (const quoted of report.tokens) {
      const token = { ...quoted, sealed: tokens.open(quoted) };
      const events = await this.#lookups(() => history.eventsOf(token.queueId));
      match =
        report.is === 'report'
          ? matchReport(report, token, events)
          : matchComplaint(report, token, events);
      if (match.is !== 'unmatched') return { match, events };
      if (quoted.seal !== '' && !tokens.hasKey) throw new Error('the report key is not loaded');
    }
    return { match, events: [] };
  }

  /** Records and counts an event, unless that has been done. Resolves with false for a repeat. */
  async #once(
    { event, routedTo, among }: Omit<Complaint, 'maySuppress'>,
    events: readonly MailEvent[],
    record: () => Promise<void>,
  ): Promise<boolean> {
    const { counted, history, onRecorded, log } = this.#parts;
    if (await counted.has(event)) return false;
    // An earlier attempt may have failed after its write.
    const isRecorded = events.some((one) => isSameReport(one, event));
    const unnamed = among && (await counted.nextUnnamed(event, among));
    if (unnamed === null && !isRecorded) return false;
    if (!isRecorded) await record();
    // The reporter need not wait for this call, which outlasts an outage.
    history
      .withRoom(() => counted.add(event))
      .then(async (isNew) => {
        if (!isNew) return;
        onRecorded({ ...event, to: routedTo });
        if (unnamed) await counted.add(unnamed);
      })
      .catch((error: unknown) => {
        log.warn('Report not counted', { id: event.queueId, reason: reasonOf(error) });
      });
    return !isRecorded;
  }

  async #recordComplaint({ event, maySuppress }: Complaint): Promise<void> {
    const { config, history, suppressions, log } = this.#parts;
    const { queueId: id, to, user, reply = '' } = event;
    // The event comes last, because it turns the reporter's next attempt into a repeat.
    if (maySuppress)
      await history.withRoom(async () => suppressions?.addComplaint(to, user, reply));
    await history.writeReported({ ...event, node: config.nodeId });
    log.info('Complaint', { id, to, type: event.feedbackType });
  }

  async #recordFailure({ event, refusal }: LateFailure, envelope: ReportEnvelope): Promise<void> {
    const { config, history, suppressions, log } = this.#parts;
    const { queueId: id, from, to, status, reply } = event;
    try {
      await history.writeReported({ ...event, node: config.nodeId });
    } finally {
      // A write without a reply may have happened, and the next report would then be a repeat.
      if (refusal !== null) {
        const facts = { isOwn: true, envelope: { from }, rewrittenFrom: envelope.to };
        void suppressions?.learn(facts, [refusal]);
      }
    }
    log.info('Late bounce', { id, to, status, reply });
  }

  #listUnmatched(report: ParsedReport, { from, to, client }: ReportEnvelope, reason: string): void {
    const { config, history } = this.#parts;
    const [failure] = report.is === 'report' ? failuresIn(report) : [];
    const claim = claimOf(report);
    history.append([
      {
        type: 'unmatched',
        queueId: '',
        from,
        to,
        messageId: report.is === 'unreadable' ? undefined : report.messageId,
        subject: config.historySubjects ? report.subject : undefined,
        node: config.nodeId,
        client,
        status: failure?.status,
        reply: claim === '' ? reason : `${reason}; ${claim}`,
      },
    ]);
  }
}

function isSameReport(one: MailEventData, other: MailEventData): boolean {
  const isSameKind = one.late === other.late && one.feedbackType === other.feedbackType;
  return (
    isSameKind && one.reportId === other.reportId && addressKey(one.to) === addressKey(other.to)
  );
}

function claimOf(report: ParsedReport): string {
  if (report.is === 'feedback') {
    const who = report.addresses[0] ?? 'an unnamed recipient';
    return `it is feedback of the type ${report.feedbackType} from ${who}`;
  }
  const [failure] = report.is === 'report' ? failuresIn(report) : [];
  if (failure === undefined) return '';
  return `it says that ${failure.finalAddress} failed: ${failure.diagnostic || failure.status}`;
}
