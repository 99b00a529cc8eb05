// The messages that a test cluster has delivered: parses them, and tracks which ones were read.

import { readFile, rm } from 'node:fs/promises';
import { setTimeout as pause } from 'node:timers/promises';
import { inspect } from 'node:util';
import PostalMime, { decodeWords } from 'postal-mime';
import { OperationalError } from '../../base/errors.js';
import { spellingsOf } from '../../mail/address/domains.js';
import type { MailQuery } from './api.js';
import { type EncodedMail, ERROR_CODE } from './protocol.js';

interface InboxEntry {
  readonly mail: Promise<EncodedMail>;
  /** The recipients for whom next() has not returned the message yet. */
  unread: readonly string[];
}

const POLL_MS = 10;
const LISTED_MAX = 10;

export class Inbox {
  #entries: InboxEntry[] = [];

  add(file: string, recipients: readonly string[]): void {
    const mail = parseAndDelete(file, recipients);
    // The test gets a parsing error when it reads the mailbox.
    mail.catch(() => {});
    this.#entries.push({ mail, unread: recipients });
  }

  all(): Promise<EncodedMail[]> {
    return Promise.all(this.#entries.map(({ mail }) => mail));
  }

  clear(): void {
    this.#entries = [];
  }

  async next({ timeoutMs = 10_000, ...query }: MailQuery): Promise<EncodedMail> {
    const deadline = performance.now() + timeoutMs;
    const entries = this.#entries;
    do {
      // A wait that an earlier test left behind must not take the mail of the next test.
      if (entries !== this.#entries)
        throw new OperationalError(ERROR_CODE, 'the mailbox was reset');
      const mail = await takeFirst(entries, query);
      if (mail !== null) return mail;
      await pause(POLL_MS);
    } while (performance.now() < deadline);
    const latest = (await this.all()).slice(-LISTED_MAX);
    const lines = latest.map(
      ({ from, to, subject }) => `\n  ${from} to ${to.join(', ')}: ${subject}`,
    );
    const contents = lines.length === 0 ? 'The mailbox is empty.' : `Latest mail:${lines.join('')}`;
    const text = `no unread message matched ${inspect(query)} within ${timeoutMs} ms. ${contents}`;
    throw new OperationalError(ERROR_CODE, text);
  }
}

async function takeFirst(
  entries: readonly InboxEntry[],
  { to, from, subject }: MailQuery,
): Promise<EncodedMail | null> {
  for (const entry of entries) {
    const mail = await entry.mail;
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
  };
}
