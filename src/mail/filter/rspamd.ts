// Scans each message with rspamd over HTTP before it is accepted. While rspamd is unavailable, mail
// is deferred, unless the filter is configured to fail open.

import { type ClientRequest, type IncomingMessage, request } from 'node:http';
import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { MessageFacts } from '../queue/queue.js';
import { SmtpReply } from '../smtp-reply.js';
import { type Verdict, verdictOf } from './verdict.js';

interface Settings {
  readonly filterUrl: string | null;
  readonly filterAway: 'defer' | 'accept';
  readonly filterTimeoutMs: number;
  readonly filterMaxBytes: number;
  readonly hostname: string;
}

/** A message that is not accepted yet. */
export interface ScanRequest {
  readonly id: string;
  /** The client's reverse DNS name; empty if it has none. */
  readonly clientName: string;
  readonly facts: MessageFacts;
  readonly bytes: number;
  readonly body: () => AsyncIterable<Buffer>;
}

const REPLY_BYTES_MAX = 16 * 1024 * 1024;
const PASSED: Verdict = {
  action: 'none',
  score: 0,
  refusal: null,
  isDropped: false,
  isHeld: false,
  changes: [],
};

export class Rspamd {
  readonly #config: Settings;
  readonly #log: Logger;

  constructor(config: Settings, log: Logger) {
    this.#config = config;
    this.#log = log;
  }

  /** Never rejects: a failed scan also yields a verdict. */
  async check(message: ScanRequest): Promise<Verdict> {
    const { filterUrl: url, filterMaxBytes, filterAway } = this.#config;
    if (url === null || message.bytes > filterMaxBytes) return PASSED;
    const { id } = message;
    try {
      const verdict = verdictOf(await this.#ask(url, message));
      const { action, score } = verdict;
      this.#log.info('Checked', { id, action, score });
      return verdict;
    } catch (error) {
      const mail = filterAway === 'accept' ? 'accepted' : 'deferred';
      this.#log.warn('Content filter unavailable', { id, mail, reason: reasonOf(error) });
      if (filterAway === 'accept') return PASSED;
      const text = '4.7.1 The content filter is not available now, please try again later';
      return { ...PASSED, refusal: new SmtpReply(451, text) };
    }
  }

  async #ask(url: string, message: ScanRequest): Promise<string> {
    const signal = AbortSignal.timeout(this.#config.filterTimeoutMs);
    const sent = request(new URL('checkv2', url), { method: 'POST', agent: false, signal });
    this.#describe(sent, message);
    const answered = replyTo(sent);
    // rspamd may reply before reading the whole message. Its reply explains the write error.
    const written = pipeline(Readable.from(message.body(), { objectMode: false }), sent);
    written.catch(() => undefined);
    try {
      return await answered;
    } catch (error) {
      throw signal.aborted
        ? new Error(`no answer within ${this.#config.filterTimeoutMs} ms`)
        : error;
    }
  }

  #describe(sent: ClientRequest, { id, clientName, facts, bytes }: ScanRequest): void {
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
    for (const [name, value] of Object.entries(headers)) {
      const values = [value].flat().map(asBytes);
      if (values.some((one) => one !== '')) sent.setHeader(name, values);
    }
  }
}

/** Encodes text for an HTTP header: UTF-8 bytes as latin1, without control characters. */
function asBytes(text: string): string {
  return Buffer.from(text.replace(/\p{Cc}/gu, '')).toString('latin1');
}

function replyTo(sent: ClientRequest): Promise<string> {
  return new Promise((resolve, reject) => {
    sent.on('error', reject);
    sent.on('response', (reply: IncomingMessage) => {
      const chunks: Buffer[] = [];
      let bytes = 0;
      reply.on('error', reject);
      reply.on('data', (chunk: Buffer) => {
        chunks.push(chunk);
        bytes += chunk.length;
        if (bytes > REPLY_BYTES_MAX) reply.destroy(new Error('the answer is too long'));
      });
      reply.on('end', () => {
        const text = Buffer.concat(chunks).toString();
        const status = reply.statusCode ?? 0;
        if (status === 200) resolve(text);
        else reject(new Error(`HTTP ${status} ${reply.statusMessage}: ${text.slice(0, 200)}`));
      });
    });
  });
}
