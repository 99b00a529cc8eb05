// The overview that helios-cluster prints when all nodes are ready: what runs where, and commands
// to try.

import { join, relative } from 'node:path';
import { table } from '../../cli/frame/table.js';
import { formatEndpoint } from '../../config/endpoint.js';
import {
  addressOf,
  apiHostOf,
  type ClusterPlan,
  connectableHost,
  EXAMPLES,
  HELIOS_CLI,
  shardsOf,
} from './cluster-plan.js';
import { listsSecretFile } from './data-directory.js';

export interface ReadyScreenInput {
  readonly plan: ClusterPlan;
  /** The leader id of each shard. */
  readonly leaders: readonly string[];
  /** The dashboard's URL. */
  readonly dashboard: string;
  /** Process id by node name. */
  readonly pids: ReadonlyMap<string, number>;
}

/** Paths in the suggested commands are relative to the working directory. */
export function readyScreen(facts: ReadyScreenInput): string {
  const { plan, dashboard } = facts;
  const paragraphs = [['Helios is up.'], nodeTable(facts), redisHints(facts)];
  if (plan.smtp.length > 0) paragraphs.push(mailHints(facts), apiHints(facts));
  if (shardsOf(plan)[0]!.length > 2) paragraphs.push(failoverHints(facts));
  paragraphs.push(['Ctrl-C stops everything. Data and logs stay in:', `  ${plan.dataDir}`]);
  paragraphs.push([`Dashboard: ${dashboard}`]);
  return paragraphs.map((lines) => `\n${lines.join('\n')}\n`).join('');
}

function nodeTable({ plan, leaders, pids }: ReadyScreenInput): string[] {
  const rows: string[][] = [];
  const pid = (name: string): string => String(pids.get(name) ?? '');
  const at = (port: number): string => formatEndpoint({ host: plan.host, port });
  for (const node of plan.atlas) {
    const role = leaders.includes(node.id) ? 'leader' : '';
    const metrics = `:${node.metricsPort}/metrics`;
    rows.push([
      node.id,
      `redis ${at(node.port)}`,
      metrics,
      `:${node.raftPort}`,
      pid(node.id),
      role,
    ]);
  }
  for (const node of plan.smtp) {
    rows.push([
      node.id,
      `smtp  ${at(node.port)}`,
      `:${node.metricsPort}/metrics`,
      '',
      pid(node.id),
      '',
    ]);
  }
  if (plan.mailbox !== null) {
    rows.push([
      'mailbox',
      `smtp  ${at(plan.mailbox.port)}`,
      '',
      '',
      '',
      `-> ${plan.mailbox.directory}/*.eml`,
    ]);
  }
  return table(['', 'clients', 'metrics', 'members', 'pid', ''], rows).map((line) => `  ${line}`);
}

function redisHints({ plan }: ReadyScreenInput): string[] {
  const [first, second = first] = plan.atlas;
  const urls = plan.atlas.map(({ port }) => addressOf(plan.host, port)).join(',');
  const login = plan.password === '' ? [] : ['  export REDISCLI_AUTH=PASSWORD'];
  return [
    'Write at one node, read at another:',
    ...login,
    `  ${redisCli(plan, first!.port)} SET mykey "hello cluster"`,
    `  ${redisCli(plan, second!.port)} GET mykey`,
    ...(hasShards(plan)
      ? ['List the shards:', `  ${heliosCli(plan, first!.port)} shards`]
      : ['Without redis-cli:', `  ${exampleCommand('set-get.mjs')} ${shellQuote(urls)}`]),
  ];
}

function mailHints({ plan }: ReadyScreenInput): string[] {
  const address = addressOf(plan.host, plan.smtp[0]!.port);
  const url = shellQuote(`smtp://${address}`);
  const lines = [
    'Send a message through an SMTP node:',
    `  ${exampleCommand('send-mail.mjs')} ${shellQuote(address)}`,
    `  printf 'Subject: Hello\\n\\nHello\\n' | curl ${url} --crlf -T - --mail-from a@example.org --mail-rcpt b@example.org`,
  ];
  if (plan.mailbox !== null) lines.push(`  ls ${shellQuote(plan.mailbox.directory)}`);
  return lines;
}

function apiHints({ plan }: ReadyScreenInput): string[] {
  const url = `http://${addressOf(apiHostOf(plan), plan.smtp[0]!.apiPort)}`;
  const secret = `LISTS_SECRET_FILE=${relativePath(listsSecretFile(plan.dataDir))}`;
  const add = `${secret} ${heliosCli(plan, plan.atlas[0]!.port)} smtp logins add demo --senders any`;
  return [
    `Create a login, and send over HTTP at ${url}:`,
    `  key=demo:$(${add} | grep -Ex '[[:alnum:]]{40}') && sleep 2`,
    `  ${exampleCommand('send-http.mjs')} ${shellQuote(url)} "$key"`,
  ];
}

function failoverHints({ plan, leaders, pids }: ReadyScreenInput): string[] {
  const [leader = ''] = leaders;
  const other = plan.atlas.find((node) => node.id !== leader)!;
  return [
    `Kill the leader (${leader}), keep writing, watch it come back:`,
    `  kill -9 ${pids.get(leader) ?? ''}`,
    `  ${redisCli(plan, other.port)} SET failover-test still-working`,
  ];
}

function hasShards(plan: ClusterPlan): boolean {
  return shardsOf(plan).length > 1;
}

function redisCli(plan: ClusterPlan, port: number): string {
  const host = connectableHost(plan.host);
  const name = hasShards(plan) ? 'redis-cli -c' : 'redis-cli';
  return host === '127.0.0.1' ? `${name} -p ${port}` : `${name} -h ${host} -p ${port}`;
}

function heliosCli(plan: ClusterPlan, port: number): string {
  const login = plan.password === '' ? '' : ' --password PASSWORD';
  return `${relativePath(HELIOS_CLI)} --host ${addressOf(plan.host, port)}${login}`;
}

function exampleCommand(name: string): string {
  return `node ${relativePath(join(EXAMPLES, name))}`;
}

function relativePath(path: string): string {
  const fromHere = relative('', path);
  return shellQuote(fromHere.startsWith('..') ? path : fromHere);
}

/** Quotes a shell argument if necessary. */
function shellQuote(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
