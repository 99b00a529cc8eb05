// One mail node in a follower's zone, beside one Postfix with its queue on a network volume. Both
// relay to a smarthost without latency.

import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { largeMessage, SmtpClient } from '../../../e2e/smtp/client.js';
import { endProcess } from '../../../e2e/smtp/node.js';
import { freePort } from '../../../harness/ports.js';
import { eventually, sleep } from '../../../harness/waiting.js';
import { startInRoot } from '../../mail-programs/private-root.js';
import { postfixPlan } from '../../mail-programs/servers.js';
import { CountingSink } from '../counting-sink.js';
import { type Figure, median } from '../figure.js';
import { prepareNode, relayRate, requireSuccess } from '../relay.js';
import { measureInTurn } from '../replicated-pair.js';
import { createZones, startHelios, type Zones } from './deployment.js';
import { Teardown } from './teardown.js';

export const MAIL_LOADS = [
  { name: '10 KB', bytes: 10 * 1024, messages: 1000 },
  { name: '1 MB', bytes: 1024 * 1024, messages: 60 },
];
const ACCEPT_SAMPLES = 11;
/** Lets a server finish with one message before the next is timed. */
const SETTLE_MS = 50;

/** `packages` is a directory with Debian's package of Postfix. */
export async function* zoneMail(packages: string, rounds: number): AsyncGenerator<Figure> {
  const teardown = new Teardown();
  try {
    const zones = await createZones('ext4', teardown);
    const sink = new CountingSink();
    const sinkPort = await sink.listen();
    teardown.add(() => sink.close());
    const ports = {
      ours: await startMailNode(zones, sinkPort),
      base: await startPostfix(zones, sinkPort, packages),
    };
    for (const load of MAIL_LOADS) {
      const medianOf = await measureInTurn(ports, rounds, async (port) => ({
        acceptMs: await medianAcceptMs(port, sink, load.bytes),
        rate: await relayRate(port, sink, load),
      }));
      yield { what: load.name, unit: 'ms', ...medianOf('acceptMs') };
      yield { what: '  relayed messages', unit: '/s', ...medianOf('rate') };
    }
  } finally {
    await teardown.run();
  }
}

async function startMailNode(zones: Zones, sinkPort: number): Promise<number> {
  const cluster = await startHelios(zones);
  const leader = await cluster.leader();
  const follower = cluster.daemons.find((daemon) => daemon !== leader)!;
  const node = await prepareNode(
    { port: follower.port, daemons: [follower] },
    { next_hop: { host: `127.0.0.1:${sinkPort}`, dns: ['127.0.0.1:9'] } },
  );
  zones.teardown.add(() => node.kill());
  await node.start();
  return node.port;
}

async function startPostfix(zones: Zones, sinkPort: number, packages: string): Promise<number> {
  const port = await freePort();
  const home = join(zones.directory, 'postfix');
  mkdirSync(home);
  const plan = postfixPlan(`127.0.0.1:${port}`, `relayhost = [127.0.0.1]:${sinkPort}`, {});
  const run = `mount ${zones.volumes[0]!.device} /var/spool\n${plan.run}`;
  const postfix = startInRoot(home, packages, { ...plan, run });
  zones.teardown.add(() => endProcess(postfix, 'SIGKILL'));
  await eventually('Postfix greets', async () => {
    const client = SmtpClient.open(port);
    const greeting = await client.reply();
    client.end();
    return greeting.startsWith('220');
  });
  return port;
}

/** The time from MAIL FROM to the final reply, on an idle server. */
async function medianAcceptMs(port: number, sink: CountingSink, bytes: number): Promise<number> {
  const data = `From: ann@example.org\r\n${largeMessage(bytes)}.`;
  const lines = ['MAIL FROM:<ann@example.org>', 'RCPT TO:<bob@example.net>', 'DATA', data];
  const client = SmtpClient.open(port);
  const times: number[] = [];
  try {
    requireSuccess(await client.reply());
    requireSuccess(await client.say('EHLO client.test'));
    while (times.length < ACCEPT_SAMPLES) {
      const expected = sink.messages + 1;
      const startedAt = performance.now();
      for (const line of lines) requireSuccess(await client.say(line));
      times.push(performance.now() - startedAt);
      await sink.received(expected);
      await sleep(SETTLE_MS);
    }
  } finally {
    client.end();
  }
  return median(times);
}
