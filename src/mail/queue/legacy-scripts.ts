// The scripts that migrate the mail queue that 0.1.0 stored. legacy-queue.ts describes its keys.

import { FIRST_KEY, queueScript, script } from '../../client/jobs/lua.js';
import * as lua from '../lua/texts.js';

export const prolongMigration = script('mail_former_prolong', lua.prolongMigration);

export const takeOver = queueScript('mail_take_over', lua.takeOver, {
  LOCK_KEY: FIRST_KEY + 6,
  MESSAGE_KEY: FIRST_KEY + 7,
});
