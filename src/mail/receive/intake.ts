// Reads a message from the SMTP connection and stores it in the queue. Only a window of parts and
// the socket's buffer are in memory: the next part arrives while earlier parts are being stored.
// The message is accepted only after the store has acknowledged it. After an error the rest of the
// data is read and dropped, since the reply must follow the data.
//
// A client that gets 451 should send the message again. If the enqueue's outcome stayed unknown
// for longer than the call policy pursues it, the message may then be in the queue twice, unless
// it has an idempotency key.

import { isAscii } from 'node:buffer';
import { decodeWords } from 'postal-mime';
import { AssertionError, assert } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import type { Logger } from '../../observe/logger.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import { domainOf } from '../address/domains.js';
import type { SenderRewriter } from '../address/sender-rewriting.js';
import { changeHeader } from '../filter/header-changes.js';
import type { Rspamd } from '../filter/rspamd.js';
import { safeText, withoutBrackets } from '../history/events.js';
import type { DkimKeys, Signature } from '../message/dkim.js';
import { HeaderEditor, type HeaderFacts, type SplitChunk } from '../message/header-editor.js';
import { LineEndNormalizer } from '../message/line-ends.js';
import { LineFolder } from '../message/line-folder.js';
import { buildHead, headerOf } from '../message/message-head.js';
import { type HeaderSettings, SubmissionHeader } from '../message/submission-header.js';
import { NO_STORAGE, storageShortageOf } from '../queue/capacity.js';
import { KeyRefusalError, type SubmissionKey } from '../queue/idempotency-keys.js';
import { type MailQueue, type MessageFacts, newQueueId, PART_BYTES } from '../queue/queue.js';
import { SmtpReply } from '../smtp-reply.js';
import { type MessageKey, messageKeyIn } from './message-key.js';

export interface IntakeOptions {
  readonly queue: MailQueue;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly log: Logger;
  readonly hostname: string;
  /** Completes a From field without a domain, unless the envelope sender's domain has a key. */
  readonly defaultDomain: string;
  readonly maxMessageBytes: number;
  readonly idempotencyKeysMax: number;
  readonly recordsSubjects?: boolean;
  readonly rewriter: SenderRewriter;
  readonly header: HeaderSettings;
  readonly dkim: DkimKeys;
  readonly filter: Rspamd;
  /** True when connections are scarce, which makes slow clients time out sooner. */
  readonly isCrowded: () => boolean;
}

/** What is known about a message before its data arrives. */
export type MessageOrigin = Omit<MessageFacts, 'sizeBytes' | 'receivedAt'> & {
  /** ESMTP, ESMTPS, ESMTPSA, ... (RFC 3848). */
  readonly protocol: string;
  /** Idempotency key of a proxied message, which may be replayed on several nodes. */
  readonly once?: string;
  /** The idempotency key of a request, which the caller has looked up. It overrides the header's. */
  readonly key?: SubmissionKey | undefined;
  /** The client's forward-confirmed name; empty if it has none. */
  readonly clientName: string;
  /** The envelope sender before it was qualified. */
  readonly givenSender: string;
  /** True for a submission from a client that may relay. */
  readonly isOwn: boolean;
  /** Replaces the envelope sender of own mail on delivery, unless a rewrite rule does. */
  readonly returnPath?: string | undefined;
  /** Checks the From, Sender and Resent fields against the sender rules. */
  readonly refuseAuthors: (
    from: readonly string[],
    agents: HeaderFacts['agents'],
  ) => SmtpReply | null;
};

/** The bytes after DATA, without dot-stuffing and without the final dot. */
export interface MessageData {
  /** Throws if the client disconnects. */
  readonly chunks: AsyncIterable<Buffer>;
  /** Stops reading, so that the reply need not wait for the rest of the data. */
  abort(): void;
}

/** More Received fields indicate a mail loop. RFC 5321 section 6.3 asks for at least 100. */
const HOPS_MAX = 100;

/** Enough for the characters that the history keeps, in any encoding. */
const ENCODED_SUBJECT_MAX = 10_000;

/** A longer header may not fit in the first part, and the message is then not signed. */
const SIGNED_HEADER_MAX = PART_BYTES - 4 * 1024;

