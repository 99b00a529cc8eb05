// HELLO 2 CHALLENGE: proves the discovery secret to a client (platform/crypto/discovery-proof.ts).
// It is an option of HELLO because a new command would need a feature level, which a node does not
// know while it is loading or has no leader.

import { REPLY_PHRASES } from '../../../base/protocol/error-replies.js';
import { answerChallenge } from '../../../platform/crypto/discovery-proof.js';
import { ErrorReply, type Reply, SimpleString } from '../../resp/reply.js';
import type { Client } from '../client.js';
import type { Server } from '../server.js';
import { connectedToPort } from '../topology/client-port.js';

const NO_SECRET = new ErrorReply(`ERR this node has no ${REPLY_PHRASES.discoverySecret}`);
const WRONG_PROOF = new ErrorReply(
  `ERR the ${REPLY_PHRASES.discoverySecret}s differ, or the connection passes through NAT or a proxy`,
);

export function isChallenge(args: readonly string[]): boolean {
  return args.length === 5 && args[2]!.toLowerCase() === 'challenge';
}

export function replyToChallenge(
  client: Client,
  [, , , nonce = '', proofs = '']: readonly string[],
  { settings, instruments }: Server,
): Reply {
  const { discoverySecret: secrets, tlsPort } = settings.values;
  if (secrets.length === 0 || instruments.discoveryIdentity === null) return NO_SECRET;
  const tlsKey = connectedToPort(client, tlsPort) ? instruments.tlsKey : '';
  const challenge = { nonce, address: client.local, tlsKey };
  const answer = answerChallenge(secrets, challenge, proofs, instruments.discoveryIdentity());
  return answer === null ? WRONG_PROOF : new SimpleString(answer);
}
