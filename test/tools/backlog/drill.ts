// One sender's backlog on three store nodes and two mail nodes. The smarthost is down while the
// mail is queued, and then takes it under a rate limit. Meanwhile another sender submits a message,
// and the store's leader is killed.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SmtpClient, sendOne } from '../../e2e/smtp/client.js';
import { Provider } from '../../e2e/smtp/provider.js';
import { Cluster } from '../../harness/cluster.js';
import { Daemon } from '../../harness/daemon.js';
import { freePort } from '../../harness/ports.js';
import { REPOSITORY } from '../../harness/repository.js';
import { ask } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

export interface BacklogPlan {
  readonly messages: number;
  readonly perSecond: number;
  readonly probes: number;
  /**
   * Makes `place` depend only on the order of the queue. Otherwise, one node overtakes the message
   * while the other node is slow, or waits for a delivery slot.
   */
  readonly preventsOvertaking?: boolean;
  /** The CPU time that these processes have used. */
  readonly cpuMs?: (daemons: readonly Daemon[]) => number;
}

export interface BacklogResult {
  readonly leasesPerProbe: number;
  /**
   * The 1-based position of the other sender's message among the deliveries after its acceptance.
   */
  readonly place: number;
  readonly peakConnections: number;
  /** The most messages by which any interval exceeded the rate. */
  readonly rateExcess: number;
  readonly lost: number;
  readonly duplicates: number;
  /** CPU time of all processes per message: to queue and park it, and to deliver it. */
  readonly queueCpuMs: number;
  readonly deliveryCpuMs: number;
}

interface Deployment {
  readonly cluster: Cluster;
  readonly nodes: Daemon[];
  readonly smarthost: Provider;
}

const CONNECTIONS = 3;
const PLACE_MAX = 5;
const HOLD_MS_MAX = 20_000;
const CLIENTS = 20;
const QUEUE = 'helios:mail:{q}:';
const URGENT = 'urgent@example.net';

export function violationsOf(result: BacklogResult): string[] {
  const rules = {
    'a probe leases only a few messages': result.leasesPerProbe <= 15,
    "the other sender's message is among the next five": result.place <= PLACE_MAX,
    'the connection limit holds': result.peakConnections <= CONNECTIONS,
    // Deliveries that start evenly may still arrive together, one per connection.
    'the rate limit holds': result.rateExcess <= CONNECTIONS,
    'each message arrives once': result.lost === 0 && result.duplicates === 0,
  };
  return Object.entries(rules).flatMap(([rule, holds]) => (holds ? [] : [rule]));
}

export async function backlogDrill(plan: BacklogPlan): Promise<BacklogResult> {
  const cluster = await Cluster.start(3);
  const smarthost = await Provider.start(() => '421 4.3.2 down for maintenance');
  const deployment: Deployment = { cluster, smarthost, nodes: [] };
  try {
    for (const id of ['mail-1', 'mail-2'])
      deployment.nodes.push(await mailNode(id, deployment, plan));
    await Promise.all(deployment.nodes.map((node) => node.start()));
    return await run(deployment, plan);
  } finally {
    await Promise.all(deployment.nodes.map((node) => node.kill()));
    smarthost.close();
    await cluster.stop(/./);
  }
}

async function run(deployment: Deployment, plan: BacklogPlan): Promise<BacklogResult> {
  const { cluster, nodes, smarthost } = deployment;
  const { messages, perSecond, cpuMs = () => 0 } = plan;
  const { received } = smarthost;
  const timeoutMs = 90_000 + (5_000 * messages) / perSecond;
  const used = (): number => cpuMs([...cluster.daemons, ...nodes].filter((each) => each.running));
  const delivered = (count: number): Promise<unknown> =>
    eventually(`${count} messages arrive`, () => received.length >= count, timeoutMs);
  const emptied = (command: string): Promise<unknown> =>
    eventually(`${command} is 0`, async () => (await read(deployment, command)) === 0, timeoutMs);

  const atStart = used();
  await Promise.all(
    Array.from({ length: CLIENTS }, (_, at) => submit(nodes[at % 2]!, at, messages)),
  );
  await emptied(`ZCARD ${QUEUE}ready`);
  const queueCpuMs = (used() - atStart) / messages;
  const leasesPerProbe = await measureProbes(deployment, plan.probes);

  const atRecovery = used();
  smarthost.script = () => undefined;
  await delivered(messages / 4);
  await sendOne(nodes[0]!.port, { from: 'reset@app.example', to: [URGENT] });
  const before = received.length;
  if (plan.preventsOvertaking) await holdBacklogForUrgent(smarthost);
  await delivered(messages / 2);
  const deliveryCpuMs = (used() - atRecovery) / received.length;
  await (await cluster.leader()).kill();
  await emptied(`HLEN ${QUEUE}state`);

  const distinct = new Set(received.flatMap(({ to }) => to)).size;
  return {
    leasesPerProbe,
    place: Math.max(1, received.findIndex(({ to }) => to.includes(URGENT)) - before + 1),
    peakConnections: smarthost.peak,
    rateExcess: rateExcessOf(received, perSecond),
    lost: messages + 1 - distinct,
    duplicates: received.length - distinct,
    queueCpuMs,
    deliveryCpuMs,
  };
}

