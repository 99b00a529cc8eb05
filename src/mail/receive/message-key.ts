// The idempotency key that a client has put into the header of its message.

import { ContentDigest } from '../message/content-digest.js';
import type { ReceivedMessage } from '../message/envelope.js';
import type { HeaderEditor, HeaderFacts } from '../message/header-editor.js';
import { KEY_FIELDS } from '../message/message-head.js';
import { KEY_LENGTH_MAX, type SubmissionKey } from '../queue/idempotency-keys.js';
import { SmtpReply } from '../smtp-reply.js';

export interface MessageKey {
  /** Takes the next bytes of the body. */
  add(text: Buffer): void;
  end(message: Pick<ReceivedMessage, 'user' | 'envelope' | 'skipped'>): SubmissionKey;
}

/** Call at the end of the header. Null without a key. Throws SmtpReply for an invalid one. */
export function messageKeyIn(header: HeaderEditor, { from }: HeaderFacts): MessageKey | null {
  const field = KEY_FIELDS.find((name) => header.fieldValue(name) !== null);
  if (field === undefined) return null;
  const key = header.fieldValue(field)!;
  if (key === '' || key.length > KEY_LENGTH_MAX) {
    const expected = `1 to ${KEY_LENGTH_MAX} characters`;
    const name = field.replace(/\b\w/g, (letter) => letter.toUpperCase());
    throw new SmtpReply(554, `5.6.0 ${name} must have ${expected}`);
  }
  const digest = new ContentDigest({
    from,
    subject: header.fieldValue('subject'),
    contentType: header.fieldValue('content-type'),
  });
  return {
    add: (text) => digest.add(text),
    end({ user, envelope, skipped }) {
      // A retry is still a repeat after a suppression has ended.
      const recipients = [...envelope.to, ...(skipped?.keys() ?? [])];
      return { user, key, content: digest.end(), recipients };
    },
  };
}
