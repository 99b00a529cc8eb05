// Lists the states of the survey's second axis. Each file in rows/ has those of one subject.

import { CONNECTIONS } from './rows/connections.js';
import { JOBS } from './rows/jobs.js';
import { KEY_RULES } from './rows/key-rules.js';
import { MAIL } from './rows/mail.js';
import { SCRIPTS } from './rows/scripts.js';
import { USERS } from './rows/users.js';
import type { State } from './state.js';

export const STATES: readonly State[] = [
  ...MAIL,
  ...USERS,
  ...KEY_RULES,
  ...SCRIPTS,
  ...CONNECTIONS,
  ...JOBS,
];
