// Lists the data sets of the survey. Each file in rows/ has those of one area.

import type { DataSet } from './row.js';
import { KEYS } from './rows/keys.js';

export const DATA_SETS: readonly DataSet[] = [...KEYS];
