// Finds and deletes single pauses of the scheduler. slot-store.ts describes the keys.

import { scanHash } from '../../client/jobs/hash-scan.js';
import type { StoreCommands } from '../../client/jobs/store.js';
import type { LoginScope } from '../address/login-scope.js';
import { QueueLayout } from '../queue-layout.js';
import { withoutSource } from './source-groups.js';

const RECORDS_PER_COMMAND = 500;

/** Also deletes the wider pauses that name the login as their first failure. */
export async function deleteLoginPauses(
  store: StoreCommands,
  namespace: string,
  login: LoginScope,
): Promise<number> {
  const origin = `"origin":${JSON.stringify(`login ${login}`)}`;
  const fields = [...(await readPauses(store, namespace))]
    .filter(([field, record]) => isOfLogin(field, login) || record.includes(origin))
    .map(([field]) => field);
  await deletePauses(store, namespace, fields);
  return fields.length;
}

/** The fields of the pauses that can hold up a login's mail, by destination. */
export async function pausesAffecting(
  store: StoreCommands,
  namespace: string,
  login: LoginScope,
): Promise<Map<string, string[]>> {
  const byDestination = new Map<string, string[]>();
  for (const [field, record] of await readPauses(store, namespace)) {
    if (field.includes(' (login ') && !isOfLogin(field, login)) continue;
    const { destination = '' } = JSON.parse(record) as { destination?: string };
    const fields = byDestination.get(withoutSource(destination)) ?? [];
    fields.push(field);
    byDestination.set(withoutSource(destination), fields);
  }
  return byDestination;
}

export async function deletePauses(
  store: StoreCommands,
  namespace: string,
  fields: readonly string[],
): Promise<void> {
  const layout = new QueueLayout(namespace);
  for (let from = 0; from < fields.length; from += RECORDS_PER_COMMAND) {
    const batch = fields.slice(from, from + RECORDS_PER_COMMAND);
    await Promise.all([
      store.command('hdel', layout.key('pauses'), ...batch),
      store.command('zrem', layout.key('paused'), ...batch),
      store.command('zrem', layout.key('pause-expiry'), ...batch),
    ]);
  }
}

function isOfLogin(field: string, login: LoginScope): boolean {
  return field.includes(` (login ${login}) `);
}

/** The JSON of each record, by field. */
async function readPauses(store: StoreCommands, namespace: string): Promise<Map<string, string>> {
  const key = new QueueLayout(namespace).key('pauses');
  const records = new Map<string, string>();
  for await (const page of scanHash(store, key, RECORDS_PER_COMMAND)) {
    for (const [field, record] of page) records.set(field, record);
  }
  return records;
}
