// GROUPS: the sharding commands. Operators add and remove shards and migrate slots through any node
// of the shard concerned. Shards use the remaining subcommands to talk to each other.

import { reasonOf } from '../../../base/errors.js';
import {
  FORWARDING_LEVEL,
  SEALED_SECRETS_LEVEL,
  SHARD_SYNC_LEVEL,
  SHARDING_LEVEL,
} from '../../../base/feature-levels.js';
import {
  hasErrorCode,
  isUnknownCommand,
  isUnsupported,
  needsForce,
  REPLY_PHRASES,
} from '../../../base/protocol/error-replies.js';
import { formatSlots, parseSlots, SLOTS } from '../../../base/protocol/key-slot.js';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../../config/endpoint.js';
import { InvalidValue } from '../../../config/problem.js';
import { NOT_IN_MULTI, SYNTAX } from '../../commands/errors.js';
import type { Args, CommandFlag } from '../../commands/spec.js';
import { ALREADY_JOINED } from '../../machine/sharding/shard-membership.js';
import type { MemberLocation, ShardLocation } from '../../machine/sharding/slot-map.js';
import { REMOVED } from '../../machine/sharding/slot-state.js';
import type { Slots } from '../../machine/sharding/slots.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { DEFERRED, type ServerCommand, type ServerResult } from '../command.js';
import { readBarrier } from '../read-barrier.js';
import type { Server } from '../server.js';
import { operatorRefusal } from '../settings/access.js';
import { resolveLoopback } from '../sharding/addresses.js';
import { areServed } from '../sharding/arrival-outcome.js';
import { type Claim, claimSlots } from '../sharding/claim.js';
import { awaitReadReplicas, stallReason } from '../sharding/condition.js';
import { acceptChange } from '../sharding/forwarding.js';
import { collectGossip, type Gossip } from '../sharding/host.js';
import {
  acceptInvitation,
  isShardSecret,
  mayRejoin,
  secretsForInvitation,
} from '../sharding/invitation.js';
import { RefusedError, type ShardLink, sanitizeErrorMessage } from '../sharding/link.js';
import { awaitCommonState, reconnectShards } from '../sharding/reconnect.js';
import { removeShard } from '../sharding/removal.js';
import { Shards } from '../sharding/shards.js';
import { asSeenByClient, hostOf } from '../topology/client-port.js';
import { ADMIN, refusal, rowsOf } from './row.js';

const row = rowsOf('cluster', 'shard');

/** The reply timeout of a link whose ends first derive a key from a password. */
const LOGIN_MS_MAX = 10_000;

const BAD_SLOTS = refusal(`expected slots such as 0-99,200, from 0 to ${SLOTS - 1}`);
const NO_MIGRATION = refusal('no slots are being moved');
const IMPORT_RUNNING = refusal('an import is in progress: finish or cancel it first');
const ADDRESS_HINT = 'Expected: the client port of a Helios node';
const REJOIN_HINT =
  `If it was a shard of this cluster before its recovery, ${REPLY_PHRASES.forceOverrides} ` +
  '(helios-cli: --force), which deletes its keys in the slots of other shards';
export const UNSHARDED = refusal('there is only one group');
export const NOT_A_SHARD = new ErrorReply(
  'NOPERM only an authenticated shard may run this command',
);
const NOT_AN_ADMINISTRATOR = new ErrorReply(
  'NOPERM this command gives another shard full access, so it needs the right to ACL SETUSER',
);

type ShardHandler = (shards: Shards, args: Args, client: Client) => Promise<Reply>;

/** Answers when `work` is done; what it throws becomes an error reply. */
export function defer(client: Client, work: Promise<Reply>): ServerResult {
  work.catch(toErrorReply).then((reply) => client.resolve(reply));
  return DEFERRED;
}

function toErrorReply(error: unknown): ErrorReply {
  return error instanceof RefusedError
    ? new ErrorReply(sanitizeErrorMessage(error))
    : refusal(sanitizeErrorMessage(error));
}

/** Wraps an operator's subcommand. `work` gets the arguments after the subcommand name. */
export function forOperators(work: ShardHandler): ServerCommand['serve'] {
  return (client, args, server) => {
    if (client.inMulti) return NOT_IN_MULTI;
    const refused = operatorRefusal(client);
    if (refused !== null) return refused;
    const shards = Shards.of(server);
    if (shards?.slots.isRemoved && work !== acceptJoin) return REMOVED;
    return shards === null ? UNSHARDED : defer(client, work(shards, args.slice(2), client));
  };
}

