// The secret that mail with a return address carries, and that a late bounce or a complaint must
// quote: `<queue ID>.<number of recipients>.<nonce>.<seal>`. The seal holds, encrypted and
// authenticated, all that a report needs, so nothing is stored for a token.
//
// The history keeps a hash of the first three parts. They are the whole token of version 0.11.0,
// and of a node that has not read the key yet.

import { createHash, createHmac } from 'node:crypto';
import { NONCE_BYTES, seal, unseal } from '../../platform/crypto/aes-gcm.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import type { Clock } from '../../platform/time/clock.js';
import { asciiDomain, domainMatcher, domainOf } from '../address/domains.js';
import { originalsOf, type ReceivedMessage } from './envelope.js';

export interface ReportToken {
  /** A feedback ID is made for the whole message before any delivery, so it proves none. */
  readonly kind: TokenKind;
  readonly queueId: string;
  /** How many recipients have got this token. */
  readonly recipients: number;
  /** The first three parts. */
  readonly prefix: string;
  readonly hash: string;
  /** Empty if the token has none. */
  readonly seal: string;
}

/** The contents of a seal. The optional fields are dropped if they would not fit into a line. */
export interface SealedMessage {
  readonly user: string;
  /** The only recipient. If there were several, `@` and the domain of the first. */
  readonly to: string;
  readonly from: string;
  readonly messageId: string | undefined;
  readonly envid: string | undefined;
  /** Empty if a recipient is the target of an alias that the token does not name. */
  readonly originalTo: readonly string[] | undefined;
  /** For several recipients: true if this is one of them. */
  hasRecipient(address: string): boolean;
}

export interface ReportTokenParts {
  readonly returnDomains: readonly string[];
  /** Shared by all nodes, and empty until they have been read. The first one seals new tokens. */
  readonly keys: { readonly all: readonly Buffer[] };
  readonly clock: Pick<Clock, 'now'>;
  readonly entropy: Entropy;
}

type TokenKind = keyof typeof FIELDS;
type SealFields = [
  seconds: number,
  user: string,
  to: string,
  from?: string,
  messageId?: string,
  envid?: string,
  originalTo?: readonly string[] | null,
];

export const TOKEN_LIFETIME_MS = 30 * 86_400_000;

/** RFC 9477 allows no dot. The seal covers the separator, so a token cannot change its kind. */
const FIELDS = {
  transaction: { name: 'X-Helios-Report-Token', separator: '.' },
  feedback: { name: 'CFBL-Feedback-ID', separator: ':' },
};
const TOKEN = /^((\w{1,40})[.:](\d{1,5})[.:][\da-f]{24})\b(?:[.:]([\w-]+))?/;
const HASH_LENGTH = 16;
const DIGEST_BYTES = 4;
/** The most recipients of a transaction. */
const DIGESTS_MAX = 100;
/** With the field name and the prefix, the line stays within 998 characters. */
const PLAINTEXT_BYTES_MAX = 650;
const REQUIRED_SEAL_FIELDS = 3;
/** A message that has passed through several clusters has a token of each. */
const TOKENS_MAX = 3;

export class ReportTokens {
  readonly #parts: ReportTokenParts;
  readonly isReturnAddress: (address: string) => boolean;

  constructor(parts: ReportTokenParts) {
    this.#parts = parts;
    this.isReturnAddress = domainMatcher(parts.returnDomains);
  }

  get isEnabled(): boolean {
    return this.#parts.returnDomains.length > 0;
  }

  get hasKey(): boolean {
    return this.#parts.keys.all.length > 0;
  }

  /** Returns the header field for these recipients of the message. */
  issue(
    kind: TokenKind,
    queueId: string,
    message: ReceivedMessage,
    recipients: readonly string[],
  ): { readonly field: string; readonly hash: string } {
    const { name, separator } = FIELDS[kind];
    const { keys, entropy, clock } = this.#parts;
    const [key = null] = keys.all;
    const nonce = entropy.bytes(NONCE_BYTES);
    const prefix = [queueId, recipients.length, nonce.toString('hex')].join(separator);
    const plaintext = key && plaintextOf(message, recipients, clock.now(), key, prefix);
    const hash = hashOf(prefix);
    if (plaintext === null) return { field: `${name}: ${prefix}\r\n`, hash };
    const sealed = seal(key!, nonce, plaintext, prefix).toString('base64url');
    return { field: `${name}: ${prefix}${separator}${sealed}\r\n`, hash };
  }

