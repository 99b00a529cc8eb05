// Small calls beside many declared key rules.

import { Redis } from 'ioredis';
import { numbersTo } from '../../common-rows.js';
import { command, EVERYDAY_CALLS } from '../common-rows.js';
import { state } from '../state.js';

/** One user can declare at most 1,000 queues. */
const RULES_PER_USER = 900;
const RULES_PER_CALL = 30;

const keyRules = state({
  unit: 'key rules',
  size: RULES_PER_USER,
  async prepare(site) {
    for (const user of numbersTo(site.size / RULES_PER_USER)) {
      const username = `app-${user}`;
      await site.redis.call('ACL', 'SETUSER', username, 'on', '>secret', '~*', '+@all');
      const redis = new Redis(site.url, { username, password: 'secret', protocol: 2 });
      site.defer(() => redis.disconnect());
      const declare = (numbers: number[]): Promise<unknown> =>
        redis.call(
          'KEYRULES',
          'DECLARE',
          ...numbers.flatMap((n) => ['queue', `${username}:{${n}}:`]),
        );
      await site.inBatches(declare, RULES_PER_USER, RULES_PER_CALL);
    }
  },
  rows: [
    command('KEYRULES DECLARE queue new:{$n}:', /^1$/),
    command('KEYRULES DECLARE queue app-0:{899}:', /^0$/),
    command('KEYRULES FORGET app-0:{$n}:', /OK/),
    command('CONFIG SET maxmemory-samples 5', /OK/),
    ...EVERYDAY_CALLS,
  ],
});

export const KEY_RULES = [keyRules];
