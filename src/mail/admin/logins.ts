// The changes of the SMTP logins that all mail nodes share.

import { RefusedChangeError } from '../../base/refused-change.js';
import type { ClusterNode } from '../../client/coordination/view.js';
import { InvalidValue } from '../../config/problem.js';
import { pause } from '../../platform/time/deadline.js';
import { foldCase } from '../access/auth.js';
import { hasFileLogin } from '../access/file-logins.js';
import { senderKind } from '../access/sender-rules.js';
import { LoginOutboxes } from '../history/login-outboxes.js';
import type { PurgedLogin } from '../list-types.js';
import { listFactsOf, secretIdsOf } from '../lists/followers.js';
import {
  generatePassword,
  type LoginRecord,
  loginWithoutPassword,
  withoutOverlap,
  withPassword,
} from '../lists/login-record.js';
import { ListSummaries } from '../lists/summaries.js';
import { QueueControl } from '../queue/queue-control.js';
import {
  nodeIds,
  noSuchRecord,
  prepareAdding,
  prepareChange,
  removeRecord,
  runningNodes,
  type SealedAccess,
} from './list-access.js';
import { purgeLogin } from './purge.js';

const LOGIN_NAME = /^[\p{L}\p{N}_][\p{L}\p{M}\p{N}_.@+=-]{0,127}$/u;
const SENDERS_MAX = 100;
const DAY_MS = 86_400_000;
/** Within this time, every node has seen a change. */
const PROPAGATION_MS = 2_000;
const HOLD_ROUNDS_MAX = 5;

/** Resolves with the ID of the secret that sealed the record. */
export async function updateLogin(
  access: SealedAccess,
  name: string,
  edit: (login: LoginRecord | null) => LoginRecord | null,
): Promise<string> {
  const secretId = await prepareChange(access);
  await access.sealed.update('login', foldCase(name), edit, secretId);
  return secretId;
}

export async function addLogin(access: SealedAccess, name: string, words: readonly string[]) {
  if (!LOGIN_NAME.test(name)) {
    const expected = 'up to 128 letters, digits and _ . @ + = -';
    throw new RefusedChangeError('invalid', `"${name}" is not a login name; expected ${expected}`);
  }
  const senders = parseSenders(words);
  const secretId = await prepareAdding(access);
  const readers = runningNodes(access).filter((node) => secretIdsOf(node).length > 0);
  if (readers.length > 0 && readers.every((node) => hasFileLogin(node, name))) {
    const why = `${name} is in the files of ${nodeIds(readers)}, which take precedence`;
    const advice = 'delete it there first, or choose another name';
    throw new RefusedChangeError('conflict', `${why}; ${advice}`);
  }
  const password = generatePassword();
  const now = Math.floor(access.clock.now());
  const create = (existing: LoginRecord | null): LoginRecord => {
    if (existing === null)
      return withPassword({ ...loginWithoutPassword(name), senders }, password, now);
    throw new RefusedChangeError(
      'conflict',
      existing.password === null
        ? `the name ${existing.name} is disabled; delete it from the nodes' files, then enable it`
        : `the login ${existing.name} already exists; rotate its password if you need a new one`,
    );
  };
  await access.sealed.update('login', foldCase(name), create, secretId);
  return { name, password, senders };
}

/** Returns an empty list for any sender. */
function parseSenders(words: readonly string[]): string[] {
  const items = words.flatMap((word) => word.split(/[\s,;]+/)).filter(Boolean);
  if (items.length === 1 && /^(?:any|\*)$/i.test(items[0]!)) return [];
  if (items.length === 0 || items.length > SENDERS_MAX)
    throw new RefusedChangeError('invalid', `expected 1 to ${SENDERS_MAX} senders, or "any"`);
  const senders = items.map((item) => {
    const bare = item.replace(/^<(.*)>$/, '$1').replace(/^\*(?=@)|\.$/g, '');
    const rule = senderKind.parse(`login:${/@|^[^.]*$/.test(bare) ? '' : '@'}${bare}`);
    if (/@[^.]|^[^.@]+\./.test(bare) && !(rule instanceof InvalidValue)) return rule.sender;
    const expected = 'an address or a domain';
    throw new RefusedChangeError('invalid', `"${item}" is not a sender; expected ${expected}`);
  });
  return [...new Set(senders)];
}

export async function setSenders(access: SealedAccess, name: string, words: readonly string[]) {
  const senders = parseSenders(words);
  await updateLogin(access, name, (login) => {
    if (!login?.password) throw noSuchRecord('login', name);
    return { ...login, senders };
  });
  return { name, senders };
}

/** The old password works for `wantedOverlapMs`: by default a day, or 0 for a disabled login. */
export async function rotatePassword(access: SealedAccess, name: string, wantedOverlapMs?: number) {
  if ((wantedOverlapMs ?? 0) > 365 * DAY_MS)
    throw new RefusedChangeError('invalid', 'the overlap is at most 365d');
  const password = generatePassword();
  const now = Math.floor(access.clock.now());
  let overlapMs = 0;
  await updateLogin(access, name, (login) => {
    if (!login?.password) throw noSuchRecord('login', name);
    // The password of a disabled login may be stolen, and must not work again after `enable`.
    overlapMs = wantedOverlapMs ?? (login.isDisabled ? 0 : DAY_MS);
    const until = login.previous?.until ?? 0;
    if (wantedOverlapMs === undefined && overlapMs > 0 && until > now) {
      const what = `an older password of ${name} works until ${new Date(until).toISOString()}`;
      const advice = 'another rotation revokes it. To confirm, give an overlap';
      throw new RefusedChangeError('conflict', `${what}; ${advice}`);
    }
    return withPassword(login, password, now, overlapMs);
  });
  return { name, password, overlapUntil: overlapMs === 0 ? null : now + overlapMs };
}

