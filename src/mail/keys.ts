// The names of the keys that SMTP nodes use in the store, besides those of the mail queue
// (queue-layout.ts), which begin with `<ns>{q}:`:
//
//   <ns>session:<id>       hash
//   <ns>sessions           zset id -> expiry in ms
//   <ns>{cluster}:...      cluster membership (client/coordination)
//   <ns>{cluster}:oauth:<id>  string, an encrypted OAuth refresh token
//   <ns>{cluster}:lists:...   logins, sending domains and suppressions (list-keys.ts)
//   <ns>{cluster}:reports:proxy-key  string, the key that seals report tokens
//   <ns>{cluster}:reports:sealed:proxy-key  string, the same key if it is sealed with lists.secret
//   <ns>{cluster}:reports  zset, the reports that have counted (reports/counted-reports.ts)
//   <ns>{cluster}:reports:purged:<digest>  string, when a login was purged (reports/purge-times.ts)
//   <ns>policy:{cluster}:...  the same for policy servers of Postfix
//   <ns>mta-sts:<domain>   string, a domain's cached MTA-STS policy
//   <ns>recipient:<address>  string, a cached result of recipient verification
//   <ns>{l}:step:<caller>  string, the last rate limit step of a caller and its reply; under the
//                          counters' prefix if the slot requires
//   <ns>proxy-key          string, the key of running proxies, or a marker (proxy/proxy-key.ts)
//   <ns>removed            list, ids of deleted messages for the mail log
//   <ns>{q}:history...     the mail history (history/streams.ts)
//   <ns>{q}:test:<token>   string, a node's report to `helios-cli smtp test`

import type { KeyDeclaration } from '../base/protocol/key-declarations.js';
import { keySlot } from '../base/protocol/key-slot.js';
import type { Store } from '../client/connection/store.js';
import { listKeys } from './list-keys.js';
import { QueueLayout } from './queue-layout.js';

/**
 * The key prefix of limits. One script checks all limits of an event, so on a sharded store their
 * keys need a common hash tag.
 */
export function limitPrefix(ratePrefix: string, { isCluster }: Pick<Store, 'isCluster'>): string {
  return isCluster ? `${ratePrefix}{l}:` : ratePrefix;
}

/** Operators list the counters by their prefix, so the step keys avoid it if the slot allows. */
export function limitStepPrefix(namespace: string, prefix: string, isCluster: boolean): string {
  const apart = `${namespace}{l}:`;
  return !isCluster || keySlot(apart) === keySlot(prefix) ? `${apart}step:` : `${prefix}_step:`;
}

export type MailKeys = Readonly<ReturnType<typeof mailKeys>>;

/** `namespace` ends with a separator, as in `helios:mail:`. */
export function mailKeys(namespace: string) {
  return {
    sessions: `${namespace}sessions`,
    proxyKey: `${namespace}proxy-key`,
    limitOverrides: `${namespace}{cluster}:limit-overrides`,
    // Its reader could forge reports. The store also knows a secret by this suffix.
    reportKey: `${namespace}{cluster}:reports:proxy-key`,
    sealedReportKey: `${namespace}{cluster}:reports:sealed:proxy-key`,
    countedReports: `${namespace}{cluster}:reports`,
    purgeTime: (digest: string) => `${namespace}{cluster}:reports:purged:${digest}`,
    refreshToken: (id: string) => `${namespace}{cluster}:oauth:${id}`,
    greylist: `${namespace}grey:`,
    recipient: (address: string) => `${namespace}recipient:${address}`,
    session: (id: string) => `${namespace}session:${id}`,
    stsPolicy: (domain: string) => `${namespace}mta-sts:${domain}`,
    test: (token: string) => new QueueLayout(namespace).key(`test:${token}`),
  };
}

/** The keys of limits and greylisting, which mail nodes and policy servers share. */
export function limitDeclarations(namespace: string, ratePrefix: string): KeyDeclaration[] {
  return [
    ['counters', ratePrefix],
    ['limits', limitPrefix(ratePrefix, { isCluster: true })],
    ['limits', `${namespace}{l}:`],
    ['counters', mailKeys(namespace).greylist],
    ['kept-key', mailKeys(namespace).limitOverrides],
  ];
}

export function nodeDeclarations(namespace: string, ratePrefix: string): KeyDeclaration[] {
  const keys = mailKeys(namespace);
  const { messages, bodies } = new QueueLayout(namespace);
  // lists/shared-key.ts reserves the proxy key.
  const reserved = [keys.reportKey, keys.sealedReportKey, listKeys(namespace).sealed];
  const perClient = [keys.sessions, keys.session(''), keys.recipient(''), keys.stsPolicy('')];
  return [
    ...reserved.map((key): KeyDeclaration => ['reserved', key]),
    ...messages.declarations,
    ...bodies.declarations,
    ['queue', `${namespace}{cluster}:`],
    ['queue-key', `${namespace}queues`],
    ['queue-key', `${namespace}removed`],
    ...perClient.map((prefix): KeyDeclaration => ['counters', prefix]),
    ...limitDeclarations(namespace, ratePrefix),
  ];
}
