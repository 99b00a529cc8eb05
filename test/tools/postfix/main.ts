// `npm run tool -- postfix`: three Postfix servers share a quota of 100 messages per user. In each
// round, one user sends until refused, and the store's leader is killed midway. Exactly 100 must be
// accepted, because the limit fails closed. Options: --rounds N (5), --senders N (20).

import { parseArgs } from 'node:util';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { Cluster } from '../../harness/cluster.js';
import { commandsOf } from '../../harness/manual.js';
import { startPolicy } from './policy-process.js';
import { Postfix, postfixUnavailableReason } from './postfix.js';

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '5' },
    senders: { type: 'string', default: '20' },
  },
});
const LIMIT = 100;
/** Extra messages to attempt after the limit is reached. */
const EXTRA_ATTEMPTS = 200;
const ROUND_MS = 60_000;

const reason = postfixUnavailableReason();
if (reason !== null) {
  console.error(`Cannot run: this tool ${reason}.`);
  process.exit(1);
}

const cluster = await Cluster.start(3);
const limits = `-limits=name=user of=messages by=user max=${LIMIT} per=24h on_store_error=closed`;
const policies = await Promise.all(
  [0, 1, 2].map((at) => {
    const hosts = [0, 1, 2].map((step) => `127.0.0.1:${cluster.ports[(at + step) % 3]}`);
    return startPolicy([`-valkey-url=valkey://${hosts.join()}`, `-node-id=mx${at + 1}`, limits]);
  }),
);
const setUp = commandsOf('docs/mail/policy-server.md').find((each) => /^postconf /.test(each))!;
const servers = await Promise.all(
  policies.map(({ port }) => Postfix.start([setUp.replaceAll('10031', String(port))])),
);

/** Sends one message as `user` and returns the SMTP reply. */
async function send(server: Postfix, user: string): Promise<string> {
  const client = SmtpClient.open(server.port);
  try {
    await client.reply();
    await client.say('EHLO client.test');
    await client.say(`XCLIENT ADDR=192.0.2.1 LOGIN=${user}`);
    await client.say('EHLO client.test');
    return await client.message({ to: ['a@ours.test', 'b@ours.test'] });
  } finally {
    client.end();
  }
}

interface Round {
  passed: number;
  readonly replies: Map<string, number>;
}

async function runRound(user: string): Promise<Round> {
  const round: Round = { passed: 0, replies: new Map() };
  const startedAt = performance.now();
  let extraAttemptsLeft = EXTRA_ATTEMPTS;
  let killing: Promise<void> | null = null;
  const killLeader = async (): Promise<void> => {
    const leader = await cluster.leader();
    await leader.kill();
    console.log(`  ${leader.id}, the leader, was killed after ${round.passed} messages`);
    await cluster.leader();
    await leader.start();
  };
  const sender = async (first: number): Promise<void> => {
    for (let turn = first; extraAttemptsLeft > 0; turn += 1) {
      if (performance.now() - startedAt > ROUND_MS) return;
      const reply = await send(servers[turn % servers.length]!, user);
      if (reply.startsWith('250')) round.passed += 1;
      else if (round.passed >= LIMIT) extraAttemptsLeft -= 1;
      const kind = reply.replace(/<.*?>: |\d+ (?:second|minute|hour)s?|queued as .*|\r\n/g, '');
      round.replies.set(kind, (round.replies.get(kind) ?? 0) + 1);
      if (round.passed >= LIMIT / 3) killing ??= killLeader();
    }
  };
  await Promise.all(Array.from({ length: Number(values.senders) }, (_, at) => sender(at)));
  await killing;
  return round;
}

let isRight = true;
try {
  for (let number = 1; number <= Number(values.rounds); number += 1) {
    const { passed, replies } = await runRound(`user${number}`);
    console.log(`Round ${number}: ${passed} messages passed`);
    for (const [reply, count] of replies) console.log(`  ${String(count).padStart(5)}  ${reply}`);
    isRight &&= passed === LIMIT;
  }
} finally {
  await Promise.all([...servers.map((each) => each.stop()), ...policies.map((each) => each.end())]);
  await cluster.stop();
}
console.log(isRight ? `Exactly ${LIMIT} passed in each round.` : 'THE LIMIT WAS NOT EXACT');
process.exit(isRight ? 0 : 1);
