// The messages that a test cluster has delivered: parses them, and tracks which ones were read.
// Deliveries run in parallel, so the inbox restores the order in which the SMTP port accepted them.

import { readFile, rm } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { inspect } from 'node:util';
import PostalMime, { decodeWords } from 'postal-mime';
import { OperationalError } from '../../base/errors.js';
import { spellingsOf } from '../../mail/address/domains.js';
import { QUEUE_ID_HEADER } from '../../mail/message/message-head.js';
import type { MailQuery } from './api.js';
import { type EncodedMail, ERROR_CODE } from './protocol.js';

export interface InboxSources {
  /** The queue ids of all messages since the last reset, in the order of acceptance. */
  readonly acceptedIds: () => readonly string[];
  readonly isQueueEmpty: () => Promise<boolean>;
}

interface InboxEntry {
  readonly mail: EncodedMail;
  /** The recipients for whom next() has not returned the message yet. */
  unread: readonly string[];
}

interface OrderedEntries {
  /** The messages that no undelivered message precedes. */
  readonly settled: readonly InboxEntry[];
  readonly later: readonly InboxEntry[];
  /** The queue ids of the accepted messages that have not arrived. */
  readonly awaited: readonly string[];
}

const POLL_MS = 10;
const LISTED_MAX = 10;
const QUEUE_ID_FIELD = QUEUE_ID_HEADER.toLowerCase();

export class Inbox {
  readonly #sources: InboxSources;
  #entries: Promise<InboxEntry>[] = [];
  /** Accepted messages that left the queue without arriving, for example because of a FLUSHALL. */
  readonly #lostIds = new Set<string>();
  #isCheckingQueue = false;

  constructor(sources: InboxSources) {
    this.#sources = sources;
  }

  add(file: string, recipients: readonly string[]): void {
    const entry = parseAndDelete(file, recipients).then((mail) => ({ mail, unread: recipients }));
    // The test gets a parsing error when it reads the mailbox.
    entry.catch(() => {});
    this.#entries.push(entry);
  }

  async all(): Promise<EncodedMail[]> {
    const { settled, later } = await this.#inOrder();
    return [...settled, ...later].map(({ mail }) => mail);
  }

  clear(): void {
    this.#entries = [];
    this.#lostIds.clear();
  }

  async next({ timeoutMs = 10_000, ...query }: MailQuery): Promise<EncodedMail> {
    const deadline = performance.now() + timeoutMs;
    const entries = this.#entries;
    for (let isLate = false; !isLate;) {
      const { settled, later, awaited } = await this.#inOrder();
      // A wait that an earlier test left behind must not take the mail of the next test.
      if (entries !== this.#entries)
        throw new OperationalError(ERROR_CODE, 'the mailbox was reset');
      isLate = performance.now() >= deadline;
      const mail = takeFirst(isLate ? [...settled, ...later] : settled, query);
      if (mail !== null) return mail;
      if (later.length > 0) void this.#detectLoss(awaited);
      await pause(POLL_MS);
    }
    const latest = (await this.all()).slice(-LISTED_MAX);
    const lines = latest.map(
      ({ from, to, subject }) => `\n  ${from} to ${to.join(', ')}: ${subject}`,
    );
    const contents = lines.length === 0 ? 'The mailbox is empty.' : `Latest mail:${lines.join('')}`;
    const text = `no unread message matched ${inspect(query)} within ${timeoutMs} ms. ${contents}`;
    throw new OperationalError(ERROR_CODE, text);
  }

  /** Messages that the SMTP port did not accept, such as delivery notifications, come last. */
  async #inOrder(): Promise<OrderedEntries> {
    // Copied first: an id that is added during the wait may belong to an entry added meanwhile.
    const lostIds = new Set(this.#lostIds);
    const entries = await Promise.all(this.#entries);
    const accepted = this.#sources.acceptedIds();
    const positions = new Map(accepted.map((id, at) => [id, at]));
    const idOf = ({ mail }: InboxEntry): string => mail.headers[QUEUE_ID_FIELD] ?? '';
    const positionOf = (entry: InboxEntry): number => positions.get(idOf(entry)) ?? accepted.length;
    const arrived = new Set(entries.map(idOf));
    const awaited = accepted.filter((id) => !arrived.has(id) && !lostIds.has(id));
    const gap = positions.get(awaited[0] ?? '') ?? Number.POSITIVE_INFINITY;
    entries.sort((a, b) => positionOf(a) - positionOf(b));
    return {
      settled: entries.filter((entry) => positionOf(entry) < gap),
      later: entries.filter((entry) => positionOf(entry) > gap),
      awaited,
    };
  }

  async #detectLoss(awaited: readonly string[]): Promise<void> {
    if (this.#isCheckingQueue) return;
    this.#isCheckingQueue = true;
    if (await this.#sources.isQueueEmpty().catch(() => false)) {
      for (const id of awaited) this.#lostIds.add(id);
    }
    this.#isCheckingQueue = false;
  }
}

function takeFirst(
  entries: readonly InboxEntry[],
  { to, from, subject }: MailQuery,
): EncodedMail | null {
  for (const entry of entries) {
    const { mail } = entry;
    if (!matchesAddress(mail.from, from) || !matchesSubject(mail.subject, subject)) continue;
    const others = entry.unread.filter((recipient) => !matchesAddress(recipient, to));
    if (others.length === entry.unread.length) continue;
    entry.unread = others;
    return mail;
  }
  return null;
}

function matchesAddress(address: string, wanted: string | undefined): boolean {
  return wanted === undefined || spellingsOf(wanted.toLowerCase()).includes(address.toLowerCase());
}

function matchesSubject(subject: string, wanted: MailQuery['subject']): boolean {
  if (wanted === undefined) return true;
  return typeof wanted === 'string' ? subject === wanted : subject.search(wanted) >= 0;
}

async function parseAndDelete(file: string, recipients: readonly string[]): Promise<EncodedMail> {
  const bytes = await readFile(file);
  await rm(file);
  const mail = await PostalMime.parse(bytes, { attachmentEncoding: 'base64' });
  const headers = mail.headers.toReversed().map(({ key, value }) => [key, decodeWords(value)]);
  return {
    from: mail.from?.address ?? '',
    to: recipients,
    subject: mail.subject ?? '',
    text: mail.text ?? '',
    html: mail.html ?? '',
    headers: Object.fromEntries(headers),
    attachments: mail.attachments.map(({ filename, mimeType, content }) => ({
      filename: filename ?? '',
      contentType: mimeType,
      content: content as string,
    })),
    raw: withoutEnvelope(bytes, recipients.length).toString('base64'),
  };
}

/** The mailbox writes a line for the sender and one for each recipient before the message. */
function withoutEnvelope(bytes: Buffer, recipientCount: number): Buffer {
  let start = 0;
  for (let line = 0; line <= recipientCount; line += 1) start = bytes.indexOf('\n', start) + 1;
  return bytes.subarray(start);
}
