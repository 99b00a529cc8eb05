// Lists the states of the survey's second axis. Each file in rows/ has those of one subject.

import { USERS } from './rows/users.js';
import type { State } from './state.js';

export const STATES: readonly State[] = [...USERS];
