// The members a node starts with, each written `id:host:port`.

import { type Endpoint, parseEndpoint } from './endpoint.js';
import { InvalidValue, quoted } from './problem.js';

export interface Peer {
  readonly id: string;
  readonly address: Endpoint;
}

const NODE_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;

export function parseNodeId(text: string): string | InvalidValue {
  return NODE_ID.test(text) ? text : new InvalidValue(`${quoted(text)} is not a node id`);
}

export function parsePeer(text: string): Peer | InvalidValue {
  const colon = text.indexOf(':');
  const rest = text.slice(colon + 1);
  if (colon < 0 || (!rest.includes(':') && /^[0-9]*$/.test(rest))) {
    return new InvalidValue(`${quoted(text)} is not a peer: it has no node id`);
  }
  const id = parseNodeId(text.slice(0, colon));
  if (id instanceof InvalidValue)
    return new InvalidValue(`${quoted(text)} is not a peer: ${id.what}`);
  const address = parseEndpoint(rest, false);
  if (address instanceof InvalidValue)
    return new InvalidValue(`${quoted(text)} is not a peer: ${address.what}`);
  return { id, address };
}
