// A client for a seed node's HTTP API. An attacker may impersonate the seed or eavesdrop, so both
// ends prove that they know the cluster password without sending it.

import { asciiText } from '../../../base/text/text-encoding.js';
import { constantTimeEqual } from '../../../platform/crypto/checksum.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import {
  type Challenge,
  type PasswordKeys,
  proofOfAnswer,
  proofOfRequest,
} from '../../../platform/crypto/password-proof.js';
import { readSmallFile } from '../../../platform/files/small-file.js';
import {
  type HttpReply,
  type HttpTarget,
  httpRequest,
} from '../../../platform/http/http-client.js';
import type { Config } from '../../settings/load.js';

/** Long, because the cluster answers a join request only after the membership change. */
const POST_TIMEOUT_MS = 20_000;
const GET_TIMEOUT_MS = 5000;
const CA_BYTES_MAX = 1024 * 1024;

type Request = readonly [method: 'GET' | 'POST', path: string, body: string];

export class SeedNode {
  readonly #target: HttpTarget;
  readonly #config: Config;
  readonly #entropy: Entropy;
  readonly #keys: PasswordKeys;

  constructor(place: HttpTarget, config: Config, entropy: Entropy, keys: PasswordKeys) {
    this.#target = place;
    this.#config = config;
    this.#entropy = entropy;
    this.#keys = keys;
  }

  /** Resolves with the response body. Rejects on an HTTP error or an invalid proof. */
  async ask(...request: Request): Promise<string> {
    const { requirepass: password } = this.#config;
    if (password === '') return (await this.#send(request)).body.toString();
    const challenge = await this.#send(['GET', '/api/v1/auth/challenge', '']);
    const { salt, nonce: given } = JSON.parse(challenge.body.toString()) as Challenge;
    const key = await this.#keys.keyOf(password, String(salt));
    const nonce = `${given}.${this.#entropy.bytes(18).toString('base64url')}`;
    const [method, path, body] = request;
    const proof = proofOfRequest(key, { nonce, method, path, body });
    const reply = await this.#send(request, `Proof ${nonce}:${proof}`);
    const text = reply.body.toString();
    const found = String(reply.headers['authentication-info'] ?? '');
    if (constantTimeEqual(found, proofOfAnswer(key, proof, text))) return text;
    throw new Error('the node that answers does not know the password');
  }

  async #send([method, path, body]: Request, authorization = ''): Promise<HttpReply> {
    const { tlsCertFile, tlsCaCertFile } = this.#config;
    const file = tlsCaCertFile === '' ? null : readSmallFile(tlsCaCertFile, CA_BYTES_MAX);
    const protocol = tlsCertFile === '' ? 'http:' : 'https:';
    const reply = await httpRequest(
      { ...this.#target, protocol, path },
      {
        method,
        body,
        timeoutMs: method === 'GET' ? GET_TIMEOUT_MS : POST_TIMEOUT_MS,
        headers: { 'content-type': 'application/json', ...(authorization && { authorization }) },
        ca: file === null ? undefined : asciiText(file),
      },
    );
    if (reply.status === 200) return reply;
    throw new Error(`${reply.status} ${reply.body.toString().trim()}`);
  }
}
