// Finds the limits that apply to an event, and their counter keys: `<prefix><name>:<subject>`, such
// as `elemta:ratelimit:ip:192.0.2.1`.

import { clientNetwork } from '../../base/addresses/ip-address.js';
import { COUNTER_SUFFIXES } from '../../client/limits/rule.js';
import { limitForClient } from './default-limit.js';
import type { Counted, Limit } from './limit.js';
import type { OverrideCache } from './override-cache.js';

/**
 * Identifies whom to charge. `client` is an IP address. A limit is skipped if the field that it
 * counts by is missing or empty.
 */
export interface Caller {
  readonly client: string;
  readonly user?: string;
  readonly senderDomain?: string;
  readonly recipientDomain?: string;
}

/** A limit that applies to an event. */
export interface ApplicableLimit {
  readonly limit: Limit;
  readonly subject: string;
  readonly key: string;
}

export function applicableLimits(
  limits: readonly Limit[],
  prefix: string,
  of: readonly Counted[],
  caller: Caller,
  overrides?: Pick<OverrideCache, 'limitFor'>,
): ApplicableLimit[] {
  if (!limits.some((row) => of.includes(row.of))) return [];
  return limits.flatMap((row) => {
    const subject = of.includes(row.of) ? subjectOf(row, caller) : '';
    if (subject === '') return [];
    const who = row.by === 'client' ? caller.client : subject;
    const limit = overrides === undefined ? row : overrides.limitFor(row, who);
    if (limit === null) return [];
    const suffix = COUNTER_SUFFIXES[row.algorithm] + variantOf(row, limit);
    const key = `${prefix}${row.name}:${subject}${suffix}`;
    return [{ limit: limitForClient(limit, caller.client), subject, key }];
  });
}

/**
 * The state of a bucket is valid for one rate only, and that of a fixed window for one period. An
 * override that changes these gets its own counter.
 */
function variantOf(row: Limit, limit: Limit): string {
  if (limit === row || row.algorithm === 'sliding-window') return '';
  if (row.algorithm !== 'fixed-window') return `:${limit.max}/${limit.perMs}`;
  return limit.perMs === row.perMs ? '' : `:${limit.perMs}`;
}

function subjectOf({ by, ipv6Prefix }: Limit, caller: Caller): string {
  if (by === 'client') return clientNetwork(caller.client, ipv6Prefix);
  if (by === 'user') return (caller.user ?? '').toLowerCase();
  if (by === 'cluster') return 'all';
  const domain = by === 'sender-domain' ? caller.senderDomain : caller.recipientDomain;
  return (domain ?? '').toLowerCase();
}
