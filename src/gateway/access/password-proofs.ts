// Challenge-response authentication of the default user, used by joining nodes
// (store/member/boot/seed-node.ts). Proofs derive from this node's `requirepass`, not from the
// replicated password hash, which anyone with a backup could read.

import { constantTimeEqual, sha256 } from '../../platform/crypto/checksum.js';
import type { Entropy } from '../../platform/crypto/entropy.js';
import {
  type Challenge,
  PasswordKeys,
  proofOfAnswer,
  proofOfRequest,
} from '../../platform/crypto/password-proof.js';
import { HttpError, type HttpRequest } from '../../platform/http/http.js';
import type { Server } from '../../store/server/server.js';
import { configuredHash } from '../../store/server/settings/access.js';

const NONCE_TTL_MS = 60_000;
const BODY_BYTES_MAX = 64 * 1024;

export interface Proof {
  readonly nonce: string;
  readonly proof: string;
}

export class PasswordProofs {
  readonly #server: Server;
  readonly #entropy: Entropy;
  readonly #keys = new PasswordKeys();
  #nonce = '';
  #nonceExpiresAt = 0;
  /** Proofs accepted under the current nonce, kept to prevent replays. */
  readonly #usedProofs = new Set<string>();

  constructor(server: Server, entropy: Entropy) {
    this.#server = server;
    this.#entropy = entropy;
  }

  challenge(): Challenge {
    const now = this.#server.clock.monotonic();
    if (now >= this.#nonceExpiresAt) {
      this.#nonce = this.#entropy.bytes(18).toString('base64url');
      this.#nonceExpiresAt = now + NONCE_TTL_MS;
      this.#usedProofs.clear();
    }
    const salt = sha256(this.#server.group.membership().clusterId);
    return { salt, nonce: this.#nonce };
  }

  /** True if the proof is for the current challenge and has not been used. */
  isNew({ nonce, proof }: Proof): boolean {
    return nonce.startsWith(`${this.challenge().nonce}.`) && !this.#usedProofs.has(proof);
  }

  /**
   * Resolves with a function that signs the response, or null if the proof is wrong. Rejects with
   * an HttpError if this node does not know the password.
   */
  async check(request: HttpRequest, { nonce, proof }: Proof) {
    const { access, settings } = this.#server;
    const { requirepass } = settings.values;
    const hash = configuredHash(requirepass);
    if (hash === '' || !access.accepts(access.users.default, hash)) {
      throw new HttpError(409, 'requirepass of this node is not the password of the cluster');
    }
    const key = await this.#keys.keyOf(requirepass, this.challenge().salt);
    const body = (await request.body(BODY_BYTES_MAX)).toString();
    const path = [request.path, ...request.query].join();
    const expected = proofOfRequest(key, { nonce, method: request.method, path, body });
    if (!constantTimeEqual(proof, expected) || !this.isNew({ nonce, proof })) return null;
    this.#usedProofs.add(proof);
    return { givenHash: hash, prove: (answer: string) => proofOfAnswer(key, proof, answer) };
  }
}
