// Authenticates peer connections with member keys and cluster secrets. A secret is never sent: each
// side sends an HMAC of the channel binding under every secret that it knows, and the other side
// looks for a match. A key comes with vouchers from the leaders that admitted it, for peers that do
// not know the key yet.

import { constantTimeEqual, hmac } from '../../platform/crypto/checksum.js';
import {
  type CertificateExpiry,
  expiryOf,
  type LinkIdentity,
  type MemberKeys,
} from '../platform/members/member-keys.js';
import type { LinkProof, MemberNet } from '../platform/members/member-net.js';
import type { Voucher } from '../raft/types.js';

export type LinkSide = 'dialer' | 'acceptor';

/** The handshake fields that authenticate the sender. */
export interface AuthFields {
  /** HMACs under the sender's secrets, joined by commas. */
  readonly proofs: string;
  /** The voucher chain for the sender's key, as comma-separated `id proof` pairs. */
  readonly vouchers: string;
}

/** The verified credentials of a peer. */
export interface VerifiedCredentials {
  /** Fingerprint of the sender's key. */
  readonly key: string;
  /**
   * Fingerprints of the signers along the voucher chain. The first may be the sender's own previous
   * key.
   */
  readonly vouchedBy: readonly string[];
  /** True if the peer knows a cluster secret or has a certificate from the configured CA. */
  readonly trusted: boolean;
  /** True if the peer's certificate, or that of its CA, has expired. */
  readonly hasExpired?: boolean | undefined;
}

/** A member key, as stored in the data directory. */
export interface OwnKey {
  /** Private key and certificate, PEM. */
  readonly pem: string;
  /** The previous key's signature of voucherText() for this key; empty for a first key. */
  readonly endorsement: string;
}

/** The configured cluster secrets and CAs. A reload can change them. */
export interface OperatorTrust {
  /** All listed secrets are accepted, which allows a rolling rotation. */
  readonly secrets: readonly string[];
  /** CA certificates for members, in PEM format; empty for none. */
  readonly authorities: string;
}

/** Looks up voucher chains in the roster. */
export interface KnownVouchers {
  vouchersFor(key: string): readonly Voucher[];
}

/** HMACs are truncated to this many characters to keep the handshake small. */
const PROOF_LENGTH = 32;
/** Bounds the work per handshake. Real members send fewer proofs. */
const PROOFS_MAX = 16;
/** The voucher chain must fit in one handshake field. */
const VOUCHERS_LENGTH_MAX = 4000;

export class PeerNet {
  readonly listen: MemberNet['listen'];
  readonly connect: MemberNet['connect'];
  readonly startLiveness: MemberNet['startLiveness'];
  certificateExpiry: CertificateExpiry | null;
  readonly #net: MemberNet;
  readonly #keys: MemberKeys;
  readonly #nodeId: string;
  readonly #knownVouchers: KnownVouchers;
  #fingerprint: string;
  #ownKey: OwnKey;
  #trust: OperatorTrust;

  constructor(parts: {
    nodeId: string;
    open: (identity: LinkIdentity) => MemberNet;
    keys: MemberKeys;
    known: KnownVouchers;
    own: OwnKey;
    trust: OperatorTrust;
  }) {
    const { open, own, trust } = parts;
    this.#net = open({ key: own.pem, authorities: trust.authorities });
    this.#keys = parts.keys;
    this.#nodeId = parts.nodeId;
    this.#knownVouchers = parts.known;
    this.#fingerprint = parts.keys.fingerprintOf(own.pem);
    this.certificateExpiry = expiryOf({ key: own.pem, authorities: trust.authorities });
    this.#ownKey = own;
    this.#trust = trust;
    this.listen = this.#net.listen.bind(this.#net);
    this.connect = this.#net.connect.bind(this.#net);
    this.startLiveness = this.#net.startLiveness.bind(this.#net);
  }

  get handshakesMax(): MemberNet['handshakesMax'] {
    return this.#net.handshakesMax;
  }

  /** Fingerprint of this node's key. */
  get key(): string {
    return this.#fingerprint;
  }

