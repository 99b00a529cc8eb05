// `npm run tool -- soak`: mail through helios-proxy, several mail nodes and three store nodes. A
// random node is killed every few seconds. Every message that got 250 must arrive, or come back as
// a bounce. It needs smtp-source of Postfix.
//
// Options: --mail-nodes N (3), --messages N (100000), --sessions N (30), --kill-every SECONDS (20),
// and --minutes N (60), after which no more messages are sent.

import type { ChildProcess } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { endProcess, spawnNode, testYaml } from '../../e2e/smtp/node.js';
import { nodesOf, startProxy, waitForNodes } from '../../e2e/smtp/proxy.js';
import { Cluster } from '../../harness/cluster.js';
import type { Daemon } from '../../harness/daemon.js';
import { hasPrograms } from '../../harness/programs.js';
import { ask } from '../../harness/resp-client.js';
import { eventually, sleep } from '../../harness/waiting.js';
import { Ledger } from './ledger.js';
import { Senders } from './senders.js';
import { startSink } from './sink.js';

const { values } = parseArgs({
  options: {
    'mail-nodes': { type: 'string', default: '3' },
    messages: { type: 'string', default: '100000' },
    sessions: { type: 'string', default: '30' },
    'kill-every': { type: 'string', default: '20' },
    minutes: { type: 'string', default: '60' },
  },
});
const MAIL_NODES = Number(values['mail-nodes']);
const MESSAGES = Number(values.messages);
const CONCURRENCY = 20;
const SOURCE_MESSAGES = 200;
const ARRIVAL_MS = 600_000;
/** A member that is killed several times in a row replays minutes of log while the load goes on. */
const CATCH_UP_MS = 300_000;

if (!hasPrograms('smtp-source')) {
  console.log('smtp-source is missing; install the postfix package');
  process.exit(1);
}

const cluster = await Cluster.start(3);
const ledger = new Ledger();
const sink = await startSink(ledger);
const yamlFile = join(cluster.directory, 'node.yaml');
const limits = `destination_concurrency: ${3 * CONCURRENCY}, concurrency: ${CONCURRENCY}`;
const retries = 'retry_schedule: [1s, 2s, 5s, 10s, 30s, 60s, 60s, 60s]';
const queue = `{ ${limits}, ${retries}, lease: 10s, commit_timeout: 30s }`;
writeFileSync(yamlFile, testYaml({ queue }));

/** The mail nodes list different store nodes first. */
function startNode(at: number): ChildProcess {
  const hosts = [0, 1, 2].map((step) => `127.0.0.1:${cluster.ports[(at + step) % 3]}`);
  const storeUrl = `valkey://${hosts.join(',')}`;
  return spawnNode({ id: `smtp-${at + 1}`, storeUrl, nextHopPort: sink.port }, yamlFile);
}
const nodes = Array.from({ length: MAIL_NODES }, (_, at) => startNode(at));
const stores = cluster.ports.map((port) => `127.0.0.1:${port}`).join(',');
const proxy = await startProxy(cluster.daemons[0]!, [`--valkey-url=valkey://${stores}`]);
await waitForNodes(proxy, MAIL_NODES);

let sending = true;
const kills = { nodes: 0, stores: 0 };

async function killRandomNodes(): Promise<void> {
  for (;;) {
    await sleep(Number(values['kill-every']) * 1_000);
    if (!sending) return;
    const isMailNode = Math.random() < 0.5;
    const at = Math.floor(Math.random() * (isMailNode ? MAIL_NODES : 3));
    if (isMailNode) {
      kills.nodes += 1;
      console.log(`${seconds()} s: node ${at + 1} is killed`);
      await endProcess(nodes[at]!, 'SIGKILL');
      nodes[at] = startNode(at);
    } else {
      kills.stores += 1;
      console.log(`${seconds()} s: member ${at + 1} of the store is killed`);
      await restartMember(cluster.daemons[at]!);
    }
    await cluster.ready();
  }
}

async function restartMember(member: Daemon): Promise<void> {
  await member.kill();
  member.launch();
  const isOver = async (): Promise<boolean> =>
    !member.running || (await ask(member.port, 'RAFT.READY')) === 'OK';
  await eventually(`${member.id} catches up`, isOver, CATCH_UP_MS);
  if (!member.running) throw new Error(`${member.id} has exited:\n${member.output}`);
}

async function runSmtpSource(senders: Senders): Promise<void> {
  for (let run = 1; sending; run += 1) await senders.source(run, SOURCE_MESSAGES);
}

const started = performance.now();
const seconds = (): number => Math.round((performance.now() - started) / 1_000);
const progress = setInterval(async () => {
  const { accepted, missing } = ledger;
  const states = (await nodesOf(proxy)).map(({ state }) => state).join(' ');
  console.log(`${seconds()} s: ${accepted} accepted, ${missing} in flight; nodes ${states}`);
}, 10_000);

const senders = new Senders(ledger, proxy.smtpPort);
const killing = killRandomNodes();
const end = setTimeout(() => senders.stop(), Number(values.minutes) * 60_000);
const source = runSmtpSource(senders);
await senders.send(MESSAGES, Number(values.sessions));
clearTimeout(end);
sending = false;
const sentAfter = seconds();
await Promise.all([killing, source]);
const all = eventually('all messages arrive', () => ledger.missing === 0, ARRIVAL_MS);
await all.catch((error: unknown) => console.error(String(error)));
clearInterval(progress);

const { lost, queuedTwice, deliveredTwice } = ledger.verdict();
// Each crash, or store outage longer than a lease, may duplicate the deliveries in flight.
const duplicatesMax = (kills.nodes + kills.stores) * CONCURRENCY;
console.log(`
${ledger.accepted} messages got 250 in ${sentAfter} s; the last one arrived after ${seconds()} s
${Math.round(sink.bytes / 1e6)} MB; ${ledger.bounced} came back to their sender as bounces
killed: ${kills.nodes} times an SMTP node, ${kills.stores} times a member of the store
lost: ${lost.length} ${lost.slice(0, 10).join(' ')}
incomplete: ${sink.damaged.length} ${sink.damaged.slice(0, 10).join(' ')}
accepted as two messages: ${queuedTwice.length} ${queuedTwice.slice(0, 10).join(' ')}
delivered again after a lease had ended: ${deliveredTwice}, at most ${duplicatesMax} expected
refusals:`);
for (const [text, count] of senders.refusals) console.log(`  ${count} ${text}`);

await proxy.stop();
await Promise.all(nodes.map((node) => endProcess(node, 'SIGKILL')));
sink.close();
await cluster.stop(/./);
const isGood = lost.length + queuedTwice.length + sink.damaged.length === 0;
process.exit(isGood && deliveredTwice <= duplicatesMax ? 0 : 1);
