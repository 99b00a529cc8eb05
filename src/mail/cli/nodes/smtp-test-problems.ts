// Interprets what the nodes reported to `smtp test`.

import type { ClusterNode } from '../../../client/coordination/view.js';
import type { ProbeReport } from '../../receive/test-probe.js';

/** One connection of the test. */
export interface NodeVisit extends ProbeReport {
  /** The address that the CLI connected to. */
  readonly address: string;
  /** False for an address from the command line. */
  readonly isDirect: boolean;
  readonly localAddress: string;
  readonly localPort: number;
}

export function visitProblems(
  visits: readonly NodeVisit[],
  nodes: readonly ClusterNode[],
): string[] {
  const failed = nodes.filter(({ state }) => state === 'failed');
  return [
    ...failed.map(({ id }) => `${id} has failed. Restart it, or run "smtp remove ${id}".`),
    ...checkSharedCounter(visits),
    ...checkEqualLimits(nodes.filter(({ id }) => visits.some(({ node }) => node === id))),
    ...checkClientAddresses(visits),
  ];
}

/** With one shared counter, only the first request is allowed. */
function checkSharedCounter(visits: readonly NodeVisit[]): string[] {
  const allowed = visits.filter(({ rateLimit }) => rateLimit === 'allowed');
  if (allowed.length <= 1) return [];
  const who = allowed.map(({ node, ratePrefix }) => `${node} (${ratePrefix})`).join(' and ');
  return [`${who} count separately. Give all nodes the same store.rate_limit_prefix.`];
}

function checkEqualLimits([first, ...others]: readonly ClusterNode[]): string[] {
  if (first === undefined) return [];
  const textOf = ({ facts: { limits } }: ClusterNode): string =>
    (Array.isArray(limits) ? limits : [])
      .map((limit) => JSON.stringify(limit))
      .sort()
      .join();
  return others
    .filter((node) => textOf(node) !== textOf(first))
    .map(({ id }) => `${id} and ${first.id} have different values for the setting "limits".`);
}

function checkClientAddresses(visits: readonly NodeVisit[]): string[] {
  // A translated address on a direct connection is that of a NAT gateway in front of the CLI.
  const translated = visits
    .filter(
      ({ isDirect, clientAddress, localAddress }) => isDirect && clientAddress !== localAddress,
    )
    .map(({ clientAddress }) => clientAddress);
  const problems = visits
    .filter(({ isDirect, clientAddress }) => !isDirect && !translated.includes(clientAddress))
    // The port reveals a load balancer that runs on the same machine as the CLI.
    .filter(
      (each) => each.clientAddress !== each.localAddress || each.clientPort !== each.localPort,
    )
    .map(
      ({ address, clientAddress, mayRelay }) =>
        `through ${address}, nodes see the load balancer or a NAT gateway (${clientAddress}) ` +
        `instead of the client. All its clients share one rate limit${mayRelay ? ' and may relay' : ''}. ` +
        'Enable the PROXY protocol and set smtp.proxy_from.',
    );
  return [...new Set(problems)];
}