/** For commands that hand out or accept a shard secret, which is as powerful as any user. */
function forAdministrators(work: ShardHandler): ServerCommand['serve'] {
  const serve = forOperators(work);
  return (client, args, server) => {
    const isAllowed = client.user.permissions?.allowsCommand(server.commands.get('acl|setuser')!);
    return isAllowed === false ? NOT_AN_ADMINISTRATOR : serve(client, args, server);
  };
}

/** Parses `[AUTH [username] password]` into the arguments of AUTH; null for a syntax error. */
function parseAuthOption([word, ...login]: Args): Args | null {
  if (word === undefined) return [];
  return word.toLowerCase() === 'auth' && login.length > 0 && login.length <= 2 ? login : null;
}

/** Shows only keywords, slots and addresses before AUTH, which the operator may have left out. */
function hidesLogin(at: number, args: Args): boolean {
  if (at < 2) return false;
  const word = args[at]!;
  const followsAuth = args.slice(2, at).some((each) => /^auth$/i.test(each));
  const isAddress = !word.includes('@') && !(parseEndpoint(word, false) instanceof InvalidValue);
  return followsAuth || !(isAddress || /^(?:auth|force|with|[\d,-]+)$/i.test(word));
}

// Subcommands for operators.

function listShards(client: Client, _args: Args, server: Server): Reply {
  const { slots } = server.group.machine;
  const shards = Shards.of(server);
  if (slots.map === null || slots.isRemoved || shards === null) return [];
  const { map } = slots;
  const { place } = shards;
  return [place, ...map.shards.values()].map(({ id, members }) => {
    const isSelf = id === place.id;
    const owned = map.slotsOf(isSelf ? slots.self : id);
    const seen = members.map((member) => asSeenByClient(client, server.settings, member));
    const shown = isSelf && slots.self === '' ? [] : owned;
    return `id=${id} self=${isSelf ? 'yes' : 'no'} count=${shown.length} slots=${formatSlots(shown)} members=${seen.map(formatEndpoint).join(',')}`;
  });
}

function listMigrations(_client: Client, _args: Args, server: Server): Reply {
  const { leaving, arriving, given, old } = server.group.machine.slots;
  const shards = Shards.of(server);
  const problem = shards === null ? '' : stallReason(shards);
  const about = problem === '' ? '' : ` problem=${problem}`;
  const line = (
    state: string,
    way: 'to' | 'from',
    migration: NonNullable<Slots['leaving' | 'arriving']>,
  ): string =>
    `state=${state} ${way}=${migration.group} number=${migration.number} count=${migration.slots.size} slots=${formatSlots(migration.slots)}`;
  return [
    ...(leaving === null
      ? []
      : [line(leaving.frozen ? 'deciding' : 'copying', 'to', leaving) + about]),
    ...(arriving === null ? [] : [line('arriving', 'from', arriving)]),
    ...given.map((each) => line('given', 'to', { ...each, frozen: true })),
    ...(old.size === 0 ? [] : [`state=deleting count=${old.size} slots=${formatSlots(old)}`]),
  ];
}

/** LIST and MOVES answer from this node's state, so that they work without a quorum. */
function synchronize(client: Client, _args: Args, server: Server): ServerResult {
  if (client.inMulti) return NOT_IN_MULTI;
  return defer(
    client,
    readBarrier(server).then(() => OK),
  );
}

function status(_client: Client, _args: Args, server: Server): Reply {
  const shards = Shards.of(server);
  if (shards === null || shards.slots.map === null) return '';
  const { secrets, common, isRemoved, lost, condition } = shards.slots;
  if (isRemoved) return 'removed=yes';
  const { users, functions } = common.versions;
  const { cancelled } = shards;
  return [
    `secret=${secretState(shards)} generation=${secrets.generation} users=${users} functions=${functions}`,
    ...shards.tasks.failing.map(
      ({ kind, shard, error }) => `failing=${kind} shard=${shard} error=${error}`,
    ),
    ...(lost.size === 0 ? [] : [`lost=${formatSlots(lost)}`]),
    ...condition.laggingReplicas.map((id) => `lagging=${id}`),
    ...(cancelled === null ? [] : [`cancelled=${cancelled.number} reason=${cancelled.reason}`]),
  ].join('\n');
}

