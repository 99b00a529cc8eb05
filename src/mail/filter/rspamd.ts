// Scans each message with rspamd over HTTP before it is accepted. While rspamd is unavailable, mail
// is deferred, unless the filter is configured to fail open.

import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import { httpRequest } from '../../platform/http/http-client.js';
import type { MessageFacts } from '../queue/queue.js';
import { SmtpReply } from '../smtp-reply.js';
import { type Verdict, verdictOf } from './verdict.js';

interface RspamdSettings {
  readonly filterUrl: string | null;
  readonly filterOnError: 'defer' | 'accept';
  readonly filterTimeoutMs: number;
  readonly filterMaxBytes: number;
  readonly hostname: string;
}

export interface ScanRequest {
  readonly id: string;
  /** The client's reverse DNS name; empty if it has none. */
  readonly clientName: string;
  readonly facts: MessageFacts;
  readonly bytes: number;
  readonly body: () => AsyncIterable<Buffer>;
}

const REPLY_BYTES_MAX = 16 * 1024 * 1024;
const ACCEPT_VERDICT: Verdict = {
  action: 'none',
  score: 0,
  refusal: null,
  isDropped: false,
  isHeld: false,
  changes: [],
};

export class Rspamd {
  readonly #config: RspamdSettings;
  readonly #log: Logger;
  readonly #request: typeof httpRequest;

  constructor(config: RspamdSettings, log: Logger, request = httpRequest) {
    this.#request = request;
    this.#config = config;
    this.#log = log;
  }

  /** False if check() accepts a message of this size without reading it. */
  scans(bytes: number): boolean {
    return this.#config.filterUrl !== null && bytes <= this.#config.filterMaxBytes;
  }

  /** Never rejects: a failed scan also yields a verdict. */
  async check(message: ScanRequest): Promise<Verdict> {
    const { filterUrl: url, filterOnError } = this.#config;
    if (url === null || !this.scans(message.bytes)) return ACCEPT_VERDICT;
    const { id } = message;
    try {
      const verdict = verdictOf(await this.#scan(url, message));
      const { action, score } = verdict;
      this.#log.info('Checked', { id, action, score });
      return verdict;
    } catch (error) {
      const mail = filterOnError === 'accept' ? 'accepted' : 'deferred';
      this.#log.warn('Content filter unavailable', { id, mail, reason: reasonOf(error) });
      if (filterOnError === 'accept') return ACCEPT_VERDICT;
      const text = '4.7.1 The content filter is not available now, please try again later';
      return { ...ACCEPT_VERDICT, refusal: new SmtpReply(451, text) };
    }
  }

  async #scan(url: string, message: ScanRequest): Promise<string> {
    const { status, body } = await this.#request(new URL('checkv2', url), {
      method: 'POST',
      headers: this.#headersFor(message),
      body: message.body(),
      timeoutMs: this.#config.filterTimeoutMs,
      bytesMax: REPLY_BYTES_MAX,
    });
    if (status === 200) return body.toString();
    throw new Error(`HTTP ${status}: ${body.toString('utf8', 0, 200)}`);
  }

  #headersFor({ id, clientName, facts, bytes }: ScanRequest): Record<string, string[]> {
    const { envelope, clientIp, helo, user } = facts;
    const headers: Readonly<Record<string, string | readonly string[]>> = {
      'Content-Length': String(bytes),
      'Queue-Id': id,
      From: `<${envelope.from}>`,
      Rcpt: envelope.to.map((to) => `<${to}>`),
      IP: clientIp,
      Hostname: clientName || 'unknown',
      Helo: helo,
      User: user,
      'MTA-Name': this.#config.hostname,
    };
    return Object.fromEntries(
      Object.entries(headers)
        .map(([name, value]) => [name, [value].flat().map(encodeHeaderValue)] as const)
        .filter(([, values]) => values.some((value) => value !== '')),
    );
  }
}

/** Encodes text for an HTTP header: UTF-8 bytes as latin1, without control characters. */
function encodeHeaderValue(text: string): string {
  return Buffer.from(text.replace(/\p{Cc}/gu, '')).toString('latin1');
}
