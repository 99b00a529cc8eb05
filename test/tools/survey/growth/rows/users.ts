// Small calls beside many ACL users.

import { command, EVERYDAY_CALLS } from '../common-rows.js';
import { state } from '../state.js';

const users = state({
  unit: 'users',
  size: 950,
  prepare: (site) =>
    site.inBatches((numbers) =>
      Promise.all(
        numbers.map((n) =>
          site.redis.call('ACL', 'SETUSER', `tenant-${n}`, 'on', '>secret', `~t:${n}:*`, '+@all'),
        ),
      ),
    ),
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
