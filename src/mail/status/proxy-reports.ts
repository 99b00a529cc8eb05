// Lets `doctor` see the reload status of proxies, which have no heartbeat. A proxy writes to the
// store only while its configuration is not in effect, or lists stale store hosts.

import { reasonOf } from '../../base/errors.js';
import { type ConfigStatus, configStatusFields } from '../../base/reports/config-status.js';
import type { Store } from '../../client/connection/store.js';
import { Cluster } from '../../client/coordination/cluster.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock, Timer } from '../../platform/time/clock.js';

const HEARTBEAT_MS = 2_000;
const HEARTBEAT_TIMEOUT_MS = 8_000;

interface ReporterOptions {
  readonly store: Store;
  readonly namespace: string;
  readonly id: string;
  readonly status: () => ConfigStatus;
  readonly clock: Clock;
  readonly log: Logger;
}

export function proxyReportPrefix(namespace: string): string {
  return `${namespace}proxy-reports:`;
}

export function startProxyReports(options: ReporterOptions): Timer {
  const { store, namespace, id, status, clock, log } = options;
  const onError = (error: unknown): void => {
    log.debug('Failed to publish the reload status', { reason: reasonOf(error) });
  };
  let registration: Cluster | null = null;
  const withdraw = (): void => {
    registration?.leave().catch(onError);
    registration = null;
  };
  const timer = clock.every(HEARTBEAT_MS, () => {
    const { reloadError, needsRestart, needsReload } = status();
    const count = needsRestart.length + needsReload.length + store.staleHosts.length;
    if (reloadError === '' && count === 0) withdraw();
    else if (registration === null) {
      registration = new Cluster(store, id, {
        prefix: proxyReportPrefix(namespace),
        heartbeatMs: HEARTBEAT_MS,
        failureMs: HEARTBEAT_TIMEOUT_MS,
        facts: () => ({ ...configStatusFields(status()), stale_store_hosts: store.staleHosts }),
        clock,
        onError,
      });
      registration.join().catch(onError);
    }
  });
  return {
    cancel() {
      timer.cancel();
      withdraw();
    },
  };
}
