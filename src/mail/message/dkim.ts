// Signs mail with DKIM (RFC 6376), using RSA or Ed25519 keys (RFC 8463). Every key of the author's
// domain adds a signature. The keys of example.org also sign for subdomains that have no key.
// nodemailer does the canonicalization.

import { createHash, type KeyObject } from 'node:crypto';
import { finished } from 'node:stream/promises';
import RelaxedBody from 'nodemailer/lib/dkim/relaxed-body';
import signer from 'nodemailer/lib/dkim/sign';
import { domainOf } from '../address/domains.js';
import type { Hashing } from '../platform/hashing.js';
import { SmtpReply } from '../smtp-reply.js';
import { parseAuthors } from './authors.js';
import { feedbackFields, type IdentifiedMessage, NO_FEEDBACK } from './feedback-fields.js';
import { AGENT_FIELDS, type AgentField } from './header-editor.js';
import { headerOf } from './message-head.js';
import type { ReportTokens } from './report-token.js';

export interface DkimKey {
  readonly domain: string;
  /** The public key is in DNS at `<selector>._domainkey.<domain>`. */
  readonly selector: string;
  readonly privateKey: KeyObject;
}

interface HeaderLine {
  /** The lower-case field name. */
  readonly key: string;
  /** The raw field, decoded as latin1. */
  readonly line: string;
}

/** Signed if present. One-click unsubscription requires both of its fields (RFC 8058). */
const SIGNED_FIELDS = [
  'From:Sender:Reply-To:To:Cc:Subject:Date:Message-ID:In-Reply-To:References',
  'MIME-Version:Content-Type:Content-Transfer-Encoding:Content-ID:Content-Description',
  'Resent-From:Resent-Sender:Resent-To:Resent-Cc:Resent-Date:Resent-Message-ID',
  'List-Id:List-Help:List-Subscribe:List-Post:List-Owner:List-Archive',
  'List-Unsubscribe:List-Unsubscribe-Post:OTP-Token',
  'CFBL-Address:CFBL-Feedback-ID:Feedback-ID',
].join(':');

/** Receivers ignore other key types, and shorter RSA keys (RFC 8301). */
export function isSigningKey({ asymmetricKeyType, asymmetricKeyDetails }: KeyObject): boolean {
  if (asymmetricKeyType === 'ed25519') return true;
  return asymmetricKeyType === 'rsa' && (asymmetricKeyDetails?.modulusLength ?? 0) >= 1_024;
}

/** The keys that all nodes share through the store. */
export interface StoredDkimKeys {
  keysOf(domain: string): readonly DkimKey[] | 'unavailable' | undefined;
  ensureLoaded(): Promise<void>;
}

type Signing = Pick<Hashing, 'sign'>;

export class DkimKeys {
  readonly #signing: Signing;
  readonly #fileKeys = new Map<string, readonly DkimKey[]>();
  readonly #stored: StoredDkimKeys | null;
  readonly #tokens: ReportTokens | null;

  /** With `tokens`, mail for a return address asks for complaints. */
  constructor(
    keys: readonly DkimKey[],
    signing: Signing,
    stored: StoredDkimKeys | null = null,
    tokens?: ReportTokens,
  ) {
    this.#tokens = tokens?.isEnabled ? tokens : null;
    this.#signing = signing;
    this.#stored = stored;
    for (const key of keys) {
      this.#fileKeys.set(key.domain, [...(this.#fileKeys.get(key.domain) ?? []), key]);
    }
  }

  signsFor(domain: string): boolean {
    return this.#find(domain) !== undefined;
  }

  /** The domain itself, or the parent whose keys sign for it. Null if there are no keys. */
  signingDomainOf(domain: string): string | null {
    const keys = this.#find(domain);
    return keys === undefined ? null : (keys !== 'unavailable' && keys[0]?.domain) || domain;
  }

