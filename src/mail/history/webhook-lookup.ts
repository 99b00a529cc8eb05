// Resolves the host names of the logins' webhooks. The operating system's resolver runs on only two
// of Node's threads, so two customers with silent name servers would block every lookup of the
// node. A DNS query needs no thread, so it first tells whether the name servers answer. Names whose
// servers do not answer then take turns on one thread, because /etc/hosts may still have them.

import { isIP, type LookupFunction } from 'node:net';
import { concurrencyLimit } from '../../base/async/concurrency-limit.js';
import type { AddressRecord, Dns } from '../platform/dns.js';

const PROBE = { servers: [], timeoutMs: 2_000, tries: 1 };
const UNANSWERED = ['ETIMEOUT', 'ESERVFAIL'];

export function webhookLookup(dns: Dns): LookupFunction {
  const oneAtATime = concurrencyLimit(1);
  const pending = new Map<string, Promise<readonly AddressRecord[]>>();
  const resolve = async (name: string): Promise<readonly AddressRecord[]> => {
    const isUnanswered = await dns
      .resolver(PROBE)
      .resolve4(name)
      .then(
        () => false,
        (error: NodeJS.ErrnoException) => UNANSWERED.includes(error.code ?? ''),
      );
    return isUnanswered ? oneAtATime(() => dns.lookup(name, 0)) : dns.lookup(name, 0);
  };
  return (name, { all }, callback) => {
    const found = pending.getOrInsertComputed(name, () =>
      resolve(name).finally(() => pending.delete(name)),
    );
    found.then(
      (records) => {
        const addresses = records.map(({ address }) => ({ address, family: isIP(address) }));
        if (all) callback(null, addresses);
        else callback(null, addresses[0]!.address, addresses[0]!.family);
      },
      (error: NodeJS.ErrnoException) => callback(error, []),
    );
  };
}
