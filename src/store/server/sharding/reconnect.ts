// Reconnects a shard that shares no secret with the others: it was restored from a backup, or all
// of its members lost their keys. No command reveals a secret. Instead this shard logs in to the
// others with the operator's credentials and gives them a new one.

import { hasErrorCode } from '../../../base/protocol/error-replies.js';
import { type Endpoint, formatEndpoint } from '../../../config/endpoint.js';
import type { ShardLocation } from '../../machine/sharding/slot-map.js';
import { COMMON_SLOT } from '../../machine/sharding/slot-state.js';
import { waitUntil } from '../../platform/wait-until.js';
import type { Gossip } from './host.js';
import { NoSharedSecretError, RefusedError, type ShardLink, sanitizeErrorMessage } from './link.js';
import type { Shards } from './shards.js';

const CATCH_UP_MS = 30_000;

/** The arguments of AUTH; empty if the other shards need no password. */
type Login = readonly string[];

/**
 * Exchanges news with every shard that answers, including those that only other shards know.
 * Rejects if a shard refuses the login: a claim must not mistake that shard for a lost one.
 */
export async function reconnectShards(
  shards: Shards,
  login: Login,
  seed: Endpoint | null,
): Promise<readonly Gossip[]> {
  const first = seed === null ? null : await reconnectAt(shards, seed, null, login);
  const answers = first === null ? [] : [first];
  const visited = new Set([shards.place.id, first?.place.id]);
  for (;;) {
    const known = [
      ...shards.slots.map!.shards.values(),
      ...answers.flatMap(({ others }) => others),
    ];
    const round = known.filter(({ id }) => !visited.has(id));
    if (round.length === 0) return answers;
    for (const { id } of round) visited.add(id);
    // Probe in parallel, since lost shards time out. Log in one by one: each may create a secret.
    const found = await Promise.all(round.map((place) => findMember(shards, place)));
    for (const [index, at] of found.entries()) {
      const news = at === null ? null : await reconnectAt(shards, at, round[index]!.id, login);
      if (news !== null) answers.push(news);
    }
  }
}

/** A restored shard must not serve, or hand out, the outdated users of its backup. */
export async function awaitCommonState(shards: Shards, answers: readonly Gossip[]): Promise<void> {
  const isCurrent = (): boolean =>
    shards.slots.owns(COMMON_SLOT) || answers.every((news) => shards.commonSync.hasReached(news));
  if (await waitUntil(shards.server.clock, CATCH_UP_MS, isCurrent)) return;
  throw new RefusedError(
    'ERR the latest users and functions have not arrived yet: check that the other shards can ' +
      'reach this one, and try again',
  );
}

/** The address of a member that answers, preferably one that needs no login. */
async function findMember(
  shards: Shards,
  { id, members }: ShardLocation,
): Promise<Endpoint | null> {
  let needsLogin: Endpoint | null = null;
  for (const at of members.map((member) => shards.endpointOf(member))) {
    const link = shards.connect(at);
    try {
      await shards.prove(link, id);
      return at;
    } catch (error) {
      if (error instanceof NoSharedSecretError) needsLogin ??= at;
    } finally {
      link.close();
    }
  }
  return needsLogin;
}

/** Null if no shard of this cluster answers there. */
async function reconnectAt(
  shards: Shards,
  at: Endpoint,
  shard: string | null,
  login: Login,
): Promise<Gossip | null> {
  const link = shards.connect(at);
  try {
    try {
      await shards.prove(link, shard);
    } catch (error) {
      if (!(error instanceof NoSharedSecretError) || error.shard === shards.place.id) return null;
      await shareSecret(shards, link, error, login);
    }
    return await shards.exchangeOn(link).catch(() => null);
  } catch (error) {
    const isDenied =
      error instanceof RefusedError && hasErrorCode(error, 'NOAUTH', 'WRONGPASS', 'NOPERM');
    const reason = isDenied
      ? `needs the credentials of an administrator (${error.code}): add AUTH [username] password ` +
        '(helios-cli: --shard-user, HELIOS_SHARD_PASSWORD)'
      : `did not accept a new shard secret: ${sanitizeErrorMessage(error)}`;
    throw new RefusedError(`ERR the shard at ${formatEndpoint(at)} ${reason}`);
  } finally {
    link.close();
  }
}

async function shareSecret(
  shards: Shards,
  link: ShardLink,
  peer: NoSharedSecretError,
  login: Login,
): Promise<void> {
  const { keyring, slots } = shards;
  if (login.length > 0) await logIn(link, login);
  // Fails without a valid login, before anything changes here.
  await link.ask('GROUPS', 'STATUS');
  const { newest } = keyring;
  const isUsable = newest !== null && newest.generation > peer.generation;
  const { generation, text } = isUsable ? newest : await keyring.create(peer.generation);
  if (slots.secrets.acceptsFounding) await shards.write('secret', 'retire-founding');
  await link.ask('GROUPS', 'SECRET', String(generation), text);
  await shards.prove(link, peer.shard);
}

async function logIn(link: ShardLink, login: Login): Promise<void> {
  // With a user name, AUTH also succeeds at a shard that has no password.
  await link.ask('AUTH', ...(login.length === 1 ? ['default', ...login] : login));
}