/** DATA may take 30 minutes (1 minute when connections are scarce), plus this much per byte. */
const EXTRA_MS_PER_BYTE = 10;
const DATA_TIMEOUT_MS = 1_800_000;
const CROWDED_TIMEOUT_MS = 60_000;
export const QUEUE_UNAVAILABLE = new SmtpReply(
  451,
  '4.3.0 The mail queue is not available now, please try again later',
);
export const TOO_SLOW = '4.4.2 Message data is arriving too slowly';

/** Tolerates long pauses, but stops clients that hold a connection by trickling data. */
export function isTooSlow(ms: number, bytes: number, isCrowded: boolean): boolean {
  return ms > (isCrowded ? CROWDED_TIMEOUT_MS : DATA_TIMEOUT_MS) + bytes * EXTRA_MS_PER_BYTE;
}

export interface AcceptedMessage {
  readonly id: string;
  readonly facts: MessageFacts;
  /** The content filter discarded the message, or all its recipients were skipped. */
  readonly isDropped: boolean;
  /** The content filter quarantined the message. */
  readonly isHeld: boolean;
  /** Nothing was queued, and `id` is that of an earlier message with the same key. */
  readonly isRepeat: boolean;
}

class MessageWriter {
  readonly #options: IntakeOptions;
  readonly #origin: MessageOrigin;
  readonly id: string;
  readonly #receivedAt: number;
  #bufferedChunks: Buffer[];
  #bufferedBytes: number;
  #sizeBytes = 0;
  #isAscii = true;
  #isHeld = false;
  #phase: 'reading' | 'complete' | 'abandoned' = 'reading';
  #partCount = 0;
  /** The message is these parts followed by `#rest`. Both are set at the end of the data. */
  #fullPartCount = 0;
  #rest = Buffer.alloc(0);
  readonly #pendingWrites: Promise<void>[] = [];
  readonly #lineEnds: LineEndNormalizer;
  readonly #editor: HeaderEditor;
  readonly #lineFolder = new LineFolder();
  /** The header, collected for DKIM signing. */
  #header = Buffer.alloc(0);
  #signature: Signature | null = null;
  #keyInHeader: MessageKey | null = null;
  #key: SubmissionKey | undefined;

