// `npm run tool -- backlog [MESSAGES [PER_SECOND]]` runs the drill with a tenth of the messages and
// with all of them, and compares the cost per message.

import { cpuMs } from '../bench/replicated-pair.js';
import { backlogDrill, violationsOf } from './drill.js';

const GROWTH_MAX = 1.3;
const [messages = 20_000, perSecond = 100] = process.argv.slice(2).map(Number);

const small = await backlogDrill({
  messages: Math.ceil(messages / 10),
  perSecond,
  probes: 10,
  cpuMs,
});
console.log(`${Math.ceil(messages / 10)} messages`, small);
const large = await backlogDrill({ messages, perSecond, probes: 10, cpuMs });
console.log(`${messages} messages`, large);

const violations = [small, large].flatMap(violationsOf);
for (const cost of ['queueCpuMs', 'deliveryCpuMs'] as const) {
  const growth = large[cost] / small[cost];
  console.log(`${cost}: ${growth.toFixed(2)} times`);
  if (growth > GROWTH_MAX) violations.push(`${cost} grows at most ${GROWTH_MAX} times`);
}
for (const rule of violations) console.error(`FAILED: ${rule}`);
process.exitCode = violations.length === 0 ? 0 : 1;