  /** The keys of the domain or its nearest parent. For the same name, files take precedence. */
  #find(domain: string): ReturnType<StoredDkimKeys['keysOf']> {
    for (let name = domain; ; name = name.slice(name.indexOf('.') + 1)) {
      const keys = this.#fileKeys.get(name) ?? this.#stored?.keysOf(name);
      if (keys !== undefined || !name.includes('.')) return keys;
    }
  }

  /**
   * Null if the message gets no signature and no feedback fields. Throws SmtpReply if there may be
   * a key that cannot be read. `header` ends with its last line.
   */
  begin(header: Buffer, message: () => IdentifiedMessage): Signature | null {
    if (this.#fileKeys.size === 0 && this.#stored === null && this.#tokens === null) return null;
    const lines = splitHeaderFields(header);
    const field = (name: string): string | undefined => valuesOf(lines, name).at(-1);
    const authorDomain = authorDomainOf(lines);
    const keys = this.#find(authorDomain) ?? [];
    if (keys === 'unavailable')
      throw new SmtpReply(451, '4.3.5 The DKIM key is not available now, please try again later');
    const signsFor = (domain: string): boolean => typeof this.#find(domain) === 'object';
    const { text, thirdParty } =
      this.#tokens === null
        ? NO_FEEDBACK
        : feedbackFields(this.#tokens, message(), { field, authorDomain, signsFor });
    const others = thirdParty === undefined ? [] : (this.#find(thirdParty) as readonly DkimKey[]);
    // The key of a parent domain may sign for both.
    const all = others[0]?.domain === keys[0]?.domain ? keys : [...keys, ...others];
    return all.length === 0 && text === '' ? null : new Signature(lines, all, this.#signing, text);
  }

  /** True if the author has a readable key, and no signature in `signature` is the author's. */
  hasNewKeyFor(header: Buffer, signature = ''): boolean {
    if (this.#fileKeys.size === 0 && this.#stored === null) return false;
    const domain = authorDomainOf(splitHeaderFields(header));
    const signers = Array.from(signature.matchAll(/^ d=([^;]+);/gm), ([, signer]) => signer);
    const isSigned = signers.some((signer) => `.${domain}`.endsWith(`.${signer}`));
    return !isSigned && typeof this.#find(domain) === 'object';
  }

  /** Signs a complete message for the first of `domains` that has keys. Null if none has. */
  async sign(message: Buffer, domains: readonly string[]): Promise<string | null> {
    await this.#stored?.ensureLoaded();
    const keys = domains.map((domain) => this.#find(domain)).find((one) => typeof one === 'object');
    if (keys === undefined) return null;
    const header = headerOf(message);
    const signature = new Signature(splitHeaderFields(header), keys, this.#signing);
    await signature.add(message.subarray(header.length + '\r\n\r\n'.length));
    return signature.end();
  }
}

function splitHeaderFields(header: Buffer): HeaderLine[] {
  return header
    .toString('latin1')
    .split(/\r?\n(?![ \t])/)
    .map((line) => ({ key: line.slice(0, line.indexOf(':')).trim().toLowerCase(), line }));
}

function valuesOf(lines: readonly HeaderLine[], name: string): string[] {
  return lines
    .filter(({ key }) => key === name)
    .map(({ line }) => Buffer.from(line.slice(line.indexOf(':') + 1), 'latin1').toString());
}

function authorDomainOf(lines: readonly HeaderLine[]): string {
  const [author] = parseAuthors(valuesOf(lines, 'from').at(-1) ?? '');
  return domainOf(author?.address ?? '');
}

export function agentFieldsOf(header: Buffer): AgentField[] {
  const lines = splitHeaderFields(header);
  return AGENT_FIELDS.flatMap((name) =>
    valuesOf(lines, name).map((value) => ({ name, value: value.replace(/\r?\n/g, '') })),
  );
}

export class Signature {
  #header: HeaderLine[];
  readonly #signingKeys: readonly DkimKey[];
  readonly #signing: Signing;
  readonly #addedFields: string;
  readonly #bodyHasher = new RelaxedBody();
  #bodyHash = '';

  /** `addedFields` are complete lines that go on top of the header, and are signed with it. */
  constructor(header: HeaderLine[], keys: readonly DkimKey[], signing: Signing, addedFields = '') {
    this.#signing = signing;
    this.#addedFields = addedFields;
    this.#header = header;
    this.#signingKeys = keys;
    this.#bodyHasher.on('hash', (hash: string) => {
      this.#bodyHash = hash;
    });
    this.#bodyHasher.resume();
  }

  /** Replaces the header, after the content filter has changed it. */
  useHeader(header: Buffer): void {
    this.#header = splitHeaderFields(header);
  }

  /** Adds the next chunk of the body to the hash. */
  add(bytes: Buffer): Promise<void> {
    if (this.#signingKeys.length === 0) return Promise.resolve();
    return new Promise((resolve) => this.#bodyHasher.write(bytes, () => resolve()));
  }

  /** The fields for the top of the message: a DKIM-Signature per key, and the added ones. */
  async end(): Promise<string> {
    this.#bodyHasher.end();
    await finished(this.#bodyHasher);
    const header = [...splitHeaderFields(Buffer.from(this.#addedFields)), ...this.#header];
    const signatures = this.#signingKeys.map((key) => this.#signatureField(key, header));
    return (await Promise.all(signatures)).join('') + this.#addedFields;
  }

  async #signatureField(key: DkimKey, header: HeaderLine[]): Promise<string> {
    const { domain, selector, privateKey } = key;
    const { headers, fieldNames } = signer.relaxedHeaders(header, SIGNED_FIELDS);
    const type = privateKey.asymmetricKeyType;
    const lines = [
      `v=1; a=${type}-sha256; c=relaxed/relaxed;`,
      `d=${domain}; q=dns/txt; s=${selector};`,
      `bh=${this.#bodyHash};`,
      ...(`h=${fieldNames};`.match(/.{1,74}[:;]/g) ?? []),
      'b=',
    ];
    const signed = Buffer.from(`${headers}dkim-signature:${lines.join(' ')}`, 'latin1');
    const signature =
      type === 'ed25519'
        ? await this.#signing.sign(null, createHash('sha256').update(signed).digest(), privateKey)
        : await this.#signing.sign('sha256', signed, privateKey);
    const folded = signature.toString('base64').replace(/.{72}(?=.)/g, '$&\r\n ');
    return `DKIM-Signature: ${lines.join('\r\n ')}${folded}\r\n`;
  }
}
