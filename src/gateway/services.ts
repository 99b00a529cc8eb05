// The services that route handlers share.

import type { ProductChecks } from '../diagnostics/diagnose.js';
import type { Logger } from '../observe/logger.js';
import type { Entropy } from '../platform/crypto/entropy.js';
import { BodyBudget, bodyBudgetBytes } from '../platform/http/body-budget.js';
import { Metrics } from '../store/metrics/metrics.js';
import type { RespServer } from '../store/server/connection/resp-server.js';
import { processMemoryLimit } from '../store/server/info/memory-limit.js';
import type { ReloadReport } from '../store/settings/reload.js';
import { Authentication } from './access/authentication.js';
import { Authorization } from './access/authorization.js';
import { type Signer, Tokens } from './access/tokens.js';
import type { Audit } from './audit.js';
import { CachedValue } from './cached-value.js';
import { DataClients } from './data-clients.js';
import { Doctor } from './diagnosis/doctor.js';
import { Events } from './events.js';
import { clusterHistory } from './history.js';
import { JobQueues } from './job-queues.js';
import { clusterOverview } from './overview.js';
import { rebalanceStatus } from './sharding.js';

export interface ServicesOptions {
  readonly server: RespServer;
  readonly audit: Audit;
  readonly signer: Signer;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** Reloads this node's configuration. Throws ConfigError. */
  readonly reload: () => ReloadReport;
  readonly checks: readonly ProductChecks[];
}

export type Services = Readonly<ReturnType<typeof createServices>>;

export function createServices({
  server,
  audit,
  signer,
  entropy,
  logger,
  reload,
  checks,
}: ServicesOptions) {
  const tokens = new Tokens(server, signer, entropy);
  const authentication = new Authentication(server, tokens, entropy);
  return {
    server,
    authentication,
    tokens,
    audit,
    reload,
    authorization: new Authorization(server, authentication),
    events: new Events(server, audit),
    overview: new CachedValue(server.clock, () => clusterOverview(server), {
      version: () => server.group.status().leaderId,
    }),
    shards: new CachedValue(server.clock, () => rebalanceStatus(server), {
      version: () => server.group.machine.slots.shardIds.join(),
    }),
    history: new CachedValue(server.clock, () => clusterHistory(server)),
    doctor: new Doctor(server, checks),
    queues: new JobQueues(server, logger),
    metrics: new Metrics(server),
    clients: new DataClients(server),
    replies: new BodyBudget(bodyBudgetBytes(processMemoryLimit(server))),
  };
}
