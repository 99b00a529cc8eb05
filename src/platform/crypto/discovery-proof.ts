// The challenge with which a client and a store node prove that both know the discovery secret:
//
//   HELLO 2 CHALLENGE <nonce> <proof>[,<proof>...]      one proof for each secret of the client
//   +<proof> <identity of the node, JSON in base64>
//
// Every proof covers the nonce, the node's address and its TLS key. A host that relays the
// challenge to a real node has a different address or key, so the exchange fails.

import { hash, type X509Certificate } from 'node:crypto';
import { constantTimeEqual, hmac } from './checksum.js';

/** Any host on the network can obtain a proof and test guesses against it offline. */
export const DISCOVERY_SECRET_LENGTH_MIN = 16;
export const DISCOVERY_NAME = /^[\w.-]{1,63}$/;

/** The node's end of a connection. */
export interface ChannelBinding {
  /** `address:port`. */
  readonly address: string;
  /** See tlsKeyOf. Empty without TLS. */
  readonly tlsKey: string;
}

export interface ClusterStanding {
  /**
   * A `loading` node may have data. A `founder` is an empty node with the `bootstrap` setting. An
   * `outside` node is waiting to be added.
   */
  readonly state: 'loading' | 'founder' | 'outside' | 'member' | 'removed';
  /** Empty unless the node is a member. */
  readonly clusterId: string;
  /** `key` is the fingerprint of the member's key. */
  readonly members: readonly { readonly id: string; readonly key: string }[];
  readonly hasReplicationFactor: boolean;
}

export interface ProvenIdentity extends ClusterStanding {
  /** The discovery name. */
  readonly name: string;
  readonly nodeId: string;
  /** The fingerprint of the node's member key. It may be empty while the node is loading. */
  readonly key: string;
  readonly raftAddress: string;
}

export interface DiscoveryChallenge extends ChannelBinding {
  readonly nonce: string;
}

export function tlsKeyOf({ publicKey }: X509Certificate): string {
  const key = publicKey.export({ type: 'spki', format: 'der' });
  return hash('sha256', key, 'hex');
}

function proofOf(secret: string, challenge: DiscoveryChallenge, ...content: string[]): string {
  // A dual-stack socket reports an IPv4 address in mapped form.
  const address = challenge.address.replace(/^\[::ffff:([\d.]+)\]/, '$1');
  const { nonce, tlsKey } = challenge;
  return hmac(secret, JSON.stringify(['helios discovery', nonce, address, tlsKey, ...content]));
}

export function clientProofs(secrets: readonly string[], challenge: DiscoveryChallenge): string {
  return secrets.map((secret) => proofOf(secret, challenge, 'client')).join(',');
}

/** The node's reply, or null if the client has proven none of the secrets. */
export function answerChallenge(
  secrets: readonly string[],
  challenge: DiscoveryChallenge,
  proofs: string,
  identity: ProvenIdentity,
): string | null {
  const secret = secrets.find((each) => {
    const expected = proofOf(each, challenge, 'client');
    return proofs.split(',').some((proof) => constantTimeEqual(proof, expected));
  });
  if (secret === undefined) return null;
  const body = Buffer.from(JSON.stringify(identity)).toString('base64');
  return `${proofOf(secret, challenge, 'node', body)} ${body}`;
}

/** Null if the reply proves none of the secrets. */
export function verifyAnswer(
  secrets: readonly string[],
  challenge: DiscoveryChallenge,
  answer: string,
): ProvenIdentity | null {
  const [proof = '', body = ''] = answer.split(' ');
  const isProven = secrets.some((each) =>
    constantTimeEqual(proof, proofOf(each, challenge, 'node', body)),
  );
  return isProven ? (JSON.parse(Buffer.from(body, 'base64').toString()) as ProvenIdentity) : null;
}
