// Finds the counters of a mail limit for a client, user or domain that an operator has typed. The
// rules come from the heartbeats of the mail nodes and policy servers.

import { clientNetwork } from '../../base/addresses/ip-address.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import { policyPrefix } from '../../client/coordination/refusals.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { StoredCounter } from '../../client/limits/stored-limiter.js';
import { InvalidValue, quoted } from '../../config/problem.js';
import { domainOf } from '../address/domains.js';
import { parseLooseNetwork } from '../address/networks.js';
import { limitPrefix } from '../keys.js';
import type { Limit } from './limit.js';
import { OverrideStore } from './override-store.js';
import { OverrideTable, targetsOf } from './override-table.js';
import { applicableLimits } from './uses.js';

export interface RunningLimit {
  readonly row: Limit;
  readonly node: ClusterNode;
}

const UNLIMITED = Number.POSITIVE_INFINITY;
const ALL_PREFIX_LENGTHS = Array.from({ length: 129 }, (_, at) => 128 - at);

/** The limits of all running mail nodes and policy servers. */
export async function runningLimits(store: JobStore, namespace: string): Promise<RunningLimit[]> {
  const views = await Promise.all(
    [namespace, policyPrefix(namespace)].map((prefix) => lookAtCluster(store, prefix)),
  );
  return views
    .flatMap(({ nodes }) => nodes.filter(({ isRunning }) => isRunning))
    .flatMap((node) => ((node.facts.limits ?? []) as Limit[]).map((row) => ({ row, node })));
}

/** One for each node. */
export async function mailCounters(
  store: JobStore,
  namespace: string,
  limits: readonly RunningLimit[],
  who: string,
): Promise<(StoredCounter | InvalidValue)[]> {
  const overrides = new OverrideStore(store, namespace);
  const counterOf = async ({ row, node }: RunningLimit) => {
    const spellings = spellingsOf(row, who.trim());
    if (spellings instanceof InvalidValue) return spellings;
    const names = spellings
      .flatMap((text) => targetsOf(row.by, text.toLowerCase(), ALL_PREFIX_LENGTHS))
      .map((target) => ({ limit: row.name, target }));
    const table = new OverrideTable(row);
    for (const override of await overrides.read(names)) if (override !== null) table.set(override);
    const lookup = { limitFor: (_: Limit, subject: string) => table.limitFor(subject) };
    const prefix = String(node.facts.rate_limit_prefix);
    // After a store becomes sharded, a counter keeps its old key until its next use.
    const uses = [false, true].flatMap((isCluster) =>
      spellings.flatMap((text) => {
        const caller = { client: text, user: text, senderDomain: text, recipientDomain: text };
        const begin = limitPrefix(prefix, { isCluster });
        return applicableLimits([row], begin, [row.of], caller, lookup);
      }),
    );
    const { limit = { ...row, max: UNLIMITED, burst: UNLIMITED }, subject = who } = uses[0] ?? {};
    return { by: row.by, subject, rule: limit, keys: uses.map(({ key }) => key) };
  };
  return Promise.all(limits.map(counterOf));
}

function spellingsOf({ name, by, ipv6Prefix }: Limit, who: string): string[] | InvalidValue {
  const invalid = (expected: string) =>
    new InvalidValue(`${name} counts by ${by}: expected ${expected}, not ${quoted(who)}`);
  if (by === 'cluster') return who === 'all' ? [who] : invalid('"all"');
  if (by === 'user') {
    if (/^(?:$|@|\*)/.test(who)) return invalid('one login');
    return [...new Set([who.normalize('NFC'), who.normalize('NFD'), who])];
  }
  if (by !== 'client') {
    const domain = domainOf(`@${who}`);
    return /^[^.*]/.test(domain) ? [domain] : invalid('one domain');
  }
  const network = parseLooseNetwork(who);
  if (!(network instanceof InvalidValue)) {
    const address = String(network.address);
    const isOneClient = clientNetwork(address, ipv6Prefix).endsWith(`/${network.prefixLength}`);
    if (network.isHost || isOneClient) return [address];
  }
  return invalid(`an IP address or an IPv6 /${ipv6Prefix}`);
}
