// Deletes what the store holds about a login besides its record. Safe to repeat after a failure.

import { InvalidValue } from '../../config/problem.js';
import { pause } from '../../platform/time/deadline.js';
import type { LoginScope } from '../address/login-scope.js';
import { purgeLoginEvents } from '../history/purge.js';
import { OverrideStore } from '../limits/override-store.js';
import { mailCounters, type RunningLimit, runningLimits } from '../limits/stored-counters.js';
import type { PurgedLogin } from '../list-types.js';
import { SuppressionStore } from '../lists/suppression-store.js';
import { SAVE_FIGURES_EVERY_MS } from '../queue/figure-recorder.js';
import { KeptMail } from '../queue/kept-mail.js';
import { deleteLoginCounts } from '../queue/login-counts.js';
import { deleteLoginPauses } from '../queue/pause-records.js';
import { MAIL_STATES, type MailFilter, QueueControl } from '../queue/queue-control.js';
import { QueueScan } from '../queue/queue-scan.js';
import { PurgeTimes } from '../reports/purge-times.js';
import { type ListAccess, runningNodes } from './list-access.js';
import { overridesOfLogin } from './overrides.js';

export const PURGE_REMAINS =
  "Backups still hold the login and its mail until they are deleted, and so do the store's log " +
  "and snapshots until they are replaced. The mail nodes' logs, the audit log and a tombstone " +
  'keep its name.';

/** Within this time, the nodes have dropped the login, and have saved its last counts. */
const SETTLING_MS = 3_000 + SAVE_FIGURES_EVERY_MS;
const MESSAGES_PER_STEP = 1_000;

/** Call after the login has been removed. Takes SETTLING_MS longer while a node is running. */
export async function purgeLogin(access: ListAccess, login: LoginScope): Promise<PurgedLogin> {
  const { store, namespace, clock } = access;
  let messages = await deleteMail(access, login);
  if (runningNodes(access).length > 0) {
    await pause(clock, SETTLING_MS);
    messages += await deleteMail(access, login);
  } else {
    access.warn('no mail node is running, so its rate limit counters are left to expire');
  }
  await new PurgeTimes(store, namespace).note(login);
  const limits = await runningLimits(store, namespace);
  return {
    messages,
    // After the mail, whose deletion adds events.
    events: await purgeLoginEvents(store, namespace, login),
    suppressions: await new SuppressionStore(store, namespace, () => clock.now()).removeLogin(
      login,
    ),
    countedDays: await deleteLoginCounts(store, namespace, login),
    ...(await deleteLimits(access, login, limits)),
    pauses: await deleteLoginPauses(store, namespace, login),
  };
}

/** Also deletes the notices that quote the login's mail, which may outlive their messages. */
async function deleteMail({ store, namespace, clock }: ListAccess, login: LoginScope) {
  const queue = new QueueControl(store, namespace, clock);
  const kept = new KeptMail(store, namespace, clock);
  let count = 0;
  for await (const ids of idPages(queue, { login })) {
    // A bounce that 0.13.0 has queued does not name its login.
    const batches = (await kept.copiesOf(ids)).flatMap((copy) => copy?.batches ?? []);
    await queue.erase(batches.map(({ bounce }) => bounce).filter(Boolean));
    count += (await queue.erase(ids)).filter(Boolean).length;
  }
  for await (const ids of idPages(queue, { quotedLogin: login })) await queue.erase(ids);
  return count;
}

async function* idPages(queue: QueueControl, filter: MailFilter): AsyncGenerator<string[]> {
  let cursor: string | undefined;
  do {
    const scan = new QueueScan(MESSAGES_PER_STEP, cursor);
    yield await queue.ids({ ...filter, states: MAIL_STATES }, scan);
    cursor = scan.continuation.next;
  } while (cursor !== undefined);
}

async function deleteLimits(
  access: ListAccess,
  login: LoginScope,
  limits: readonly RunningLimit[],
) {
  const store = new OverrideStore(access.store, access.namespace);
  const byUser = limits.filter(({ row }) => row.by === 'user');
  const own = await overridesOfLogin(access.store, access.namespace, login);
  // An override can give the login a counter with another key.
  const keys = await counterKeys(access, login, byUser);
  for (const override of own) await store.delete(override);
  await store.forgetChanges();
  keys.push(...(await counterKeys(access, login, byUser)));
  let limitCounters = 0;
  for (const key of new Set(keys)) {
    limitCounters += Number(await access.store.command('del', key));
    await access.store.command('del', `${key}:lockout`);
  }
  return { overrides: own.length, limitCounters };
}

async function counterKeys(
  { store, namespace }: ListAccess,
  login: LoginScope,
  limits: readonly RunningLimit[],
): Promise<string[]> {
  const counters = await mailCounters(store, namespace, limits, login);
  return counters.flatMap((counter) => (counter instanceof InvalidValue ? [] : counter.keys));
}
