// The scripts that change the mail queue of version 0.1.0. legacy-queue.ts describes its keys.

import { FIRST_KEY, queueScript, script } from '../../client/jobs/lua.js';
import * as lua from '../lua/texts.js';

/** For how long a node of 0.1.0 may repeat a commit whose reply was lost. */
const REPEATED_MS = 600_000;
const DAY_MS = 86_400_000;

export const dropMessage = script('mail_former_drop', lua.dropLegacyMessage);

export const prolongMigration = script('mail_former_prolong', lua.prolongMigration);

export const takeOver = queueScript('mail_take_over', lua.takeOver, {
  LOCK_KEY: FIRST_KEY + 6,
  MESSAGE_KEY: FIRST_KEY + 7,
  REPEATED_MS,
  DAY_MS,
});
