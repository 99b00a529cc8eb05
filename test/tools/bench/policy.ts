// `npm run tool -- bench-policy`: the latency of helios-policy under an open-loop load, with two
// rate limits per recipient. Exits with 1 if the median is 2 ms or more. Options: --nodes N store
// nodes (3), --rate N per second (1000), --seconds N (20), --greylist (enables greylisting),
// --warm-up N seconds that do not count (10), --reference (the store is the server of
// HELIOS_REDIS_SERVER, with two replicas).

import { parseArgs } from 'node:util';
import { Cluster } from '../../harness/cluster.js';
import { PolicyClient } from '../../harness/policy-client.js';
import { startPolicy } from '../postfix/policy-process.js';
import { cpuMs } from './replicated-pair.js';
import { clusterTarget, redisReplicated, stopTargets } from './targets.js';

const { values } = parseArgs({
  options: {
    nodes: { type: 'string', default: '3' },
    rate: { type: 'string', default: '1000' },
    seconds: { type: 'string', default: '20' },
    'warm-up': { type: 'string', default: '10' },
    greylist: { type: 'boolean', default: false },
    reference: { type: 'boolean', default: false },
  },
});
const GOAL_MS = 2;
const USERS = 500;
const warmUpSeconds = Number(values['warm-up']);
const rate = Number(values.rate);
const count = rate * (Number(values.seconds) + warmUpSeconds);

const store = values.reference
  ? await redisReplicated()
  : await clusterTarget('helios', await Cluster.start(Number(values.nodes)));
const limits = ['of=messages by=user', 'of=recipients by=client'].map(
  (row, at) => `name=l${at} ${row} max=100000 per=1m`,
);
const policy = await startPolicy([
  `-valkey-url=valkey://${store.ports.map((port) => `127.0.0.1:${port}`).join()}`,
  `-limits=${limits.join()}`,
  `-smtp-greylist=${values.greylist ? '1s' : 0}`,
]);

const idle: PolicyClient[] = [];
const times: number[] = [];
const answers = new Map<string, number>();
let warmUpCpuMs = 0;

async function ask(number: number): Promise<void> {
  if (number === rate * warmUpSeconds) warmUpCpuMs = cpuMs(store.daemons);
  const startedAt = performance.now();
  const client = idle.pop() ?? new PolicyClient(policy.port);
  const answer = await client.ask({
    instance: `1f2.65a0.${number}.0`,
    sasl_username: values.greylist ? '' : `user${number % USERS}`,
    client_address: `192.0.${number % 200}.1`,
  });
  idle.push(client);
  const kind = answer.split(' ', 1)[0]!;
  answers.set(kind, (answers.get(kind) ?? 0) + 1);
  if (number >= rate * warmUpSeconds) times.push(performance.now() - startedAt);
}

const begin = performance.now();
const asked: Promise<void>[] = [];
await new Promise<void>((resolve) => {
  const timer = setInterval(() => {
    const due = Math.min(count, ((performance.now() - begin) / 1_000) * rate);
    for (let number = asked.length; number < due; number += 1) {
      asked.push(ask(number));
    }
    if (asked.length < count) return;
    clearInterval(timer);
    resolve();
  }, 1);
});
await Promise.all(asked);
const storeMs = (cpuMs(store.daemons) - warmUpCpuMs) / times.length;
for (const client of idle) client.close();
await policy.end();
await stopTargets();

times.sort((a, b) => a - b);
const at = (share: number): string => times[Math.floor(times.length * share)]!.toFixed(2);
console.log(
  `${rate} requests per second: ${[...answers].map((each) => each.join(' ')).join(', ')}`,
);
console.log(
  `median ${at(0.5)} ms, 90 % ${at(0.9)} ms, 99 % ${at(0.99)} ms; store ${storeMs.toFixed(2)} ms of CPU time each`,
);
process.exit(Number(at(0.5)) < GOAL_MS ? 0 : 1);