export interface DisabledLogin {
  readonly name: string;
  readonly isStored: boolean;
  /** With `hold`: how many messages were put on hold, and how many are still in delivery. */
  readonly held?: number;
  readonly active?: number;
  /** What the change has not stopped; absent if it has stopped everything. */
  readonly failure?: string;
}

/**
 * Also disables a name in the nodes' files. Any store user can write heartbeats, so `force` lets an
 * operator revoke a name that they deny.
 */
export async function disableLogin(
  access: SealedAccess,
  name: string,
  { hold = false, force = false },
): Promise<DisabledLogin> {
  if (!/^\P{Cc}{1,254}$/u.test(name))
    throw new RefusedChangeError('invalid', `"${name}" is not a login name`);
  const isKnown =
    force || mayBeAtNodes(access, name) || (await access.sealed.isLost('login', foldCase(name)));
  let isStored = false;
  const secretId = await updateLogin(access, name, (login) => {
    if (login === null && !isKnown) {
      const advice = 'check its spelling, or use force to block the name';
      throw new RefusedChangeError('missing', `no node has a login ${name}; ${advice}`);
    }
    isStored = Boolean(login?.password);
    // The old password of a rotation may be the stolen one, and must not work again after `enable`.
    const record = login && withoutOverlap(login, Math.floor(access.clock.now()));
    return { ...(record ?? loginWithoutPassword(name)), isDisabled: true, holdsMail: hold };
  });
  const ignoring = runningNodes(access).filter(
    (node) => !isStored && hasFileLogin(node, name) && !secretIdsOf(node).includes(secretId),
  );
  const disabled = { name, isStored, ...(hold && (await holdMail(access, name))) };
  if (ignoring.length === 0) return disabled;
  const where = `at nodes without this lists.secret: ${nodeIds(ignoring)}`;
  return { ...disabled, failure: `${name} can still log in ${where}` };
}

/** True unless a node is running, and every node says that it has no such login. */
function mayBeAtNodes(access: SealedAccess, name: string): boolean {
  const mayHaveIt = (node: ClusterNode): boolean =>
    hasFileLogin(node, name) !== false || Boolean(listFactsOf(node)?.vanished);
  return runningNodes(access).length === 0 || access.nodes.some(mayHaveIt);
}

/** Repeats, because nodes accept mail until they see the change, and active mail cannot be held. */
async function holdMail({ store, namespace, clock }: SealedAccess, login: string) {
  const queue = new QueueControl(store, namespace, clock);
  let held = await queue.changeAll('hold', { login });
  for (let round = 1; ; round += 1) {
    await pause(clock, PROPAGATION_MS);
    held += await queue.changeAll('hold', { login });
    const { total } = await queue.list({ login, states: ['incoming', 'active', 'deferred'] }, 1);
    if (total === 0 || round === HOLD_ROUNDS_MAX) return { held, active: total };
  }
}

export async function enableLogin(access: SealedAccess, name: string): Promise<void> {
  await updateLogin(access, name, (login) => {
    if (login === null) throw noSuchRecord('login', name);
    return login.password && { ...login, isDisabled: false };
  });
}

export async function removeLogin(access: SealedAccess, name: string): Promise<void> {
  const owners = runningNodes(access).filter((node) => hasFileLogin(node, name));
  const summaries = new ListSummaries(access.store, access.namespace);
  const [login] = await summaries.loginsNamed([foldCase(name)]);
  if (owners.length > 0 && login?.state === 'disabled') {
    const why = `${name} is in the files of ${nodeIds(owners)}, and could log in again`;
    throw new RefusedChangeError('conflict', `${why}; delete it there first, or enable it`);
  }
  if (!(await removeRecord(access, 'login', foldCase(name)))) throw noSuchRecord('login', name);
  await new LoginOutboxes(access.store, access.namespace).delete(foldCase(name));
}

/** The record may be gone already, as after a purge that failed, or for a login from a file. */
export async function removeAndPurgeLogin(
  access: SealedAccess,
  name: string,
): Promise<PurgedLogin> {
  requirePurgeable(access, name);
  const wasStored = await removeRecord(access, 'login', foldCase(name));
  const purged = await purgeLogin(access, foldCase(name));
  return wasStored ? purged : requireSomePurged(purged, name);
}

/** Refuses a login that exists: its name is mistyped, or belongs to a new customer by now. */
export async function purgeRemovedLogin(access: SealedAccess, name: string): Promise<PurgedLogin> {
  requirePurgeable(access, name);
  const summaries = new ListSummaries(access.store, access.namespace);
  const [login] = await summaries.loginsNamed([foldCase(name)]);
  if (login) throw new RefusedChangeError('conflict', `the login ${name} exists; remove it first`);
  return requireSomePurged(await purgeLogin(access, foldCase(name)), name);
}

/** A mistyped name must not look like a successful purge. */
function requireSomePurged(purged: PurgedLogin, name: string): PurgedLogin {
  if (Object.values(purged).some((count) => count > 0)) return purged;
  throw new RefusedChangeError('missing', `nothing is left of a login ${name}; check its spelling`);
}

function requirePurgeable(access: SealedAccess, name: string): void {
  // These would select the mail without a login, everybody's suppressions, or a domain's overrides.
  if (!/^[^:@]\P{Cc}*$/u.test(name))
    throw new RefusedChangeError('invalid', `"${name}" is not a login name`);
  const owners = runningNodes(access).filter((node) => hasFileLogin(node, name));
  if (owners.length > 0) {
    const why = `${name} is in the files of ${nodeIds(owners)}, and could go on sending`;
    throw new RefusedChangeError('conflict', `${why}; delete it there first`);
  }
}