function secretState({ slots: { secrets }, keyring }: Shards): string {
  if (secrets.acceptsFounding && secrets.valid.length === 0) return 'plain';
  if (keyring.newest === null) return 'missing';
  return secrets.isRotating ? 'rotating' : 'sealed';
}

/** Returns the generation of the new secret. The rotation completes in the background. */
async function rotateSecret(shards: Shards, args: Args): Promise<Reply> {
  const login = parseAuthOption(args);
  if (login === null) return SYNTAX;
  if (shards.slots.map === null) return UNSHARDED;
  const answers = await reconnectShards(shards, login, null);
  const latest = Math.max(0, ...answers.map(({ secretGeneration = 0 }) => secretGeneration));
  return (await shards.keyring.create(latest)).generation;
}

function listCrossSlotCommands(_client: Client, _args: Args, server: Server): Reply {
  const { found } = server.instruments.slotCrossings;
  const all = [...found].sort(([, a], [, b]) => b.count - a.count);
  const secondsSince = (at: number): number => Math.floor((server.clock.monotonic() - at) / 1000);
  return all.map(([name, { count, keys, at }]) => [name, count, ...keys, secondsSince(at)]);
}

/** `host:port [FORCE] [AUTH [username] password]`. The address is a member of an empty shard. */
async function addShard(shards: Shards, [address, ...options]: Args): Promise<Reply> {
  const at = parseEndpoint(address!, false);
  if (at instanceof InvalidValue) return refusal(`the address ${at.what}`);
  const force = options[0]?.toLowerCase() === 'force';
  const login = parseAuthOption(options.slice(Number(force)));
  if (login === null) return SYNTAX;
  const link = shards.connectWithLogin(at, login, login.length > 0 ? LOGIN_MS_MAX : undefined);
  /** Prefixes remote errors with the address, so that they are not mistaken for local ones. */
  const askNewShard = (...words: readonly string[]): Promise<string> =>
    link.ask(...words).catch((error: unknown) => {
      throw new Error(`${formatEndpoint(at)}: ${describeAddFailure(error)}`);
    });
  try {
    if (login.length > 0) await askNewShard('AUTH', ...login);
    // A dry run, before anything changes here.
    try {
      await askNewShard('GROUPS', 'JOIN', shards.place.id);
    } catch (error) {
      const moved = link.closed ? null : await findRelocatedShard(shards, at);
      if (moved !== null) return moved;
      // The real request repeats the checks that FORCE does not override.
      if (!force || !needsForce(error)) throw error;
    }
    return await inviteShard(shards, { at, link, force }, (invitation) =>
      askNewShard('GROUPS', 'JOIN', invitation),
    );
  } finally {
    link.close();
  }
}

function describeAddFailure(error: unknown): string {
  if (isUnknownCommand(error)) return `it does not know GROUPS. ${ADDRESS_HINT}`;
  if (isUnsupported(error)) return 'it is at a lower feature level: upgrade it first';
  const reason = reasonOf(error).replace(/^ERR /, '');
  const isAnswer = error instanceof RefusedError || hasErrorCode(error, 'WRONGPASS');
  return isAnswer ? reason : `${reason}. ${ADDRESS_HINT}`;
}

/** Returns the ID of the shard that has moved to this address, or null. */
async function findRelocatedShard(shards: Shards, at: Endpoint): Promise<string | null> {
  const { map, self } = shards.slots;
  if (map === null) return null;
  const before = new Map(map.shards);
  const shard = await shards.relocate(at).catch(() => self);
  const addresses = before
    .get(shard)
    ?.members.map((each) => formatEndpoint(shards.endpointOf(each)));
  return addresses === undefined || addresses.includes(formatEndpoint(at)) ? null : shard;
}