  /** Null if the seal is missing, forged, expired, or made by another cluster. */
  open(token: ReportToken): SealedMessage | null {
    for (const key of this.#parts.keys.all) {
      const message = this.#openWith(key, token);
      if (message !== null) return message;
    }
    return null;
  }

  #openWith(key: Buffer, { prefix, seal }: ReportToken): SealedMessage | null {
    const plaintext = decrypt(key, prefix, Buffer.from(seal, 'base64url'));
    if (plaintext === null) return null;
    const end = plaintext.indexOf('\n');
    const fields = JSON.parse(plaintext.toString('utf8', 0, end)) as SealFields;
    const [seconds, user, to, from = '', messageId, envid, originalTo] = fields;
    if (this.#parts.clock.now() - seconds * 1_000 > TOKEN_LIFETIME_MS) return null;
    const digests = plaintext.toString('hex', end + 1).match(/.{8}/g) as string[] | null;
    return {
      user,
      to,
      from,
      messageId,
      envid,
      originalTo: originalTo ?? undefined,
      hasRecipient: (address) =>
        digests?.includes(digestOf(address, key, prefix).toString('hex')) === true,
    };
  }
}

/** The tokens in a message header: those of transactions, the latest first, then feedback IDs. */
export function reportTokensIn(header: string): ReportToken[] {
  return (['transaction', 'feedback'] as const).flatMap((kind) => {
    const field = new RegExp(`^${FIELDS[kind].name}:(.*(?:\\r?\\n[ \\t].*)*)`, 'gim');
    const tokens = [...header.matchAll(field)].flatMap(([, value = '']) => {
      const [, prefix, queueId = '', count, seal = ''] = TOKEN.exec(value.replace(/\s/g, '')) ?? [];
      if (!prefix?.includes(FIELDS[kind].separator)) return [];
      return { kind, queueId, recipients: Number(count), prefix, hash: hashOf(prefix), seal };
    });
    return tokens.slice(0, TOKENS_MAX);
  });
}

/** Those who read the history cannot forge a report from this hash. */
function hashOf(prefix: string): string {
  return createHash('sha256').update(prefix).digest('base64url').slice(0, HASH_LENGTH);
}

/** Equal for the spellings of a recipient that reports use. */
export function reportedName(address: string): string {
  return asciiDomain(address)
    .replace(/^"(.*)"@/, '$1@')
    .normalize()
    .toLowerCase();
}

/** A line of JSON, then the digests of several recipients. Null if the essentials are too long. */
function plaintextOf(
  { envelope, user, messageId = '' }: ReceivedMessage,
  recipients: readonly string[],
  now: number,
  key: Buffer,
  prefix: string,
): Buffer | null {
  const [first = ''] = recipients;
  const isShared = recipients.length > 1;
  const listed = isShared && recipients.length <= DIGESTS_MAX ? recipients : [];
  const digests = listed.map((address) => digestOf(address, key, prefix));
  const fields: SealFields = [
    Math.ceil(now / 1_000),
    user,
    isShared ? `@${domainOf(first)}` : first,
    envelope.from,
    messageId,
    envelope.dsn?.envid ?? '',
    isShared ? null : (originalsOf(envelope, first) ?? null),
  ];
  const hasAlias = recipients.some((to) => originalsOf(envelope, to) !== undefined);
  for (; fields.length >= REQUIRED_SEAL_FIELDS; fields.pop()) {
    const [seconds, , to, from = '', id = '', envid = '', originalTo] = fields;
    const kept = hasAlias ? [seconds, user, to, from, id, envid, originalTo ?? []] : fields;
    const plaintext = Buffer.concat([Buffer.from(`${JSON.stringify(kept)}\n`), ...digests]);
    if (plaintext.length <= PLAINTEXT_BYTES_MAX) return plaintext;
  }
  return null;
}

/** Keyed, so that a recipient cannot search for other addresses with the digest of its own. */
function digestOf(address: string, key: Buffer, prefix: string): Buffer {
  const hmac = createHmac('sha256', key).update(`${prefix} ${reportedName(address)}`);
  return hmac.digest().subarray(0, DIGEST_BYTES);
}

function decrypt(key: Buffer, prefix: string, sealed: Buffer): Buffer | null {
  const nonce = Buffer.from(prefix.slice(-2 * NONCE_BYTES), 'hex');
  try {
    return unseal(key, nonce, sealed, prefix);
  } catch {
    return null;
  }
}
