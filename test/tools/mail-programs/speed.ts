// Compares the end-to-end relay time of Helios and Postfix on the same machine and load. Only the
// ratio is meaningful.

import { SmtpClient } from '../../e2e/smtp/client.js';
import type { Sink } from '../../e2e/smtp/next-hop.js';

export interface ComparedServer {
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** Mail for this domain is relayed to the sink. */
  readonly domain: string;
}

const LOADS = [
  { name: '1 KB', bytes: 1_000, messages: 2_000, clients: 20 },
  { name: '10 MB', bytes: 10_000_000, messages: 20, clients: 4 },
];
const ROUNDS = 5;
const LINE = `${'0123456789'.repeat(7)}\r\n`;

/** Prints a line for each size. */
export async function compare(sink: Sink, servers: readonly ComparedServer[]): Promise<void> {
  for (const load of LOADS) {
    const times = servers.map((): number[] => []);
    // The first round only warms up.
    for (let round = 0; round <= ROUNDS; round += 1) {
      for (const [at, server] of servers.entries()) {
        const ms = await deliver(sink, server, load);
        if (round > 0) times[at]!.push(ms);
      }
    }
    const medians = times.map((list) => list.sort((a, b) => a - b)[Math.floor(ROUNDS / 2)]!);
    const rates = servers.map(({ name }, at) => {
      const perSecond = (load.messages / medians[at]!) * 1_000;
      return `${name} ${perSecond.toFixed(1)}/s`;
    });
    const ratio = (medians[1]! / medians[0]!).toFixed(2);
    const names = servers.map(({ name }) => name).join(' to ');
    console.log(`${load.name}: ${rates.join(', ')}; ${names} is ${ratio} to 1`);
  }
}

/** Sends the load and returns the time in ms until the last message has arrived. */
async function deliver(
  sink: Sink,
  { host, port, domain }: ComparedServer,
  { bytes, messages, clients }: (typeof LOADS)[number],
): Promise<number> {
  const body = `Subject: speed\r\n\r\n${LINE.repeat(Math.ceil(bytes / LINE.length))}`;
  sink.received.length = 0;
  let left = messages;
  const talk = async (): Promise<void> => {
    const client = SmtpClient.open(port, host);
    await client.reply();
    await client.say('EHLO client.test');
    while (left > 0) {
      left -= 1;
      const reply = await client.message({ from: 'a@back.test', to: [`b@${domain}`], body });
      if (!reply.startsWith('250')) throw new Error(`${host}:${port}: ${reply}`);
    }
    client.end();
  };
  const started = performance.now();
  const arrived = sink.until(() => sink.received.length >= messages);
  await Promise.all(Array.from({ length: clients }, talk));
  await arrived;
  return performance.now() - started;
}
