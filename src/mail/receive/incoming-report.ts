// The part of a transaction that concerns a return domain. A report is always read, and is queued
// only for the recipients that pass the usual checks, unless it is in a loop. Other mail is
// never dropped.

import { reasonOf } from '../../base/errors.js';
import { NOT_NOW, type ReportEnvelope } from '../reports/report-handler.js';
import { REPORT_BYTES_MAX } from '../reports/status-report.js';
import { SmtpReply } from '../smtp-reply.js';
import type { MessageData, MessageOrigin } from './intake.js';
import type { ReceptionOptions } from './reception.js';

type ReportParts = Pick<
  ReceptionOptions,
  'reportHandler' | 'returnAddresses' | 'returnedMail' | 'log'
>;

const ONLY_REPORTS = new SmtpReply(
  550,
  '5.7.1 This address accepts only delivery status notifications and feedback reports',
);
const MAIL_LOOP = new SmtpReply(
  554,
  '5.4.6 Mail loop: this return address has no route to a mailbox',
);
/** Stops the intake from queueing a report. No client gets this reply. */
export const ONLY_READ = new SmtpReply(250, '2.0.0 The report was read');

export class IncomingReport {
  readonly #parts: ReportParts;
  /** Has the first recipient in a return domain. */
  readonly #envelope: ReportEnvelope;
  /** In lower case, since a repeated RCPT replaces an address in any case. */
  readonly #unforwarded = new Set<string>();
  readonly #chunks: Buffer[] = [];
  #bytes = 0;

  constructor(parts: ReportParts, envelope: ReportEnvelope) {
    this.#parts = parts;
    this.#envelope = envelope;
  }

  /** True if the data will be refused unless it is a report. */
  get isRequired(): boolean {
    return this.#envelope.from !== '' && this.#unforwarded.size > 0;
  }

  setForwarded(recipient: string, isForwarded: boolean): void {
    if (isForwarded) this.#unforwarded.delete(recipient.toLowerCase());
    else this.#unforwarded.add(recipient.toLowerCase());
  }

  isForwardedTo(recipient: string): boolean {
    return !this.#unforwarded.has(recipient.toLowerCase());
  }

  /** Passes the data on, and keeps its beginning for read(). */
  watch(data: MessageData): MessageData {
    return { chunks: this.#keepBeginning(data.chunks), abort: () => data.abort() };
  }

  /** Call after the end of the data. Resolves with null if the message is to be queued. */
  async read(origin: MessageOrigin): Promise<SmtpReply | null> {
    const { reportHandler, returnedMail, log } = this.#parts;
    const message = Buffer.concat(this.#chunks.splice(0));
    const result = await reportHandler.read(message, this.#envelope);
    if (result instanceof SmtpReply) return result;
    if (result === 'no report' && this.isRequired) return ONLY_REPORTS;
    try {
      // A second pass of other mail may be a release from the mailbox server's quarantine.
      if (result === 'no report') return (await this.#loops(message, origin, 2)) ? MAIL_LOOP : null;
      if (result === 'complaint' && this.#envelope.from !== '') {
        // Somebody may read complaints, so they go wherever other mail with a sender would.
        const isStopped = this.isRequired || (await this.#loops(message, origin, 2));
        return isStopped ? ONLY_READ : null;
      }
      if (!this.#endsHere(origin) && !(await this.#loops(message, origin, 1))) return null;
      await returnedMail.noteUnread(message);
      return ONLY_READ;
    } catch (error) {
      log.warn('Mail for a return address refused with 451', { reason: reasonOf(error) });
      return NOT_NOW;
    }
  }

  #endsHere({ envelope: { from, to }, clientIp, user }: MessageOrigin): boolean {
    if (from === '') return to.length === 0;
    // A client that may relay has passed RCPT as usual, but its report would only come back here.
    const { returnAddresses } = this.#parts;
    return to.every(
      (one) => returnAddresses.has(one) && !returnAddresses.mayForward(clientIp, user, one),
    );
  }

  /** With other recipients, the message is queued. Those in the loop then come back alone. */
  async #loops(message: Buffer, { envelope }: MessageOrigin, passesMax: number): Promise<boolean> {
    const { returnAddresses, returnedMail, log } = this.#parts;
    if (!envelope.to.every((to) => returnAddresses.mayComeBack(to))) return false;
    if ((await returnedMail.countPasses(message, envelope)) < passesMax) return false;
    log.info('Mail loop stopped; the return domain has no route to a mailbox', {
      to: envelope.to[0],
    });
    return true;
  }

  async *#keepBeginning(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      if (this.#bytes < REPORT_BYTES_MAX) this.#chunks.push(Buffer.from(chunk));
      this.#bytes += chunk.length;
      yield chunk;
    }
  }
}
