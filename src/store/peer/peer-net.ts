// The network as one member uses it: its key, its secrets, and what others prove to it in their
// greetings. A secret is never sent. Each side sends an HMAC of the connection's binding under
// every secret that it knows; the other side looks for one that it can compute too. A key that the
// other side does not know comes with the statements of the leaders that took it in.

import { hmac, sameText } from '../../platform/checksum.js';
import type { LinkIdentity, MemberKeys } from '../../platform/member-keys.js';
import type { LinkProof, MemberNet } from '../../platform/member-net.js';
import type { Voucher } from '../raft/types.js';

export type Side = 'dialer' | 'acceptor';

/** The fields of a greeting that prove who sent it. */
export interface Evidence {
  /** HMACs under the sender's secrets, joined by commas. */
  readonly proofs: string;
  /**
   * Who vouches for the sender's key, who vouches for the key of that member, and so on: `id proof`
   * of each Voucher, joined by commas.
   */
  readonly vouchers: string;
}

/** What a greeting has proven. */
export interface Proven {
  /** Fingerprint of the sender's key. */
  readonly key: string;
  /**
   * Fingerprints of the key that vouches for it, of the key that vouches for that one, and so on.
   * The first may be the sender's own former key.
   */
  readonly vouchedBy: readonly string[];
  /** It knows the operator's secret, or has a certificate of the operator's authority. */
  readonly trusted: boolean;
}

/** The key of a member, as its directory keeps it. */
export interface OwnKey {
  /** Private key and certificate, PEM. */
  readonly pem: string;
  /** The key that it replaced has signed voucherText() with it; empty if there was none. */
  readonly endorsement: string;
}

/** What the operator gave this node; may change while it runs. */
export interface OperatorTrust {
  /** Each of them is accepted, so that they can be exchanged one member after another. */
  readonly secrets: readonly string[];
  /** Certificates of the authorities that issue certificates for members, PEM; empty for none. */
  readonly authorities: string;
}

/** The part of the roster that a greeting shows. */
export interface KnownVouchers {
  vouchersFor(key: string): readonly Voucher[];
}

/** Enough to tell one connection's proofs from another's, and short in a greeting. */
const PROOF_LENGTH = 32;
/** More than any member sends. */
const PROOFS_MAX = 16;
/** They have to fit into a field of a greeting. */
const VOUCHERS_LENGTH_MAX = 4000;

export class PeerNet {
  readonly listen: MemberNet['listen'];
  readonly connect: MemberNet['connect'];
  readonly startLiveness: MemberNet['startLiveness'];
  readonly #net: MemberNet;
  readonly #keys: MemberKeys;
  readonly #nodeId: string;
  readonly #known: KnownVouchers;
  #key: string;
  #own: OwnKey;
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
    this.#known = parts.known;
    this.#key = parts.keys.fingerprintOf(own.pem);
    this.#own = own;
    this.#trust = trust;
    this.listen = this.#net.listen.bind(this.#net);
    this.connect = this.#net.connect.bind(this.#net);
    this.startLiveness = this.#net.startLiveness.bind(this.#net);
  }

  /** Fingerprint of this node's key. */
  get key(): string {
    return this.#key;
  }

  /** The operator gave this node a way to tell who belongs to the cluster. */
  get demandsTrust(): boolean {
    return this.#trust.secrets.length > 0 || this.#trust.authorities !== '';
  }

  /** Signs a text with this node's key. `purpose` keeps it apart from what else is signed. */
  sign(purpose: string, text: string): string {
    return this.#keys.endorse(this.#own.pem, `${purpose}\n${text}`);
  }

  /** Fingerprint of the key that signed the text; empty if the signature is not valid. */
  signerOf(signature: string, purpose: string, text: string): string {
    return this.#keys.endorserOf(signature, `${purpose}\n${text}`);
  }

  /** New connections use them. Throws if the key cannot be used; then nothing changes. */
  use(own: OwnKey, trust: OperatorTrust): void {
    this.#net.identify({ key: own.pem, authorities: trust.authorities });
    this.#key = this.#keys.fingerprintOf(own.pem);
    this.#own = own;
    this.#trust = trust;
  }

  /** This node says with its key that the member `id` has `key`. */
  vouch(id: string, key: string): Voucher {
    return {
      id,
      key,
      by: this.key,
      proof: this.#keys.endorse(this.#own.pem, voucherText(id, key)),
    };
  }

  /** This node's former key vouches for the present one; null if there was none. */
  get ownVoucher(): Voucher | null {
    const { endorsement: proof } = this.#own;
    if (proof === '') return null;
    const id = this.#nodeId;
    const key = this.key;
    return { id, key, by: this.#keys.endorserOf(proof, voucherText(id, key)), proof };
  }

  /** For a greeting that this node sends as `side`. */
  evidence({ binding }: LinkProof, side: Side): Evidence {
    const { secrets } = this.#trust;
    const proofs = secrets.map((secret) => proofOf(secret, binding, side)).join(',');
    let vouchers = '';
    for (const { id, proof } of this.#vouchers()) {
      const longer = `${vouchers}${vouchers === '' ? '' : ','}${id} ${proof}`;
      if (longer.length > VOUCHERS_LENGTH_MAX) break;
      vouchers = longer;
    }
    return { proofs, vouchers };
  }

  /** Of a greeting that was sent as `side`. */
  examine(link: LinkProof, greeting: Evidence & { nodeId: string }, side: Side): Proven {
    const given = greeting.proofs.split(',', PROOFS_MAX);
    const proves = (secret: string): boolean => {
      const expected = proofOf(secret, link.binding, side);
      return given.some((proof) => sameText(proof, expected));
    };
    return {
      key: link.key,
      vouchedBy: this.#vouchedBy(greeting.nodeId, link.key, greeting.vouchers),
      trusted: link.certified || this.#trust.secrets.some(proves),
    };
  }

  #vouchers(): readonly Voucher[] {
    const recorded = this.#known.vouchersFor(this.key);
    const own = recorded.length === 0 ? this.ownVoucher : null;
    return own === null ? recorded : [own, ...this.#known.vouchersFor(own.by)];
  }

  /** Stops at the first statement that is not valid. */
  #vouchedBy(nodeId: string, key: string, vouchers: string): string[] {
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

/** What is signed to say that the member `id` has `key`. */
export function voucherText(id: string, key: string): string {
  return `${id} ${key}`;
}

function proofOf(secret: string, binding: string, side: Side): string {
  return hmac(secret, `${side} ${binding}`).slice(0, PROOF_LENGTH);
}