  /** True if a cluster secret or a CA is configured. */
  get requiresCredentials(): boolean {
    return this.#trust.secrets.length > 0 || this.#trust.authorities !== '';
  }

  /** Signs `text` with this node's key. `purpose` provides domain separation. */
  sign(purpose: string, text: string): string {
    return this.#keys.endorse(this.#ownKey.pem, `${purpose}\n${text}`);
  }

  /** Fingerprint of the key that signed the text; empty if the signature is not valid. */
  signerOf(signature: string, purpose: string, text: string): string {
    return this.#keys.endorserOf(signature, `${purpose}\n${text}`);
  }

  /** Sets the credentials for new connections. Throws, changing nothing, if the key is unusable. */
  use(own: OwnKey, trust: OperatorTrust): void {
    this.#net.identify({ key: own.pem, authorities: trust.authorities });
    this.#fingerprint = this.#keys.fingerprintOf(own.pem);
    this.certificateExpiry = expiryOf({ key: own.pem, authorities: trust.authorities });
    this.#ownKey = own;
    this.#trust = trust;
  }

  /** Signs a statement that member `id` owns `key`. */
  vouch(id: string, key: string): Voucher {
    return {
      id,
      key,
      by: this.key,
      proof: this.#keys.endorse(this.#ownKey.pem, voucherText(id, key)),
    };
  }

  /** The previous key's voucher for the current key; null if the key was never rotated. */
  get ownVoucher(): Voucher | null {
    const { endorsement: proof } = this.#ownKey;
    if (proof === '') return null;
    const id = this.#nodeId;
    const key = this.key;
    return { id, key, by: this.#keys.endorserOf(proof, voucherText(id, key)), proof };
  }

  /** Builds the credentials that this node sends as `side`. */
  evidence({ binding }: LinkProof, side: LinkSide): AuthFields {
    const { secrets } = this.#trust;
    const proofs = secrets.map((secret) => proofOf(secret, binding, side)).join(',');
    let vouchers = '';
    for (const { id, proof } of this.#ownVoucherChain()) {
      const longer = `${vouchers}${vouchers === '' ? '' : ','}${id} ${proof}`;
      if (longer.length > VOUCHERS_LENGTH_MAX) break;
      vouchers = longer;
    }
    return { proofs, vouchers };
  }

  /** Verifies the credentials that a peer sent as `side`. */
  examine(
    link: LinkProof,
    greeting: AuthFields & { nodeId: string },
    side: LinkSide,
  ): VerifiedCredentials {
    const given = greeting.proofs.split(',', PROOFS_MAX);
    const proves = (secret: string): boolean => {
      const expected = proofOf(secret, link.binding, side);
      return given.some((proof) => constantTimeEqual(proof, expected));
    };
    return {
      key: link.key,
      vouchedBy: this.#verifyVoucherChain(greeting.nodeId, link.key, greeting.vouchers),
      trusted: link.certified || this.#trust.secrets.some(proves),
      hasExpired: link.hasExpired,
    };
  }

  #ownVoucherChain(): readonly Voucher[] {
    const recorded = this.#knownVouchers.vouchersFor(this.key);
    const own = recorded.length === 0 ? this.ownVoucher : null;
    return own === null ? recorded : [own, ...this.#knownVouchers.vouchersFor(own.by)];
  }

  /** Follows the voucher chain up to the first invalid signature. */
  #verifyVoucherChain(nodeId: string, key: string, vouchers: string): string[] {
    const found: string[] = [];
    let about = key;
    for (const voucher of vouchers === '' ? [] : vouchers.split(',')) {
      const end = voucher.indexOf(' ');
      const id = voucher.slice(0, end);
      const by = this.#keys.endorserOf(voucher.slice(end + 1), voucherText(id, about));
      if (by === '' || (found.length === 0 && id !== nodeId)) break;
      found.push(by);
      about = by;
    }
    return found;
  }
}

/** The text that a voucher signs. */
export function voucherText(id: string, key: string): string {
  return `${id} ${key}`;
}

function proofOf(secret: string, binding: string, side: LinkSide): string {
  return hmac(secret, `${side} ${binding}`).slice(0, PROOF_LENGTH);
}
