// The changes to the header of one message from a relay network or a login: rewritten addresses,
// removed and configured fields, and the fields that the client has omitted.

import { asciiDomain, isAscii } from '../address/domains.js';
import type { SenderRewriter } from '../address/sender-rewriting.js';
import { withAuthorDomain, withRewrittenAuthors } from './author-domain.js';
import type { Envelope } from './envelope.js';
import type { HeaderFacts, HeaderRules } from './header-editor.js';
import { formatDate, missingFields, STRIPPED_ON_SUBMISSION } from './message-head.js';

export interface ConfiguredField {
  readonly name: string;
  readonly value: string;
}

export interface HeaderSettings {
  readonly rewriteFromHeader: boolean;
  readonly removeHeaders: readonly string[];
  readonly setHeaders: readonly ConfiguredField[];
  readonly hideClient: boolean;
}

interface Submission {
  readonly id: string;
  readonly envelope: Envelope;
  /** The envelope sender before it was qualified. */
  readonly givenSender: string;
  readonly receivedAt: number;
  readonly hostname: string;
  readonly authorDomain: string;
  readonly recipientDomain: string;
}

export class SubmissionHeader {
  readonly #settings: HeaderSettings;
  readonly #rewriter: SenderRewriter;
  readonly #submission: Submission;
  /** A Reply-To field with the author whom the catch-all sender has replaced. */
  #replyTo: Buffer | null = null;
  readonly rules: Omit<HeaderRules, 'added'>;

  constructor(settings: HeaderSettings, rewriter: SenderRewriter, submission: Submission) {
    const { removeHeaders, setHeaders, hideClient } = settings;
    const { authorDomain, recipientDomain, receivedAt } = submission;
    const configured = [...removeHeaders, ...setHeaders.map(({ name }) => name)];
    this.#settings = settings;
    this.#rewriter = rewriter;
    this.#submission = submission;
    this.rules = {
      removed: new Set([
        ...STRIPPED_ON_SUBMISSION,
        ...configured.map((name) => name.toLowerCase()),
      ]),
      authorDomain,
      recipientDomain,
      editAuthor: (name, field) => this.#editAuthor(name, field),
      // Earlier hops name the client too. Their number has to stay, since it reveals mail loops.
      received: hideClient ? `Received: by localhost; ${formatDate(receivedAt)}\r\n` : undefined,
    };
  }

  /** The fields to add at the end of the header. */
  added(facts: HeaderFacts): Buffer {
    const { id, envelope, givenSender, receivedAt, hostname } = this.#submission;
    const { setHeaders } = this.#settings;
    const { removed } = this.rules;
    const names = new Set([...facts.names].filter((name) => !removed.has(name)));
    for (const { name } of setHeaders) names.add(name.toLowerCase());
    const sender = names.has('from') ? null : this.#rewriter.sender(givenSender);
    const author = asciiDomain(envelope.from);
    if (sender?.isCatchAll && (envelope.smtpUtf8 || isAscii(author))) {
      this.#replyTo = Buffer.from(`Reply-To: <${author}>\r\n`);
    }
    const outgoing = { ...envelope, from: sender?.address ?? envelope.from };
    const fields = Buffer.from(
      setHeaders.map(({ name, value }) => `${name}: ${value}\r\n`).join('') +
        missingFields(id, { envelope: outgoing, receivedAt }, { names }, hostname),
    );
    if (this.#replyTo === null || names.has('reply-to') || removed.has('reply-to')) return fields;
    return Buffer.concat([fields, this.#replyTo]);
  }

  /** `field` and the result are bytes, as Latin-1. */
  #editAuthor(name: string, field: string): string {
    const { givenSender, authorDomain } = this.#submission;
    if (!this.#settings.rewriteFromHeader || givenSender === '') return field;
    const rewritten = (usesCatchAll: boolean): string =>
      withRewrittenAuthors(field, (address) => {
        const found = this.#rewriter.author(address, givenSender);
        return found === null || (found.isCatchAll && !usesCatchAll) ? null : found.address;
      });
    // Replies must reach the author, not the shared mailbox.
    const personal = rewritten(false);
    if (name === 'reply-to') return personal;
    let shared = rewritten(true);
    const sender = this.#rewriter.sender(givenSender);
    // A field without a plain address would get the message refused by the smarthost.
    if (sender?.isCatchAll && withRewrittenAuthors(field, () => '') === field) {
      shared = `${field.slice(0, field.indexOf(':'))}: <${sender.address}>\r\n`;
    }
    const replyTo = withAuthorDomain(personal, authorDomain).replace(/^[^:]*/, 'Reply-To');
    if (name === 'from' && shared !== personal && replyTo.includes('@')) {
      this.#replyTo ??= Buffer.from(replyTo, 'latin1');
    }
    return shared;
  }
}