/**
 * Accepts a few more messages of the backlog, and delays the others until the urgent one arrives.
 * Rejects if the urgent message is queued behind them, because they then occupy all connections.
 */
async function holdBacklogForUrgent(smarthost: Provider): Promise<void> {
  const hasArrived = (): boolean => smarthost.received.some(({ to }) => to.includes(URGENT));
  const arrival = eventually("the other sender's message arrives", hasArrived, HOLD_MS_MAX);
  let others = 0;
  smarthost.script = async (verb, { commands }) => {
    const isOther = verb === '.' && !commands.some((line) => line.includes(URGENT));
    if (isOther && ++others >= PLACE_MAX) await arrival;
    return undefined;
  };
  await arrival;
  smarthost.script = () => undefined;
}

async function read({ cluster }: Deployment, command: string): Promise<number> {
  return Number(await ask(cluster.daemons.find(({ running }) => running)!.port, command));
}

async function measureProbes(deployment: Deployment, probes: number): Promise<number> {
  const { sessions } = deployment.smarthost;
  const leases = (): Promise<number> => read(deployment, `HGET ${QUEUE}counts leased`);
  const leasesBefore = await leases();
  const before = sessions.length;
  await eventually('the smarthost is probed', () => sessions.length >= before + probes, 60_000);
  return ((await leases()) - leasesBefore) / (sessions.length - before);
}

function rateExcessOf(arrivals: readonly { at: number }[], perSecond: number): number {
  let lowestLead = Number.POSITIVE_INFINITY;
  let excess = 0;
  for (const [count, { at }] of arrivals.entries()) {
    const lead = count - (at * perSecond) / 1_000;
    lowestLead = Math.min(lowestLead, lead);
    excess = Math.max(excess, lead - lowestLead);
  }
  return excess;
}

async function submit({ port }: Daemon, first: number, messages: number): Promise<void> {
  const client = SmtpClient.open(port);
  await client.reply();
  await client.say('EHLO news.example');
  for (let at = first; at < messages; at += CLIENTS) {
    const reply = await client.message({ from: 'list@news.example', to: [`r${at}@example.net`] });
    if (!reply.startsWith('250')) throw new Error(`message ${at} was refused: ${reply}`);
  }
  client.end();
}

async function mailNode(
  id: string,
  { cluster, smarthost }: Deployment,
  { perSecond }: BacklogPlan,
): Promise<Daemon> {
  const port = await freePort();
  const dataDir = join(cluster.directory, id);
  const hosts = cluster.ports.map((each) => `127.0.0.1:${each}`).join(',');
  const config = {
    store: { url: `valkey://${hosts}`, command_timeout: '30s' },
    smtp: { host: '127.0.0.1', port },
    metrics: { host: '127.0.0.1', port: 0 },
    next_hop: { host: smarthost.address, dns: ['127.0.0.1:9'] },
    queue: {
      destination_concurrency: CONNECTIONS,
      destination_rate: 60 * perSecond,
      // This also bounds each pause.
      retry_schedule: '3s,...',
      commit_timeout: '30s',
    },
    limits: [],
  };
  writeFileSync(`${dataDir}.yaml`, JSON.stringify(config));
  const options = { command: [join(REPOSITORY, 'bin/helios-smtp')], printsWhenOpen: 'Ready' };
  return new Daemon(
    { id, port, raftPort: 0, dataDir },
    [`-config=${dataDir}.yaml`, `-node-id=${id}`],
    options,
  );
}
