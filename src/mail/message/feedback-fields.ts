// The header fields with which a message asks for complaints (RFC 9477). Fields that the client
// has written itself stay as they are.

import { asciiDomain, domainOf, isAscii } from '../address/domains.js';
import type { ReceivedMessage } from './envelope.js';
import type { ReportTokens } from './report-token.js';

export interface IdentifiedMessage {
  readonly id: string;
  readonly facts: ReceivedMessage & { readonly rewrittenFrom?: string };
}

export interface SigningProspect {
  /** The value of a header field, by its lower-case name. */
  field(name: string): string | undefined;
  readonly authorDomain: string;
  signsFor(domain: string): boolean;
}

export interface FeedbackFields {
  /** Complete lines; may be empty. */
  readonly text: string;
  /** A domain that has to sign the message besides the author's. */
  readonly thirdParty?: string | undefined;
}

export const NO_FEEDBACK: FeedbackFields = { text: '' };

export function feedbackFields(
  tokens: ReportTokens,
  { id, facts }: IdentifiedMessage,
  { field, authorDomain, signsFor }: SigningProspect,
): FeedbackFields {
  const sender = asciiDomain(facts.rewrittenFrom ?? facts.envelope.from);
  const given = field('cfbl-address')?.replace(/;.*/s, '').trim();
  const address = given ?? sender;
  if (!tokens.isReturnAddress(address)) return NO_FEEDBACK;
  const domain = domainOf(address);
  const isAuthors = `.${domain}`.endsWith(`.${authorDomain}`) && signsFor(authorDomain);
  // The sender rules have checked the envelope sender, but not an address in the header.
  const thirdParty = !isAuthors && domain === domainOf(sender) && signsFor(domain);
  const hasAuthorSignature = signsFor(authorDomain) || field('dkim-signature') !== undefined;
  const isSigned = isAuthors || (thirdParty && hasAuthorSignature);
  // Providers ignore an address that lacks these signatures. The client may know of a later signer.
  if (given === undefined && !(isSigned && isAscii(address))) return NO_FEEDBACK;
  const needsId = field('cfbl-feedback-id') === undefined && tokens.hasKey;
  return {
    text:
      (given === undefined ? `CFBL-Address: ${address}; report=arf\r\n` : '') +
      (needsId ? tokens.issue('feedback', id, facts, facts.envelope.to).field : ''),
    thirdParty: thirdParty ? domain : undefined,
  };
}
