// `smtp test`: shows that the SMTP nodes share one rate limit and one queue, and that a load
// balancer passes on its clients' addresses. mail/receive/test-probe.ts is the nodes' part.

import { randomBytes } from 'node:crypto';
import { reasonOf } from '../../../base/errors.js';
import { countText, pluralize } from '../../../base/text/quantities.js';
import { CliError } from '../../../cli/frame/errors.js';
import {
  type Answer,
  type CliCall,
  STATUS,
  type Subcommand,
} from '../../../cli/frame/subcommand.js';
import { table } from '../../../cli/frame/table.js';
import { lookAtCluster } from '../../../client/coordination/cluster.js';
import type { ClusterNode } from '../../../client/coordination/view.js';
import type { JobStore } from '../../../client/jobs/store.js';
import { formatEndpoint, parseEndpoint } from '../../../config/endpoint.js';
import { InvalidValue } from '../../../config/problem.js';
import { mailKeys } from '../../keys.js';
import {
  PROBE_MS,
  type ProbeReport,
  probeAddress,
  UNKNOWN_TEST,
} from '../../receive/test-probe.js';
import { mailKeyPrefix, NAMESPACE } from '../namespace.js';
import { type SmtpTestTarget, sendProbe } from './smtp-probe.js';
import { type NodeVisit, visitProblems } from './smtp-test-problems.js';

export const MAIL_TEST_SUBCOMMAND: Subcommand = {
  name: 'smtp test',
  args: '[address...]',
  help: 'check that the SMTP nodes share one rate limit and one queue',
  options: [
    NAMESPACE,
    { flags: '--no-direct', help: 'connect only to the given addresses, not to each node' },
  ],
  run: runSmtpTest,
};

const SMTP_PORT = 25;
const IMPLICIT_TLS_PORT = 465;
const HEADING = ['NODE', 'THROUGH', 'CLIENT SEEN', 'TEST LIMIT OF 1', ' QUEUED'];

/** Connects sequentially, so that the test uses at most one connection of any real limit. */
class SmtpTest {
  readonly visits: NodeVisit[] = [];
  readonly failures: string[] = [];
  readonly #store: JobStore;
  readonly #probeToken = randomBytes(16).toString('hex');
  readonly #reportKey: string;

  constructor(store: JobStore, namespace: string) {
    this.#store = store;
    this.#reportKey = mailKeys(namespace).test(this.#probeToken);
  }

  async visitNode({ id, facts }: ClusterNode): Promise<void> {
    const target = {
      host: String(facts.proxy_address),
      port: Number(facts.smtp_port),
      hasImplicitTls: facts.implicit_tls === true,
      proxyFrom: facts.proxy_from as readonly string[],
    };
    const visit = await this.#probe(target, id);
    if (visit === null || visit.node === id) return;
    this.failures.push(`${visit.node} answers at the address of ${id}. Check proxy.address.`);
  }

  /** Stops at the first failure, because failed probes count against the real rate limits. */
  async visitBalancer(target: SmtpTestTarget, nodeCount: number): Promise<void> {
    const reached = new Set<string>();
    for (let tries = 0; tries < 2 * nodeCount && reached.size < nodeCount; tries++) {
      const visit = await this.#probe(target, null);
      if (visit === null) return;
      reached.add(visit.node);
    }
  }

  async close(): Promise<void> {
    await this.#store.command('del', this.#reportKey);
  }

  /** `id` is null for an address from the command line. */
  async #probe(target: SmtpTestTarget, id: string | null): Promise<NodeVisit | null> {
    const address = formatEndpoint(target);
    await this.#store.command('set', this.#reportKey, '', 'PX', PROBE_MS);
    try {
      const { reply, ...local } = await sendProbe(target, probeAddress(this.#probeToken));
      const report = await this.#store.command('get', this.#reportKey);
      if (!report) throw new Error(explainMissingReport(reply));
      const visit = {
        ...(JSON.parse(String(report)) as ProbeReport),
        ...local,
        address,
        isDirect: id !== null,
      };
      this.visits.push(visit);
      return visit;
    } catch (error) {
      this.failures.push(`${id === null ? address : `${id} at ${address}`}: ${reasonOf(error)}`);
      return null;
    }
  }
}

function explainMissingReport(reply: string): string {
  if (reply.includes(UNKNOWN_TEST.message)) {
    return 'the node uses another queue. Compare store.url and store.namespace.';
  }
  return reply.startsWith('2') ? 'the server is not an SMTP node of Helios.' : reply;
}

function parseTarget(text: string): SmtpTestTarget {
  const at = parseEndpoint(/^[^:]*$|\]$/.test(text) ? `${text}:${SMTP_PORT}` : text, false);
  if (at instanceof InvalidValue || /^\d+$/.test(text)) {
    throw new CliError(`${text} is not an address; expected host or host:port`);
  }
  return { ...at, hasImplicitTls: at.port === IMPLICIT_TLS_PORT, proxyFrom: [] };
}

async function runSmtpTest({ session, args: addresses, given }: CliCall): Promise<Answer> {
  const balancers = addresses.map(parseTarget);
  const isDirect = given.direct !== false;
  if (!isDirect && balancers.length === 0) throw new CliError('--no-direct needs an address');
  const store = await session.store();
  const { nodes } = await lookAtCluster(store, mailKeyPrefix(given));
  const active = nodes.filter(({ state, isRunning }) => isRunning && state === 'active');
  if (active.length === 0) throw new CliError('no SMTP node is in service; "smtp list" shows them');
  const test = new SmtpTest(store, mailKeyPrefix(given));
  for (const node of isDirect ? active : []) await test.visitNode(node);
  for (const target of balancers) await test.visitBalancer(target, active.length);
  await test.close();
  return formatTestResult(test, nodes);
}

function formatTestResult({ visits, failures }: SmtpTest, nodes: readonly ClusterNode[]): Answer {
  const problems = [...failures, ...visitProblems(visits, nodes)];
  const reached = new Set(visits.map(({ node }) => node));
  const untested = nodes
    .filter(({ id }) => !reached.has(id))
    .map(({ id, state }) => ({ id, state }));
  const rows = visits.map(({ node, address, clientAddress, rateLimit, queue }) => [
    node,
    address,
    clientAddress,
    rateLimit,
    countText(queue.pending + queue.leased),
  ]);
  const passed =
    reached.size === 1
      ? 'Passed: 1 node keeps its rate limits and its queue in this store.'
      : `Passed: ${reached.size} nodes share one rate limit and one queue.`;
  const lines = [
    ...(rows.length === 0 ? [] : table(HEADING, rows)),
    ...untested.map(({ id, state }) => `Not tested: ${id} (${state}).`),
    ...problems.map((problem) => `Problem: ${problem}`),
    problems.length === 0 ? passed : `Failed: ${pluralize(problems.length, 'problem')}.`,
  ];
  const status = problems.length === 0 ? STATUS.done : STATUS.failed;
  return { lines, data: { visits, untested, problems }, status };
}