  constructor(options: IntakeOptions, origin: MessageOrigin) {
    const { clock, hostname } = options;
    this.#options = options;
    this.#origin = origin;
    this.#key = origin.key;
    this.#receivedAt = clock.now();
    this.id = newQueueId(this.#receivedAt, options.entropy);
    const { protocol, clientName, envelope, givenSender } = origin;
    const hidesClient = origin.isOwn && options.header.hideClient;
    const head = buildHead(this.id, this.#metadata(), {
      hostname,
      protocol,
      clientName,
      hidesClient,
    });
    this.#bufferedChunks = [head];
    this.#bufferedBytes = head.length;
    this.#lineEnds = new LineEndNormalizer(!origin.isOwn);
    const senderDomain = domainOf(origin.envelope.from);
    const authorDomain = options.dkim.signsFor(senderDomain) ? senderDomain : options.defaultDomain;
    const submission = {
      id: this.id,
      receivedAt: this.#receivedAt,
      envelope,
      givenSender,
      hostname,
      authorDomain,
      recipientDomain: options.defaultDomain,
    };
    const header = origin.isOwn
      ? new SubmissionHeader(options.header, options.rewriter, submission)
      : null;
    this.#editor = new HeaderEditor({
      ...(header?.rules ?? { removed: new Set() }),
      added: (facts) => {
        this.#checkHeader(facts);
        if (origin.isOwn && !origin.key) this.#keyInHeader = messageKeyIn(this.#editor, facts);
        return header?.added(facts) ?? '';
      },
    });
  }

  async add(chunk: Buffer): Promise<void> {
    assert(this.#phase === 'reading', 'data is added only before its end');
    this.#sizeBytes += chunk.length;
    this.#isAscii &&= isAscii(chunk);
    checkSize(this.#sizeBytes, this.#options);
    await this.#foldAndBuffer(this.#editor.add(this.#lineEnds.add(chunk)));
    if (this.#bufferedBytes >= PART_BYTES) await this.#flushFullParts();
  }

  get sizeBytes(): number {
    return this.#sizeBytes;
  }

  /** Call after the last chunk. Starts to store the rest of a message that has several parts. */
  async endData(): Promise<void> {
    await this.#foldAndBuffer(this.#editor.add(this.#lineEnds.end()));
    await this.#foldAndBuffer(this.#editor.end());
    this.#fullPartCount = this.#partCount;
    this.#rest = Buffer.concat(this.#bufferedChunks);
    this.#bufferedChunks = [];
    assert(this.#rest.length === this.#bufferedBytes, 'every buffered byte is in the last part');
    this.#phase = 'complete';
    if (this.#partCount > 0) await this.#storeParts(this.#rest);
  }

  /** In a message without a body, only endData() completes the header. */
  get mayHaveKey(): boolean {
    return this.#keyInHeader !== null || !this.#editor.isOver;
  }

  /** Call after endData(). Null unless the key in the header belongs to an earlier message. */
  async findRepeat(): Promise<AcceptedMessage | null> {
    if (this.#keyInHeader === null) return null;
    this.#key = this.#keyInHeader.end(this.#origin);
    const id = await this.#options.queue.keys.find(this.#key);
    return id === null ? null : this.#accepted(id, this.#metadata());
  }

  /** Call after endData(). */
  async finish(): Promise<AcceptedMessage> {
    const hasRecipients = this.#origin.envelope.to.length > 0;
    if (!hasRecipients) await this.abandon();
    const rest = hasRecipients ? await this.#runFilter(this.#rest) : null;
    const received = { ...this.#metadata(), ...this.#identifyingFields() };
    const { queue, idempotencyKeysMax: keysMax } = this.#options;
    const claim = this.#key && { ...this.#key, keysMax };
    if (rest === null) {
      const id = claim === undefined ? this.id : await queue.keys.enqueue(this.id, claim, []);
      return { ...(await this.#accepted(id, received)), isDropped: id === this.id };
    }
    const signature = await this.#signature?.end();
    const facts = { ...received, ...(signature === undefined ? {} : { signature }) };
    const isSmall = this.#partCount === 0 && rest.length <= PART_BYTES;
    if (!isSmall && this.#partCount === 0) await this.#storeParts(rest);
    const body = isSmall ? rest : this.#partCount;
    const isHeld = this.#isHeld;
    assert(this.#phase === 'complete', 'only a complete message is queued');
    assert(isSmall || this.#partCount > 0, 'a large message has parts');
    const storing = Promise.all(this.#pendingWrites);
    const { once } = this.#origin;
    const id = await queue.commit(this.id, facts, body, { once, claim, isHeld, storing });
    return this.#accepted(id, facts);
  }

  async #accepted(id: string, facts: MessageFacts): Promise<AcceptedMessage> {
    if (id !== this.id) await this.rollBack();
    // A message that a proxy replays is logged, since its first node may have crashed before that.
    const isRepeat = id !== this.id && this.#key !== undefined;
    return { id, facts, isDropped: false, isHeld: this.#isHeld && !isRepeat, isRepeat };
  }

  /** Rejects with the refusal of the filter. Null if the message is to be dropped. */
  async #runFilter(rest: Buffer): Promise<Buffer | null> {
    const { filter, queue } = this.#options;
    const parts = this.#fullPartCount;
    const { id } = this;
    const { clientName } = this.#origin;
    const bytes = parts * PART_BYTES + rest.length;
    if (!filter.scans(bytes)) return rest;
    // The filter reads the parts from the store.
    await Promise.all(this.#pendingWrites);
    const verdict = await filter.check({
      id,
      clientName,
      facts: this.#metadata(),
      bytes,
      async *body() {
        yield* queue.bodies.read({ id, parts });
        yield rest;
      },
    });
    const { refusal, isDropped, changes } = verdict;
    if (refusal !== null || isDropped) await this.abandon();
    if (refusal !== null) throw refusal;
    if (isDropped) return null;
    this.#isHeld = verdict.isHeld;
    if (changes.length === 0) return rest;
    const first = changeHeader(parts === 0 ? rest : await queue.bodies.part(id, 0), changes);
    this.#signature?.useHeader(headerOf(first));
    if (parts === 0) return first;
    await queue.bodies.replace(id, 0, first);
    return rest;
  }

  /** Deletes the stored parts. If that fails, they expire. */
  async abandon(): Promise<void> {
    this.#phase = 'abandoned';
    this.#bufferedChunks = [];
    try {
      await Promise.allSettled(this.#pendingWrites);
      await this.#options.queue.bodies.discard(this.id, this.#partCount);
    } catch (error) {
      const reason = reasonOf(error);
      this.#options.log.debug('Failed to delete message parts; they will expire', {
        id: this.id,
        reason,
      });
    }
  }

  /** Frees the stored parts of a message that the store has not queued. Ignores errors. */
  async rollBack(): Promise<void> {
    await Promise.allSettled(this.#pendingWrites);
    await this.#options.queue.rollBack(this.id, this.#partCount).catch(() => {});
  }

  #checkHeader(facts: HeaderFacts): void {
    if (facts.received > HOPS_MAX) {
      throw new SmtpReply(554, `5.4.6 Mail loop: more than ${HOPS_MAX} Received lines`);
    }
    // Without a From field, the envelope sender becomes the author.
    const { from: sender } = this.#origin.envelope;
    const isImplied = facts.from.length === 0 && sender !== '';
    const refusal = this.#origin.refuseAuthors(
      isImplied ? [`<${sender}>`] : facts.from,
      facts.agents,
    );
    if (refusal !== null) throw refusal;
  }

  /** Folds lines before signing, since folding by a later server would break the signature. */
  async #foldAndBuffer(pieces: SplitChunk): Promise<void> {
    const header = this.#lineFolder.add(pieces.header);
    const text = this.#lineFolder.add(pieces.text);
    if (this.#origin.isOwn && header.length > 0) this.#beginSignature(header);
    this.#keyInHeader?.add(text);
    if (this.#signature !== null) await this.#signature.add(text);
    this.#bufferedChunks.push(header, text);
    this.#bufferedBytes += header.length + text.length;
  }

  #beginSignature(header: Buffer): void {
    if (this.#header.length > SIGNED_HEADER_MAX) return;
    this.#header = Buffer.concat([this.#header, header]);
    if (!this.#editor.isOver || this.#header.length > SIGNED_HEADER_MAX) return;
    this.#signature = this.#options.dkim.begin(
      this.#header.subarray(0, -'\r\n\r\n'.length),
      () => ({
        id: this.id,
        facts: { ...this.#metadata(), ...this.#identifyingFields() },
      }),
    );
  }

  async #flushFullParts(): Promise<void> {
    const restBytes = this.#bufferedBytes % PART_BYTES;
    const full = Buffer.concat(this.#bufferedChunks, this.#bufferedBytes - restBytes);
    this.#bufferedChunks = tailOf(this.#bufferedChunks, restBytes);
    this.#bufferedBytes = restBytes;
    await this.#storeParts(full);
  }

  async #storeParts(bytes: Buffer): Promise<void> {
    for (let from = 0; from < bytes.length; from += PART_BYTES) {
      await this.#storePart(bytes.subarray(from, from + PART_BYTES));
    }
  }

  async #storePart(part: Buffer): Promise<void> {
    const { queue } = this.#options;
    while (this.#pendingWrites.length >= queue.bodies.putWindow) await this.#pendingWrites.shift();
    const storing = queue.putPart(this.id, this.#partCount, part);
    // The error surfaces when this promise is awaited.
    storing.catch(() => {});
    this.#pendingWrites.push(storing);
    this.#partCount += 1;
  }

  #identifyingFields(): Pick<MessageFacts, 'messageId' | 'subject'> {
    const { hostname, recordsSubjects } = this.#options;
    const generated = this.#origin.isOwn ? `${this.id}@${hostname}` : '';
    const messageId = safeText(withoutBrackets(this.#editor.fieldValue('message-id') ?? generated));
    const subject = recordsSubjects ? this.#editor.fieldValue('subject') : null;
    if (subject === null) return { messageId };
    return { messageId, subject: safeText(decodeWords(subject.slice(0, ENCODED_SUBJECT_MAX))) };
  }

  #metadata(): MessageFacts {
    const { node, clientIp, helo, user, isOwn, givenSender, returnPath, tags, skipped } =
      this.#origin;
    // Many clients omit BODY=8BITMIME, and without it the next hop may strip the high bit.
    const eightBit = this.#origin.envelope.eightBit || !this.#isAscii;
    const envelope = { ...this.#origin.envelope, eightBit };
    const sender = isOwn ? this.#options.rewriter.sender(givenSender) : null;
    return {
      envelope,
      ...(isOwn && { isOwn }),
      ...(isOwn && givenSender !== envelope.from && { unqualifiedFrom: givenSender }),
      ...(sender === null && returnPath && { rewrittenFrom: returnPath, hasReturnPath: true }),
      ...(sender !== null && { rewrittenFrom: sender.address }),
      ...(sender?.isCatchAll && { hasCatchAllSender: true }),
      ...(tags && { tags }),
      ...(skipped && { skipped }),
      sizeBytes: this.#sizeBytes,
      isAscii: this.#isAscii,
      receivedAt: this.#receivedAt,
      node,
      clientIp,
      helo,
      user,
    };
  }
}

/** The last `bytes` of the chunks, without copying them. */
function tailOf(chunks: readonly Buffer[], bytes: number): Buffer[] {
  const tail: Buffer[] = [];
  for (let at = chunks.length - 1, left = bytes; left > 0; at -= 1) {
    const piece = chunks[at]!.subarray(-left);
    tail.push(piece);
    left -= piece.length;
  }
  return tail.reverse();
}

/** Passes the chunks on, until the client is too slow. */
async function* timelyChunks(
  { clock, isCrowded }: IntakeOptions,
  data: MessageData,
): AsyncGenerator<Buffer> {
  const begin = clock.monotonic();
  let bytes = 0;
  for await (const chunk of data.chunks) {
    bytes += chunk.length;
    if (isTooSlow(clock.monotonic() - begin, bytes, isCrowded())) {
      data.abort();
      throw new SmtpReply(421, TOO_SLOW);
    }
    yield chunk;
  }
}

/** Reads a message without storing it, and resolves with its size. Rejects if it is too large. */
export async function skipMessage(options: IntakeOptions, data: MessageData): Promise<number> {
  let bytes = 0;
  for await (const chunk of timelyChunks(options, data)) bytes += chunk.length;
  checkSize(bytes, options);
  return bytes;
}

function checkSize(bytes: number, { maxMessageBytes: limit }: IntakeOptions): void {
  if (bytes <= limit) return;
  throw new SmtpReply(552, `5.3.4 Message is larger than the limit of ${limit} bytes`);
}

/**
 * Stores the message if `admit` has no objection. Rejects with SmtpReply after the whole message
 * was read, or with the error of `data` if the client disconnected.
 */
export async function receiveMessage(
  options: IntakeOptions,
  data: MessageData,
  origin: MessageOrigin,
  admit: (sizeBytes: number) => Promise<SmtpReply | null>,
): Promise<AcceptedMessage> {
  const writer = new MessageWriter(options, origin);
  let failure: unknown = null;
  try {
    for await (const chunk of timelyChunks(options, data)) {
      if (failure !== null) continue;
      try {
        await writer.add(chunk);
      } catch (error) {
        failure = error;
        await writer.abandon();
      }
    }
  } catch (error) {
    await writer.abandon();
    throw error;
  }
  try {
    if (failure !== null) throw failure;
    // The limit is checked while the last part is stored.
    const { mayHaveKey } = writer;
    const ending = writer.endData();
    if (mayHaveKey) {
      await ending;
      // Neither a limit nor the filter may refuse the repeat of a queued message.
      const repeat = await writer.findRepeat();
      if (repeat !== null) return repeat;
    }
    const [refusal] = await Promise.all([admit(writer.sizeBytes), Promise.allSettled([ending])]);
    if (refusal !== null) {
      await writer.abandon();
      throw refusal;
    }
    await ending;
    return await writer.finish();
  } catch (error) {
    if (error instanceof KeyRefusalError) await writer.rollBack();
    if (error instanceof SmtpReply || error instanceof AssertionError) throw error;
    if (storageShortageOf(error) !== '') {
      await writer.rollBack();
      throw NO_STORAGE;
    }
    options.log.warn('Message refused with 451', { reason: reasonOf(error) });
    throw QUEUE_UNAVAILABLE;
  }
}
