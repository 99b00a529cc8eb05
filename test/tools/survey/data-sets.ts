// Lists the data sets of the survey. Each file in rows/ has those of one area.

import type { DataSet } from './row.js';
import { BACKUPS } from './rows/backups.js';
import { COLLECTIONS } from './rows/collections.js';
import { COORDINATION } from './rows/coordination.js';
import { JOB_ADMINISTRATION } from './rows/job-administration.js';
import { JOBS } from './rows/jobs.js';
import { KEYS } from './rows/keys.js';
import { MAIL_HISTORY } from './rows/mail-history.js';
import { MAIL_LISTS } from './rows/mail-lists.js';
import { MAIL_QUEUE } from './rows/mail-queue.js';
import { MAIL_SMTP } from './rows/mail-smtp.js';
import { QUEUES } from './rows/queues.js';
import { SERVER } from './rows/server.js';

export const DATA_SETS: readonly DataSet[] = [
  ...KEYS,
  ...COLLECTIONS,
  ...SERVER,
  ...BACKUPS,
  ...JOBS,
  ...JOB_ADMINISTRATION,
  ...QUEUES,
  ...COORDINATION,
  ...MAIL_HISTORY,
  ...MAIL_QUEUE,
  ...MAIL_LISTS,
  ...MAIL_SMTP,
];
