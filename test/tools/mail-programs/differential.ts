// Sends a generated scenario through Postfix and through Helios, and compares who gets what.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { endProcess, registeredPorts, spawnNode, testYaml } from '../../e2e/smtp/node.js';
import { Provider } from '../../e2e/smtp/provider.js';
import { removeStore, startStore, urlOf } from '../../e2e/smtp/store.js';
import { freePort } from '../../harness/ports.js';
import { ask } from '../../harness/resp-client.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { startInRoot } from './private-root.js';
import {
  BODY_MARK,
  DEFAULT_DOMAIN,
  PRIVATE_DOMAINS,
  type RelayScenario,
  relayScenario,
} from './relay-scenario.js';
import { postfixPlan } from './servers.js';

interface RunningRelay {
  readonly port: number;
  readonly isDrained: () => boolean | Promise<boolean>;
  readonly stop: () => Promise<void>;
}

const WAIT_MS = 120_000;

/** Prints the differences. True if there are none. */
export async function compareRelays(seed: number, debs: string): Promise<boolean> {
  const scenario = relayScenario(seed);
  const directory = temporaryDirectory();
  const postfix = new Set(
    await outcomesOf(scenario, (hop) => startPostfix(scenario, hop, directory, debs)),
  );
  const helios = await outcomesOf(scenario, (hop) => startHelios(scenario, hop, directory));
  const differences = [
    ...[...postfix].filter((line) => !helios.includes(line)).map((line) => `${line}: only Postfix`),
    ...helios.filter((line) => !postfix.has(line)).map((line) => `${line}: only Helios`),
    ...helios.filter((line, at) => helios.indexOf(line) < at).map((line) => `${line}: twice`),
  ];
  const bounces = helios.filter((line) => line.includes(' bounce ')).length;
  console.log(
    `seed ${seed}: ${helios.length - bounces} deliveries, ${bounces} bounced recipients, ${differences.length} differences`,
  );
  for (const line of differences.sort()) console.log(`  ${line}`);
  if (differences.length > 0) console.log(`  the tables and Postfix's log are in ${directory}`);
  else rmSync(directory, { recursive: true });
  return differences.length === 0 && helios.length > 0;
}

async function outcomesOf(
  scenario: RelayScenario,
  start: (hop: Provider) => Promise<RunningRelay>,
): Promise<string[]> {
  const hop = await Provider.start(scenario.nextHop());
  const relay = await start(hop);
  try {
    const client = await eventually(
      'the relay greets',
      async () => {
        const opened = SmtpClient.open(relay.port);
        return (await opened.reply()).startsWith('220') ? opened : null;
      },
      WAIT_MS,
    );
    await client.say('EHLO client.test');
    for (const message of scenario.messages) {
      const reply = await client.message(message);
      if (!reply.startsWith('250')) throw new Error(`${message.from} to ${message.to}: ${reply}`);
    }
    client.end();
    await eventually('the queue is empty', relay.isDrained, WAIT_MS);
    return hop.received.flatMap((message) => describe(message, scenario));
  } finally {
    await relay.stop();
    hop.close();
  }
}

/** One line per recipient, and for a bounce also per failed recipient. */
function describe(
  { from, to, text }: Provider['received'][number],
  { catchAll }: RelayScenario,
): string[] {
  const id = /^Subject: (message-\d+)/m.exec(text)?.[1];
  // Postfix has no catch-all sender that keeps the author.
  const fields = from === '' ? [] : ['From', 'Sender', ...(catchAll === null ? ['Reply-To'] : [])];
  const authors = fields.map(
    (name) => `${name}=${new RegExp(`^${name}:.*?([^\\s<>]+)>?\\r$`, 'm').exec(text)?.[1] ?? ''}`,
  );
  const failures = [...text.matchAll(/^Final-Recipient: rfc822; ?(\S+).*?^Status: (\S+)/gms)].map(
    ([, address, status]) => `bounce for ${address} ${status}`,
  );
  const contents = failures.length > 0 ? failures : [authors.join(' ')];
  const lines = text.split(BODY_MARK).length - 1;
  return to.flatMap((recipient) =>
    contents.map((what) =>
      `${id} <${from}> to <${recipient}> ${what}, ${lines} lines`.toLowerCase(),
    ),
  );
}

async function startPostfix(
  { senders, aliases, catchAll, redirect, messages }: RelayScenario,
  hop: Provider,
  directory: string,
  debs: string,
): Promise<RunningRelay> {
  const port = await freePort();
  const home = join(directory, 'postfix');
  mkdirSync(home);
  const settings = `
myorigin = ${DEFAULT_DOMAIN}
relayhost = [127.0.0.1]:${hop.port}
recipient_delimiter = +
propagate_unmatched_extensions =
local_header_rewrite_clients = permit_mynetworks
sender_canonical_maps = texthash:/etc/postfix/senders texthash:/etc/postfix/catch-all
virtual_alias_maps = ${redirect === null ? 'texthash:/etc/postfix/virtual' : `static:${redirect}`}
virtual_alias_domains =
notify_classes =
in_flow_delay = 0
minimal_backoff_time = 1s
maximal_backoff_time = 1s
queue_run_delay = 1s
`;
  // A regexp table would take precedence over the `user` and `@domain` entries.
  const others = catchAll === null ? [] : PRIVATE_DOMAINS;
  const files = {
    '/etc/postfix/senders': senders,
    '/etc/postfix/virtual': aliases,
    '/etc/postfix/catch-all': others.map((domain) => `@${domain} ${catchAll}\n`).join(''),
  };
  const child = startInRoot(home, debs, postfixPlan(`127.0.0.1:${port}`, settings, files));
  const isDrained = (): boolean => {
    const log = readFileSync(join(home, 'log'), 'utf8');
    const count = (text: string): number => log.split(text).length - 1;
    return count(': removed') === messages.length + count('sender non-delivery notification');
  };
  return { port, isDrained, stop: () => endProcess(child, 'SIGKILL') };
}

async function startHelios(
  { senders, aliases, catchAll, redirect }: RelayScenario,
  hop: Provider,
  directory: string,
): Promise<RunningRelay> {
  const save = (name: string, text: string): string => {
    writeFileSync(join(directory, name), text);
    return join(directory, name);
  };
  const rewrite = {
    senders: catchAll === null ? [] : [`*:${catchAll}`],
    sender_files: save('senders', senders),
    from_header: true,
    return_body_to_catch_all: true,
    alias_files: save('virtual', aliases),
    redirect_to: redirect ?? [],
  };
  const yaml = testYaml({
    rewrite: JSON.stringify(rewrite),
    smtp: `{ hostname: helios.test, relay_domains: ${DEFAULT_DOMAIN} }`,
    queue: '{ retry_schedule: [1s, ...], commit_timeout: 30s }',
  });
  const store = await startStore();
  const node = spawnNode(
    { id: 'relay', storeUrl: urlOf(store), nextHopPort: hop.port },
    save('helios.yaml', yaml),
  );
  node.stderr?.pipe(process.stderr);
  return {
    port: (await registeredPorts('relay', store)).smtp_port,
    isDrained: async () =>
      (await ask(store.port, 'ZCARD helios:mail:{q}:dead')) ===
      (await ask(store.port, 'HLEN helios:mail:{q}:state')),
    async stop() {
      await endProcess(node, 'SIGKILL');
      await removeStore(store);
    },
  };
}
