// Resolves the name that an operator gave for a shard.

import { formatEndpoint } from '../../../../config/endpoint.js';
import type { MemberLocation } from '../../../machine/sharding/slot-map.js';
import type { ShardsHost } from '../host.js';
import { RefusedError, sanitizeErrorMessage } from '../link.js';

/** `name` is an id prefix or a member's address, and may name this shard. Throws RefusedError. */
export function resolveShard({ place, slots }: ShardsHost, name: string): string {
  const isAt = ({ host, port, tlsPort }: MemberLocation): boolean =>
    [port, tlsPort].some((each) => formatEndpoint({ host, port: each }) === name);
  const found = [place, ...(slots.map?.shards.values() ?? [])].filter(
    ({ id, members }) => id.startsWith(name) || members.some(isAt),
  );
  if (found.length === 1) return found[0]!.id;
  const why = found.length === 0 ? 'there is no shard' : 'more than one shard matches';
  throw new RefusedError(`ERR ${why} "${sanitizeErrorMessage(name)}"`);
}