/** CLUSTER MEET `host port [bus-port]`, in a sharded cluster. */
export const meetShard = forOperators(async (shards, [host = '', port = '', ...rest]) => {
  if (rest.length > 1) return SYNTAX;
  const at = parseEndpoint(host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`, false);
  if (at instanceof InvalidValue) return refusal(`Invalid node address specified: ${at.what}`);
  try {
    await shards.relocate(at);
    return OK;
  } catch (error) {
    return refusal(
      `${sanitizeErrorMessage(error)}. MEET finds a shard that has moved; GROUPS ADD adds a new one`,
    );
  }
});

async function inviteShard(
  shards: Shards,
  { at, link, force }: { at: Endpoint; link: ShardLink; force: boolean },
  ask: (invitation: string) => Promise<string>,
): Promise<Reply> {
  const { slots, place } = shards;
  const wasAlone = slots.map === null;
  const needsReplicas = wasAlone && !force;
  if (needsReplicas) await awaitReadReplicas(shards.server);
  if (wasAlone) await shards.write('found', place.id, shards.randomText());
  try {
    // The replicas must also have the entry that makes this cluster a shard.
    if (needsReplicas) await awaitReadReplicas(shards.server);
    const secrets = await secretsForInvitation(shards);
    const known = [place, ...slots.map!.shards.values()];
    const invitation = {
      secret: slots.secret,
      secrets,
      force,
      groups: known,
      owned: slots.map!.dump(),
    };
    const added = JSON.parse(await ask(JSON.stringify(invitation))) as ShardLocation;
    await shards.recordAdded(resolveLoopback(added, at.host));
    // A rotation may have completed before the new shard was recorded here.
    const { newest } = shards.keyring;
    if (newest !== null && newest.text !== secrets?.valid.at(-1)?.text) {
      await link.ask('GROUPS', 'SECRET', String(newest.generation), newest.text);
    }
    await shards.rebalancer.readmit(added.id);
    shards.logger.info('Shard added', { id: added.id, at: formatEndpoint(at) });
    return added.id;
  } catch (error) {
    if (wasAlone) await shards.write('leave');
    throw error;
  }
}

/** GROUPS JOIN, at the new shard. A shard id instead of an invitation requests a dry run. */
async function acceptJoin(shards: Shards, [invitation = '']: Args, client: Client): Promise<Reply> {
  const { place, slots, server } = shards;
  if (invitation === place.id) return refusal('that node belongs to this shard');
  if (invitation.startsWith('{')) {
    await acceptInvitation(shards, invitation, hostOf(client.remote));
    return JSON.stringify(shards.place);
  }
  const { size } = server.group.machine.keyspace;
  if (size > 0) {
    const hint = mayRejoin(shards) ? `. ${REJOIN_HINT}` : '';
    return refusal(`it has ${size} keys: only an empty group can be added${hint}`);
  }
  if (slots.isJoined) return slots.canJoinAgain(invitation) ? OK : refusal(ALREADY_JOINED);
  await awaitReadReplicas(server);
  return OK;
}

/** The only shard whose id begins with `text`, or that has a member at this address. */
function findShard({ map }: Slots, text: string): string {
  const found = [...(map?.shards.values() ?? [])].filter(({ id, members }) => {
    const isAt = ({ host, port, tlsPort }: MemberLocation): boolean =>
      [port, tlsPort].some((each) => formatEndpoint({ host, port: each }) === text);
    return id.startsWith(text) || members.some(isAt);
  });
  if (found.length !== 1) throw new RefusedError(`ERR there is no such shard: see GROUPS LIST`);
  return found[0]!.id;
}

/** `[slots] [FORCE] [WITH host:port] [AUTH [username] password]` */
async function claim(shards: Shards, args: Args): Promise<Reply> {
  if (shards.slots.map === null) return UNSHARDED;
  let request: Claim = { slots: null, force: false, with: null };
  let login: Args | null = [];
  for (let at = 0; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (word === 'auth') {
      login = parseAuthOption(args.slice(at));
      break;
    }
    if (word === 'force') {
      request = { ...request, force: true };
    } else if (word === 'with' && at + 1 < args.length) {
      const address = parseEndpoint(args[++at]!, false);
      if (address instanceof InvalidValue) return refusal(`the address ${address.what}`);
      request = { ...request, with: address };
    } else {
      if (at > 0) return SYNTAX;
      request = { ...request, slots: parseSlots(word) };
      if (request.slots === null || request.slots.length === 0) return BAD_SLOTS;
    }
  }
  if (login === null) return SYNTAX;
  await awaitCommonState(shards, await reconnectShards(shards, login, request.with));
  const { claimed } = await claimSlots(shards, request);
  // No other shard has answered. Shards that are added later need a secret.
  if (secretState(shards) === 'missing') await shards.keyring.create();
  return formatSlots(claimed);
}

async function migrate(shards: Shards, [slots, target]: Args): Promise<Reply> {
  if (shards.slots.map === null) return UNSHARDED;
  if (parseSlots(slots!) === null) return BAD_SLOTS;
  if (shards.server.group.machine.imports.status !== null) return IMPORT_RUNNING;
  return shards.write('move', findShard(shards.slots, target!), slots!);
}

async function cancelMigration(shards: Shards): Promise<Reply> {
  const { leaving, arriving } = shards.slots;
  if (leaving === null && arriving !== null) return cancelIncoming(shards, arriving);
  if (leaving === null) return NO_MIGRATION;
  const reply = await shards.write('cancel', String(leaving.number));
  shards.logger.info('Slot migration cancelled by an operator', {
    number: leaving.number,
    to: leaving.group,
  });
  return reply;
}

/** Cancels an incoming migration whose source may be permanently lost. */
async function cancelIncoming(
  shards: Shards,
  { group: shard, number, slots }: NonNullable<Slots['arriving']>,
): Promise<Reply> {
  // If other shards serve the slots, the keys here are safe to discard.
  const change = areServed(shards, slots, await collectGossip(shards, shard)) ? 'drop' : 'abandon';
  return shards.write(change, String(number), shard);
}

async function remove(shards: Shards, [name]: Args): Promise<Reply> {
  if (shards.slots.map === null) return UNSHARDED;
  await removeShard(shards, findShard(shards.slots, name!));
  return OK;
}

// Subcommands that other shards send.

export function forShards(work: ShardHandler): ServerCommand['serve'] {
  return (client, args, server) => {
    if (client.user !== server.group.machine.users.node) return NOT_A_SHARD;
    if (client.inMulti) return NOT_IN_MULTI;
    // For example, the disk is full. The other shard reports the error to its operator.
    const refused = server.group.refusal();
    if (refused !== null) return refused;
    const shards = Shards.of(server);
    return shards === null ? UNSHARDED : defer(client, work(shards, args.slice(2), client));
  };
}

async function exchangeGossip(shards: Shards, [theirs]: Args, client: Client): Promise<Reply> {
  await readBarrier(shards.server);
  if (shards.slots.map === null) return UNSHARDED;
  if (shards.slots.isRemoved) return REMOVED;
  const asked = JSON.parse(theirs!) as Gossip;
  await shards.learn(asked, hostOf(client.remote));
  return JSON.stringify(shards.news(asked));
}

async function migrationOutcome(shards: Shards, [number]: Args): Promise<Reply> {
  await readBarrier(shards.server);
  return shards.slots.fateOf(Number(number));
}

/** The changes that another shard may write to this shard's log. */
const REMOTE_CHANGES: ReadonlySet<string> = new Set([
  'begin',
  'feeds',
  'marker',
  'complete',
  'take',
  'drop',
  'leave',
  'common',
  'publish',
]);

async function applyRemoteChange(shards: Shards, [change, ...args]: Args): Promise<Reply> {
  // The check before `begin` is proposed must see whether the previous migration is complete.
  if (change === 'begin') await readBarrier(shards.server);
  return REMOTE_CHANGES.has(change!) ? shards.write(change!, ...args) : SYNTAX;
}

async function storeSecret(shards: Shards, [generation, text]: Args): Promise<Reply> {
  const secret = { generation: Number(generation), text };
  if (!isShardSecret(secret)) return SYNTAX;
  if (shards.slots.map === null) return UNSHARDED;
  const hasQuorum = await shards.keyring.store(secret);
  return hasQuorum ? OK : refusal('too few members have a copy of the new secret yet');
}

/** A shard sends the new secret over its link, or with an operator's login if it has no link. */
function acceptSecret(client: Client, args: Args, server: Server): ServerResult {
  const isShard = client.user === server.group.machine.users.node;
  return (isShard ? forShards : forAdministrators)(storeSecret)(client, args, server);
}

/** Accepts changes of shared state only. MULTI or SELECT, for example, would corrupt the entry. */
async function writeSharedChange(shards: Shards, command: Args): Promise<Reply> {
  const isShared = shards.server.commands.find(command)?.changesCommon === true;
  return isShared ? shards.writeToLog(command) : SYNTAX;
}

const INTER_SHARD_FLAGS: readonly CommandFlag[] = ['admin', 'noscript', 'no_multi'];

export const shardCommands: readonly ServerCommand[] = [
  row('groups|list', 2, ADMIN, listShards, {
    scope: 'cluster',
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(N) for N groups', 'Lists the shards and their slots.'],
  }),
  row('groups|moves', 2, ADMIN, listMigrations, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(N) for N moves', 'Lists the slot migrations from or to this shard.'],
  }),
  row('groups|sync', 2, ADMIN, synchronize, {
    level: SHARD_SYNC_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Waits until GROUPS LIST and MOVES are up to date on this node.'],
  }),
  row('groups|crossslot', 2, ADMIN, listCrossSlotCommands, {
    scope: 'node',
    level: SHARDING_LEVEL,
    docs: [
      '7.2.0',
      'O(N) for N commands',
      'Lists the cross-slot commands that this node has received.',
    ],
  }),
  row('groups|add', -3, ADMIN, forAdministrators(addShard), {
    scope: 'cluster',
    level: SHARDING_LEVEL,
    audited: true,
    hides: hidesLogin,
    docs: ['7.2.0', 'O(1)', 'Adds an empty shard; GROUPS MOVE assigns it slots.'],
  }),
  row('groups|move', 4, ADMIN, forOperators(migrate), {
    scope: 'cluster',
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(N) for N keys', 'Migrates slots from this shard to another shard.'],
  }),
  row('groups|claim', -2, ADMIN, forAdministrators(claim), {
    scope: 'cluster',
    hides: hidesLogin,
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(N) for N slots', 'Claims unserved slots for this shard.'],
  }),
  row('groups|cancel', 2, ADMIN, forOperators(cancelMigration), {
    scope: 'cluster',
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(1)', 'Cancels a slot migration that is not yet decided.'],
  }),
  row('groups|remove', 3, ADMIN, forOperators(remove), {
    scope: 'cluster',
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(1)', 'Removes a shard that owns no slots.'],
  }),
  row('groups|join', 3, ADMIN, forAdministrators(acceptJoin), {
    level: SHARDING_LEVEL,
    audited: true,
    hides: (at) => at > 1,
    docs: ['7.2.0', 'O(1)', 'Joins this shard to a cluster; sent by GROUPS ADD.'],
  }),
  row('groups|status', 2, ADMIN, status, {
    level: SEALED_SECRETS_LEVEL,
    docs: [
      '7.2.0',
      'O(N) for N shards',
      'Shows the state of the shard secret, users and functions.',
    ],
  }),
  row('groups|rotatesecret', -2, ADMIN, forAdministrators(rotateSecret), {
    scope: 'cluster',
    level: SEALED_SECRETS_LEVEL,
    audited: true,
    hides: hidesLogin,
    docs: ['7.2.0', 'O(N) for N shards', 'Replaces the secret between shards.'],
  }),
  row('groups|secret', 4, INTER_SHARD_FLAGS, acceptSecret, {
    level: SEALED_SECRETS_LEVEL,
    audited: true,
    hides: (at) => at > 1,
    docs: ['7.2.0', 'O(N) for N members', 'Stores a new secret that another shard sends.'],
  }),
];

/** The subcommands that need an authenticated shard. */
export const interShardCommands: readonly ServerCommand[] = [
  row('groups|news', 3, INTER_SHARD_FLAGS, forShards(exchangeGossip), {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Exchanges slot ownership with another shard.'],
  }),
  row('groups|fate', 3, INTER_SHARD_FLAGS, forShards(migrationOutcome), {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Reports the outcome of a migration to another shard.'],
  }),
  row('groups|tell', -3, INTER_SHARD_FLAGS, forShards(applyRemoteChange), {
    level: SHARDING_LEVEL,
    // The step `common` carries the hashes of all passwords.
    hides: (at) => at > 2,
    docs: ['7.2.0', 'O(N) for N slots', 'Records a step of an incoming migration.'],
  }),
  row('groups|forward', -3, INTER_SHARD_FLAGS, forShards(acceptChange), {
    scope: 'cluster',
    level: FORWARDING_LEVEL,
    hides: (at) => at > 1,
    docs: ['7.2.0', 'O(N) for N shards', "Applies a client's change that another shard forwards."],
  }),
  row('groups|log', -3, INTER_SHARD_FLAGS, forShards(writeSharedChange), {
    scope: 'cluster',
    level: SHARDING_LEVEL,
    hides: (at) => at > 3,
    docs: ['7.2.0', 'O(1)', 'Changes shared state on behalf of another shard.'],
  }),
  row(
    'groups|piece',
    -5,
    [...INTER_SHARD_FLAGS, 'denyoom'],
    forShards((shards, args) => shards.write('piece', ...args)),
    {
      level: SHARDING_LEVEL,
      docs: ['7.2.0', 'O(N) for N keys', 'Receives a batch of migrating keys.'],
    },
  ),
];
