// Small calls beside many ACL users.

import { command, EVERYDAY_CALLS } from '../common-rows.js';
import { state } from '../state.js';

const CONNECTIONS = 100;

const users = state({
  unit: 'users',
  size: 950,
  async prepare(site) {
    // A connection changes one user at a time.
    const clients = Array.from({ length: CONNECTIONS }, () => site.redis.duplicate());
    const create = (n: number): Promise<unknown> =>
      clients[n % CONNECTIONS]!.call(
        'ACL',
        'SETUSER',
        `tenant-${n}`,
        'on',
        '>secret',
        `~t:${n}:*`,
        '+@all',
      );
    await site.inBatches((numbers) => Promise.all(numbers.map(create)));
    for (const client of clients) client.disconnect();
  },
  rows: [
    command('ACL SETUSER tenant-901 resetkeys ~t:$n:*', /OK/),
    command('ACL SETUSER new-$n on >secret +@read', /OK/),
    command('ACL DELUSER tenant-$n', /1/),
    command('ACL GETUSER tenant-900', /t:900:/),
    command('AUTH default any', /OK/),
    ...EVERYDAY_CALLS,
  ],
});

export const USERS = [users];
