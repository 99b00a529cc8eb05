// `doctor`: what is wrong with the cluster, and what to do about it.

import type { KeyMemoryReport } from '../../base/reports/inspection.js';
import { bytesText, pluralize } from '../../base/text/quantities.js';
import { formatEndpoint } from '../../config/endpoint.js';
import type { StoreView } from '../../diagnostics/cluster-view.js';
import { staleHostFindings } from '../../diagnostics/config-findings.js';
import { withFittingAdvice } from '../../diagnostics/deployed-advice.js';
import { CHECK_COUNT, type ProductChecks } from '../../diagnostics/diagnose.js';
import type { Finding } from '../../diagnostics/findings.js';
import { isMemoryFull } from '../../diagnostics/resource-findings.js';
import { UnreachableError } from '../frame/errors.js';
import { NodeClient } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, STATUS, type Subcommand } from '../frame/subcommand.js';
import { wrapText } from '../frame/table.js';
import type { CliProduct } from '../product.js';
import { atEachShard } from '../shards/each-shard.js';
import { allFindings } from './all-findings.js';
import { lookAtMembers } from './cluster-watch.js';
import { summary } from './status.js';

const CONNECT_TIMEOUT_MS = 2_000;
const PREFIXES_SHOWN = 5;

export function doctorSubcommand(product: CliProduct): Subcommand {
  return {
    name: 'doctor',
    options: [product.namespaceOption],
    help: 'diagnose the cluster and suggest fixes; exits with 1 if there is a problem',
    run: ({ session, given }) =>
      atEachShard(session, (there, isFirst) =>
        diagnoseShard(
          there,
          product.checks,
          isFirst ? product.namespaceOf(given) : null,
          isFirst ? session.hosts : [],
        ),
      ),
  };
}

async function diagnoseShard(
  session: CliSession,
  checks: ProductChecks,
  namespace: string | null,
  givenHosts: CliSession['hosts'],
): Promise<Answer> {
  const view = await lookAtMembers(session);
  const findings = withFittingAdvice(view, [
    ...(await allFindings(session, view, checks, namespace)),
    ...(isMemoryFull(view.members) ? await largestPrefixFindings(session) : []),
    ...staleHostFindings(
      'the URL or profile of helios-cli',
      await staleHosts(session, givenHosts, view),
    ),
  ]);
  const found = findings.flatMap(({ level, member, what, advice }) => [
    '',
    ...wrapText(`${level.toUpperCase()}  ${member}${member && ': '}${what}`, 0),
    ...wrapText(advice, 4),
  ]);
  const count = findings.length === 0 ? 'nothing is wrong' : pluralize(findings.length, 'finding');
  const lines = [summary(view), ...found, '', `${CHECK_COUNT} checks per member: ${count}.`];
  const isBad = findings.some(({ level }) => level === 'problem');
  return { lines, data: { findings }, status: isBad ? STATUS.failed : STATUS.done };
}

/** Empty if the user may not list keys. Another finding reports that the memory is full. */
async function largestPrefixFindings(session: CliSession): Promise<Finding[]> {
  const reply = await session.ask(['RAFT.USAGE', 'MEMORY', 'PREFIX', '']).catch(() => null);
  if (reply === null) return [];
  const { prefixes, largest } = JSON.parse(String(reply)) as KeyMemoryReport;
  const withoutPrefix = largest.filter(
    ({ key }) => !prefixes.some((p) => key.startsWith(p.prefix)),
  );
  const holders = [
    ...prefixes.map(({ prefix, db, bytes }) => ({ name: `${prefix}*`, db, bytes })),
    ...withoutPrefix.map(({ key, db, bytes }) => ({ name: key, db, bytes })),
  ]
    .sort((a, b) => b.bytes - a.bytes)
    .slice(0, PREFIXES_SHOWN)
    .map(({ name, db, bytes }) => `${name} (${bytesText(bytes)} in database ${db})`);
  if (holders.length === 0) return [];
  const what = `these keys hold the most memory in the cluster: ${holders.join(', ')}`;
  const advice =
    'For details, run: helios-cli memory. To see why they are not evicted, run: helios-cli key-rules';
  return [{ level: 'warning', member: '', what, advice }];
}

/** The hosts that cannot be reached, except members, which other checks report. */
async function staleHosts(
  session: CliSession,
  hosts: CliSession['hosts'],
  { members }: StoreView,
): Promise<string[]> {
  const unlisted = hosts.filter((at) =>
    members.every(({ address }) => address !== formatEndpoint(at)),
  );
  const stale = await Promise.all(
    unlisted.map(async (at) => {
      const client = new NodeClient(at, session.access, CONNECT_TIMEOUT_MS);
      const failure = await client.connect().then(
        () => null,
        (error: unknown) => error,
      );
      client.close();
      return failure instanceof UnreachableError ? [formatEndpoint(at)] : [];
    }),
  );
  return stale.flat();
}
