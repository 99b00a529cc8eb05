// The part of a transaction that concerns a return domain. A report is always read, and is queued
// only for the recipients that pass the usual checks. Other mail is never dropped.

import type { LateBounces, ReportEnvelope } from '../reports/late-bounces.js';
import { REPORT_BYTES_MAX } from '../reports/status-report.js';
import { SmtpReply } from '../smtp-reply.js';
import type { MessageData } from './intake.js';

const ONLY_REPORTS = new SmtpReply(
  550,
  '5.7.1 This address accepts only delivery status notifications',
);

export class IncomingReport {
  readonly #lateBounces: LateBounces;
  /** Has the first recipient in a return domain. */
  readonly #envelope: ReportEnvelope;
  /** In lower case, since a repeated RCPT replaces an address in any case. */
  readonly #unforwarded = new Set<string>();
  readonly #chunks: Buffer[] = [];
  #bytes = 0;

  constructor(lateBounces: LateBounces, envelope: ReportEnvelope) {
    this.#lateBounces = lateBounces;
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

  /** Call after the end of the data. Resolves with a reply if the message is refused. */
  async read(): Promise<'read' | 'no report' | SmtpReply> {
    const message = Buffer.concat(this.#chunks.splice(0));
    const result = await this.#lateBounces.read(message, this.#envelope);
    return result === 'no report' && this.isRequired ? ONLY_REPORTS : result;
  }

  async *#keepBeginning(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      if (this.#bytes < REPORT_BYTES_MAX) this.#chunks.push(Buffer.from(chunk));
      this.#bytes += chunk.length;
      yield chunk;
    }
  }
}
