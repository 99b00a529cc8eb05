// The services that route handlers share.

import type { RebalanceStatus } from '../base/rebalance-status.js';
import type { Logger } from '../observe/logger.js';
import type { Metrics } from '../store/metrics/metrics.js';
import type { ReloadReport } from '../store/settings/reload.js';
import type { Authentication } from './access/authentication.js';
import type { Authorization } from './access/authorization.js';
import type { Tokens } from './access/tokens.js';
import type { ApiHistory, Overview } from './api-types.js';
import type { Audit } from './audit.js';
import type { CachedValue } from './cached-value.js';
import type { Doctor } from './diagnosis/doctor.js';
import type { Events } from './events.js';
import type { JobQueues } from './job-queues.js';
import type { MailQueues } from './mail-queues.js';

export interface Services {
  readonly authentication: Authentication;
  readonly authorization: Authorization;
  readonly tokens: Tokens;
  readonly audit: Audit;
  readonly events: Events;
  readonly overview: CachedValue<Overview>;
  readonly shards: CachedValue<RebalanceStatus>;
  readonly history: CachedValue<ApiHistory>;
  readonly doctor: Doctor;
  readonly queues: JobQueues;
  readonly mail: MailQueues;
  readonly metrics: Metrics;
  readonly logger: Logger;
  /** Reloads this node's configuration. Throws ConfigError. */
  readonly reload: () => ReloadReport;
}
