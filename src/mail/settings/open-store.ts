// Connects a mail program to the store that its settings name.

import { CallPolicy } from '../../client/connection/call-policy.js';
import { Store, type StoreOptions, type StoreTls } from '../../client/connection/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { MailConfig, storeSettings } from './settings.js';
import { storeAddressOf } from './store-reload.js';

type CommonSetting = Exclude<keyof typeof storeSettings, 'ratePrefix'>;

interface ProgramParts {
  readonly config: Pick<MailConfig, CommonSetting> &
    Partial<Pick<MailConfig, 'ratePrefix' | 'commitTimeoutMs'>>;
  readonly storeTls: StoreTls;
  readonly clock: Clock;
  readonly log: Logger;
}

interface StoreUse
  extends Partial<Pick<StoreOptions, 'observe' | 'createRedis' | 'entropy' | 'declarations'>> {
  readonly clientName: string;
  /** A key in the shard without which the program is not ready. It need not exist. */
  readonly homeKey: (store: Store) => string;
  /** The log message when the store begins to count as down. */
  readonly whenDown: string;
}

/** The deadline of programs without `queue.commit_timeout`, in command timeouts. */
const DEADLINE_TIMEOUTS = 5;

export function openStore(parts: ProgramParts, use: StoreUse): CallPolicy {
  const { config, storeTls, clock } = parts;
  const { commandTimeoutMs, namespace, ratePrefix = namespace } = config;
  const deadlineMs = config.commitTimeoutMs ?? DEADLINE_TIMEOUTS * commandTimeoutMs;
  const log = parts.log.child('store');
  const store = new Store({
    address: storeAddressOf(config),
    dns: config.storeDns,
    discoverySecrets: config.storeDiscoverySecret,
    zone: config.storeZone,
    cluster: config.storeCluster,
    learnsMembers: config.storeLearnsMembers,
    commandTimeoutMs,
    busyTimeoutMs: deadlineMs,
    tls: storeTls,
    clientName: use.clientName,
    clock,
    log,
    entropy: use.entropy,
    declarations: use.declarations,
    createRedis: use.createRedis,
    observe: use.observe ?? (() => {}),
  });
  return new CallPolicy({
    store,
    commandTimeoutMs,
    deadlineMs,
    homeKey: () => use.homeKey(store),
    keyPrefixes: [namespace, ratePrefix],
    whenDown: use.whenDown,
    log,
  });
}
