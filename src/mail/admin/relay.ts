// Carries a sealed request (../base/sealed-request.ts) through the store to one mail node, and its
// reply back. The request is a field of the reserved key, which the nodes poll anyway, so sending
// one needs the same store permissions as helios-cli. The first node to create the request's answer
// key runs the request. That key outlives the request's validity, so no request runs twice.

import { RefusedChangeError } from '../../base/refused-change.js';
import { writeEvenIfFull } from '../../client/jobs/full-store.js';
import { entropyOf, type JobStore } from '../../client/jobs/store.js';
import { pause } from '../../platform/time/deadline.js';
import { SEALED_TEXT } from '../base/sealed-request.js';
import { listKeys } from '../list-keys.js';
import { secretIdsOf } from '../lists/followers.js';
import { type ListAccess, runningNodes } from './list-access.js';
import { secretIdOfClaim } from './token.js';

export interface RelayedRequest {
  readonly claim: string;
  readonly sealed: string;
  /** The store user and their address, for the audit log. */
  readonly from: string;
}

/** How far the time of a request may be from a node's, in either direction. */
export const REQUEST_SKEW_MS_MAX = 300_000;
const ANSWER_TTL_MS = 3 * REQUEST_SKEW_MS_MAX;
const POLL_MS = 200;
const PICKUP_TIMEOUT_MS = 8_000;
/** Long enough for a purge, and shorter than the minute that the dashboard waits. */
const REPLY_TIMEOUT_MS = 55_000;

// The values of an answer key, besides the sealed reply.
const TAKEN = 'taken';
const CANCELLED = 'cancelled';
const WRONG_TOKEN = 'wrong-token';

function answerKey(namespace: string, { sealed }: RelayedRequest): string {
  return listKeys(namespace).answerPrefix + SEALED_TEXT.exec(sealed)?.[1];
}

function createAnswer(store: JobStore, key: string, value: string): Promise<unknown> {
  return writeEvenIfFull(store, 'set', key, value, 'NX', 'PX', ANSWER_TTL_MS);
}

/** Resolves with the sealed reply, or with null if the token is not valid. */
export async function relayRequest(
  access: ListAccess,
  request: RelayedRequest,
): Promise<string | null> {
  const { store, namespace, clock } = access;
  const secretId = secretIdOfClaim(request.claim);
  const readers = runningNodes(access).filter((node) => secretIdsOf(node).length > 0);
  if (readers.length === 0)
    throw new RefusedChangeError('conflict', 'no running mail node has a lists.secret');
  if (!readers.some((node) => secretIdsOf(node).includes(secretId))) return null;
  const { sealed } = listKeys(namespace);
  const key = answerKey(namespace, request);
  // Concurrent requests overwrite each other, so each repeats itself until a node has taken it.
  const offer = () => writeEvenIfFull(store, 'hset', sealed, 'request', JSON.stringify(request));
  const startedAt = clock.monotonic();
  await offer();
  try {
    while (clock.monotonic() - startedAt < REPLY_TIMEOUT_MS) {
      await pause(clock, POLL_MS);
      const answer = (await store.command('get', key)) as string | null;
      if (answer === WRONG_TOKEN) return null;
      if (answer === CANCELLED) {
        const why = 'no mail node has taken the request';
        throw new RefusedChangeError('conflict', `${why}; nothing was changed`);
      }
      if (answer !== null && !answer.startsWith(TAKEN)) return answer;
      const isOverdue = clock.monotonic() - startedAt > PICKUP_TIMEOUT_MS;
      if (answer === null) await (isOverdue ? createAnswer(store, key, CANCELLED) : offer());
    }
  } finally {
    // A request that stays behind is harmless, and must not cost the operator a password.
    await store.command('hdel', sealed, 'request').catch(() => {});
  }
  const what = 'the mail node has not replied, and may still be working';
  throw new RefusedChangeError('unknown', `${what}; check the audit log before you retry`);
}

/** Runs `reply` unless another node has taken the request. It returns null for a wrong token. */
export async function takeRequest(
  store: JobStore,
  namespace: string,
  request: RelayedRequest,
  reply: () => Promise<string | null>,
): Promise<void> {
  const key = answerKey(namespace, request);
  const mine = `${TAKEN} ${entropyOf(store).bytes(16).toString('hex')}`;
  await createAnswer(store, key, mine);
  // The reply of SET would mislead if the call was repeated.
  if ((await store.command('get', key)) !== mine) return;
  await writeEvenIfFull(store, 'set', key, (await reply()) ?? WRONG_TOKEN, 'PX', ANSWER_TTL_MS);
}
