// `npm run bench -- --only token-expiry`: a script that pages through all keys with SCAN, with the
// same commands per key as a step of rspamd's Bayes expiry.

import { RespClient } from '../../harness/resp-client.js';
import { atMost, type Bench, type Figure } from './figure.js';
import { cpuMs, measureInTurn } from './replicated-pair.js';
import { heliosForGrowth, redis, stopTargets, type Target } from './targets.js';

const SIZES = [100_000, 1_000_000];
const FILL_BATCH = 10_000;
const STEPS = 100;
const REPLY_MS_MAX = 60_000;

const FILL = `
for i = ARGV[1] + 1, ARGV[1] + ${FILL_BATCH} do
  redis.call('HSET', 'RS_' .. redis.sha1hex(i):sub(1, 19), 'H', i % 7, 'S', i % 11)
end
return 1`;

const STEP = `
local page = redis.call('SCAN', redis.call('GET', 'cursor') or 0, 'MATCH', 'RS*_*', 'COUNT', 1000)
local seen, total = {}, 0
for _, key in ipairs(page[2]) do
  if redis.call('TYPE', key).ok == 'hash' then
    local counts = redis.call('HMGET', key, 'H', 'S')
    seen[key] = { hits = counts[1] + counts[2], ttl = redis.call('TTL', key) }
    total = total + seen[key].hits
  end
end
for key, token in pairs(seen) do
  if token.hits < total / #page[2] then redis.call('EXPIRE', key, 86400) end
end
redis.call('SET', 'cursor', page[1])
return #page[2]`;

export async function* tokenExpiry({ rounds }: Bench): AsyncGenerator<Figure> {
  for (const tokens of SIZES) {
    // Each member runs the whole step, so one node shows the cost.
    const pair = { ours: await heliosForGrowth(), base: await redis('--appendonly', 'yes') };
    for (const target of [pair.ours, pair.base]) await repeat(target, FILL, tokens / FILL_BATCH);
    const medianOf = await measureInTurn(pair, rounds, async (target) => {
      const before = cpuMs(target.daemons);
      await repeat(target, STEP, STEPS);
      return { ms: (cpuMs(target.daemons) - before) / STEPS };
    });
    const what = `CPU time per step, ${tokens.toLocaleString('en')} tokens`;
    yield { what, unit: 'ms', ...medianOf('ms'), goal: atMost(3) };
    await stopTargets();
  }
}

async function repeat({ port }: Target, script: string, times: number): Promise<void> {
  const client = await RespClient.connect('127.0.0.1', port, REPLY_MS_MAX);
  for (let i = 0; i < times; i++) {
    const reply = await client.call(['EVAL', script, '0', String(i * FILL_BATCH)]);
    if (typeof reply !== 'number') throw new Error(`the script failed: ${JSON.stringify(reply)}`);
  }
  client.close();
}
