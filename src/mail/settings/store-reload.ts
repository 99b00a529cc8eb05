// Reloads the store credentials of a mail program. The rest of `store.url` needs a restart.

import { isDeepStrictEqual } from 'node:util';
import type { Store, StoreTls } from '../../client/connection/store.js';
import { describeHost, type StoreAddress } from '../../client/connection/store-url.js';
import type { Rows, Values } from '../../config/setting.js';
import { planReload, type ReloadPlan } from '../../service/reload.js';
import { type MailConfig, mailSettings } from './settings.js';

export const CREDENTIAL_SETTINGS = [
  'storeUrl',
  'storePassword',
  'storeDiscoverySecret',
  'storeCa',
  'storeCert',
  'storeKey',
  'storeVerify',
] as const;

type CredentialConfig = Pick<MailConfig, (typeof CREDENTIAL_SETTINGS)[number]>;

interface StoreReloadPlan<R extends Rows> extends ReloadPlan<R> {
  updateCredentials(store: Store, tls: StoreTls): void;
}

/** Combines `store.url` and `store.password`. */
export function storeAddressOf(config: Pick<MailConfig, 'storeUrl' | 'storePassword'>) {
  return { ...config.storeUrl, password: config.storePassword ?? config.storeUrl.password };
}

/** Like planReload(). Credentials that are meant for another store wait for the restart too. */
export function planStoreReload<R extends Rows>(
  rows: R,
  before: Values<R> & CredentialConfig,
  next: Values<R> & CredentialConfig,
): StoreReloadPlan<R> {
  if (!isSameStore(before.storeUrl, next.storeUrl)) {
    return { ...planReload<R>(rows, before, next, CREDENTIAL_SETTINGS), updateCredentials() {} };
  }
  const { username, password } = next.storeUrl;
  const storeUrl = { ...before.storeUrl, username, password };
  const plan = planReload<R>(rows, before, { ...next, storeUrl });
  const isComplete = isDeepStrictEqual(storeUrl, next.storeUrl);
  const login = { username, password: storeAddressOf(next).password };
  const discoverySecrets = next.storeDiscoverySecret;
  return {
    ...plan,
    kept: isComplete ? plan.kept : [...plan.kept, mailSettings.storeUrl.path],
    updateCredentials: (store, tls) => store.useCredentials({ ...login, tls, discoverySecrets }),
  };
}

/** True if the addresses have a host or a lookup name in common. */
function isSameStore(one: StoreAddress, other: StoreAddress): boolean {
  const names = ({ hosts, service, discoveryNames }: StoreAddress): readonly string[] =>
    service === undefined ? (discoveryNames ?? hosts.map(describeHost)) : [service];
  return one.tls === other.tls && names(one).some((name) => names(other).includes(name));
}
