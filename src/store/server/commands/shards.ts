// GROUPS: several groups share the keys. Operators add and remove groups and move slots, at any
// node of the group that is asked. The other commands are those by which groups talk to each
// other.

import { reasonOf } from '../../../base/errors.js';
import { SEALED_SECRETS_LEVEL, SHARDING_LEVEL } from '../../../base/feature-levels.js';
import { formatSlots, parseSlots, SLOTS } from '../../../base/key-slot.js';
import { type Endpoint, formatEndpoint, parseEndpoint } from '../../../config/endpoint.js';
import { Wrong } from '../../../config/problem.js';
import { sameText } from '../../../platform/checksum.js';
import { NOT_IN_MULTI, SYNTAX } from '../../commands/errors.js';
import type { CommandFlag } from '../../commands/spec.js';
import type { MemberLocation, ShardLocation } from '../../machine/sharding/slot-map.js';
import { JOINED, type Slots } from '../../machine/sharding/slots.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import type { Client } from '../client.js';
import { LATER, type ServerCommand, type ServerResult } from '../command.js';
import { reachedBy } from '../instruments/client-port.js';
import type { Server } from '../server.js';
import { operatorRefusal } from '../settings/access.js';
import { type Claim, claimSlots } from '../sharding/claim.js';
import { type Gossip, ownedBy } from '../sharding/host.js';
import { acceptInvitation, isShardSecret, secretsForInvitation } from '../sharding/invitation.js';
import { proofOf, Refused, type ShardLink, sentence } from '../sharding/link.js';
import { awaitCommonState, reconnectShards } from '../sharding/reconnect.js';
import { Shards } from '../sharding/shards.js';
import { ADMIN, refusal, rowsOf } from './row.js';

const row = rowsOf('cluster');

const BAD_SLOTS = refusal(`expected slots such as 0-99,200, from 0 to ${SLOTS - 1}`);
const NO_MOVE = refusal('no slots are being moved');
const IMPORTS = refusal('the data of another server is taken over: end or cancel that first');
const EXPECTED = 'Expected: the port for clients of a Helios node';
const NOT_HERE = refusal('there is only one group');
const STRANGER = new ErrorReply('NOPERM this is for other groups, which prove who they are first');
const NOT_AN_ADMINISTRATOR = new ErrorReply(
  'NOPERM this command gives another shard full access, so it needs the right to ACL SETUSER',
);

type Args = readonly string[];
type Work = (groups: Shards, args: Args, client: Client) => Promise<Reply>;

/** Answers when `work` is done; what it throws becomes an error reply. */
function later(client: Client, work: Promise<Reply>): ServerResult {
  work.catch(errorOf).then((reply) => client.resolve(reply));
  return LATER;
}

function errorOf(error: unknown): ErrorReply {
  return error instanceof Refused ? new ErrorReply(sentence(error)) : refusal(sentence(error));
}

/** For operators. `args` are those behind the name. */
function forOperators(work: Work): ServerCommand['serve'] {
  return (client, args, server) => {
    if (client.inMulti) return NOT_IN_MULTI;
    const refused = operatorRefusal(client);
    if (refused !== null) return refused;
    const groups = Shards.of(server);
    return groups === null ? NOT_HERE : later(client, work(groups, args.slice(2), client));
  };
}

/** For commands that hand out or accept a shard secret, which is as powerful as any user. */
function forAdministrators(work: Work): ServerCommand['serve'] {
  const serve = forOperators(work);
  return (client, args, server) => {
    const isAllowed = client.user.permissions?.allowsCommand(server.commands.get('acl|setuser')!);
    return isAllowed === false ? NOT_AN_ADMINISTRATOR : serve(client, args, server);
  };
}

/** Parses `[AUTH [username] password]` into the arguments of AUTH; null for a syntax error. */
function loginIn([word, ...login]: Args): Args | null {
  if (word === undefined) return [];
  return word.toLowerCase() === 'auth' && login.length > 0 && login.length <= 2 ? login : null;
}

function followsAuth(at: number, args: Args): boolean {
  const auth = args.findIndex((word) => /^auth$/i.test(word));
  return auth >= 0 && at > auth;
}

// For operators.

function list(client: Client, _args: Args, server: Server): Reply {
  const { slots } = server.group.machine;
  const groups = Shards.of(server);
  if (slots.map === null || groups === null) return [];
  const { map } = slots;
  const { place } = groups;
  return [place, ...map.groups.values()].map(({ id, members }) => {
    const isSelf = id === place.id;
    const owned = map.slotsOf(isSelf ? slots.self : id);
    const seen = members.map((member) => reachedBy(client, server.settings, member));
    const shown = isSelf && slots.self === '' ? [] : owned;
    return `id=${id} self=${isSelf ? 'yes' : 'no'} count=${shown.length} slots=${formatSlots(shown)} members=${seen.map(formatEndpoint).join(',')}`;
  });
}

function moves(_client: Client, _args: Args, server: Server): Reply {
  const { leaving, arriving, given, old } = server.group.machine.slots;
  const problem = Shards.of(server)?.problem ?? '';
  const about = problem === '' ? '' : ` problem=${problem}`;
  const line = (
    state: string,
    way: 'to' | 'from',
    move: NonNullable<Slots['leaving' | 'arriving']>,
  ): string =>
    `state=${state} ${way}=${move.group} number=${move.number} count=${move.slots.size} slots=${formatSlots(move.slots)}`;
  return [
    ...(leaving === null
      ? []
      : [line(leaving.frozen ? 'deciding' : 'copying', 'to', leaving) + about]),
    ...(arriving === null ? [] : [line('arriving', 'from', arriving)]),
    ...given.map((each) => line('given', 'to', { ...each, frozen: true })),
    ...(old.size === 0 ? [] : [`state=deleting count=${old.size} slots=${formatSlots(old)}`]),
  ];
}

function status(_client: Client, _args: Args, server: Server): Reply {
  const groups = Shards.of(server);
  if (groups === null || groups.slots.map === null) return '';
  const { secrets, common } = groups.slots;
  const { users, functions } = common.versions;
  const { cancelled } = groups;
  return [
    `secret=${secretState(groups)} generation=${secrets.generation} users=${users} functions=${functions}`,
    ...groups.tasks.failing.map(
      ({ kind, shard, error }) => `failing=${kind} shard=${shard} error=${error}`,
    ),
    ...(cancelled === null ? [] : [`cancelled=${cancelled.number} reason=${cancelled.reason}`]),
  ].join('\n');
}

function secretState({ slots: { secrets }, keyring }: Shards): string {
  if (secrets.acceptsFounding && secrets.valid.length === 0) return 'plain';
  if (keyring.newest === null) return 'missing';
  return secrets.isRotating ? 'rotating' : 'sealed';
}

/** Returns the generation of the new secret. The rotation completes in the background. */
async function rotateSecret(groups: Shards, args: Args): Promise<Reply> {
  const login = loginIn(args);
  if (login === null) return SYNTAX;
  if (groups.slots.map === null) return NOT_HERE;
  const answers = await reconnectShards(groups, login, null);
  const older = answers.find(({ sections }) => sections === undefined);
  if (older !== undefined) return refusal(`upgrade all members of shard ${older.place.id} first`);
  const latest = Math.max(0, ...answers.map(({ secretGeneration = 0 }) => secretGeneration));
  return (await groups.keyring.create(latest)).generation;
}

function crossings(_client: Client, _args: Args, server: Server): Reply {
  const { found } = server.instruments.slotCrossings;
  const all = [...found].sort(([, a], [, b]) => b.count - a.count);
  return all.map(([name, { count, keys }]) => [name, count, ...keys]);
}

/** `host:port [AUTH [username] password]`: of a member of an empty group. */
async function add(groups: Shards, [address, ...auth]: Args): Promise<Reply> {
  const at = parseEndpoint(address!, false);
  if (at instanceof Wrong) return refusal(`the address ${at.what}`);
  const login = loginIn(auth);
  if (login === null) return SYNTAX;
  const link = groups.connect(at);
  /** What goes wrong there is told with its address: the operator talks to this node. */
  const askThere = (...words: readonly string[]): Promise<string> =>
    link.ask(...words).catch((error: unknown) => {
      const reason = reasonOf(error).replace(/^ERR /, '');
      const isOther = reason.startsWith('unknown command');
      const why = isOther ? 'it does not know GROUPS' : reason;
      const hint = isOther || !(error instanceof Refused) ? `. ${EXPECTED}` : '';
      throw new Error(`${formatEndpoint(at)}: ${why}${hint}`);
    });
  try {
    if (login.length > 0) await askThere('AUTH', ...login);
    // It says whether it could be added, before anything changes here.
    await askThere('GROUPS', 'JOIN', groups.place.id);
    return await join(groups, at, link, (facts) => askThere('GROUPS', 'JOIN', facts));
  } finally {
    link.close();
  }
}

async function join(
  groups: Shards,
  at: Endpoint,
  link: ShardLink,
  ask: (facts: string) => Promise<string>,
): Promise<Reply> {
  const { slots, place } = groups;
  const canSeal = await supportsSealing(link);
  const wasAlone = slots.map === null;
  if (wasAlone) await groups.write('found', place.id, groups.randomText());
  try {
    const secrets = await secretsForInvitation(groups, canSeal);
    const known = [place, ...slots.map!.groups.values()];
    const facts = { secret: slots.secret, secrets, groups: known, owned: slots.map!.dump() };
    const added = JSON.parse(await ask(JSON.stringify(facts))) as ShardLocation;
    await groups.write('group', JSON.stringify(added));
    // A rotation may have completed before the new shard was recorded here.
    const { newest } = groups.keyring;
    if (canSeal && newest !== null && newest.text !== secrets?.valid.at(-1)?.text) {
      await link.ask('GROUPS', 'SECRET', String(newest.generation), newest.text);
    }
    groups.logger.info('Group added', { id: added.id, at: formatEndpoint(at) });
    return added.id;
  } catch (error) {
    if (wasAlone) await groups.write('leave');
    throw error;
  }
}

/** GROUPS STATUS has the same feature level as sealed secrets. */
async function supportsSealing(link: ShardLink): Promise<boolean> {
  try {
    await link.ask('GROUPS', 'STATUS');
    return true;
  } catch (error) {
    if (/unknown subcommand|needs feature level/.test(reasonOf(error))) return false;
    throw error;
  }
}

/** Of an empty group, which another one adds. That asks with its id first, whether it can be. */
async function beAdded(groups: Shards, [facts = '']: Args): Promise<Reply> {
  const { place, slots, server } = groups;
  if (facts === place.id) return refusal('it is a node of this group itself');
  const { size } = server.group.machine.keyspace;
  if (size > 0) return refusal(`it has ${size} keys: only an empty group can be added`);
  if (!facts.startsWith('{')) {
    return slots.map === null || slots.canJoinAgain(facts) ? OK : refusal(JOINED);
  }
  await acceptInvitation(groups, facts);
  return JSON.stringify(place);
}

/** The only group whose id begins with `text`, or that has a member at this address. */
function groupOf({ map }: Slots, text: string): string {
  const found = [...(map?.groups.values() ?? [])].filter(({ id, members }) => {
    const isAt = ({ host, port, tlsPort }: MemberLocation): boolean =>
      [port, tlsPort].some((each) => formatEndpoint({ host, port: each }) === text);
    return id.startsWith(text) || members.some(isAt);
  });
  if (found.length !== 1) throw new Refused(`ERR there is no such group: see GROUPS LIST`);
  return found[0]!.id;
}

/** `[slots] [FORCE] [WITH host:port] [AUTH [username] password]` */
async function claim(groups: Shards, args: Args): Promise<Reply> {
  if (groups.slots.map === null) return NOT_HERE;
  let wish: Claim = { slots: null, force: false, with: null };
  let login: Args | null = [];
  for (let at = 0; at < args.length; at++) {
    const word = args[at]!.toLowerCase();
    if (word === 'auth') {
      login = loginIn(args.slice(at));
      break;
    }
    if (word === 'force') {
      wish = { ...wish, force: true };
    } else if (word === 'with' && at + 1 < args.length) {
      const address = parseEndpoint(args[++at]!, false);
      if (address instanceof Wrong) return refusal(`the address ${address.what}`);
      wish = { ...wish, with: address };
    } else {
      if (at > 0) return SYNTAX;
      wish = { ...wish, slots: parseSlots(word) };
      if (wish.slots === null || wish.slots.length === 0) return BAD_SLOTS;
    }
  }
  if (login === null) return SYNTAX;
  await awaitCommonState(groups, await reconnectShards(groups, login, wish.with));
  const claimed = await claimSlots(groups, wish);
  // No other shard has answered. Shards that are added later need a secret.
  if (secretState(groups) === 'missing') await groups.keyring.create();
  return claimed;
}

async function move(groups: Shards, [slots, target]: Args): Promise<Reply> {
  if (groups.slots.map === null) return NOT_HERE;
  if (parseSlots(slots!) === null) return BAD_SLOTS;
  if (groups.server.group.machine.imports.status !== null) return IMPORTS;
  return groups.write('move', groupOf(groups.slots, target!), slots!);
}

async function cancel(groups: Shards): Promise<Reply> {
  const { leaving, arriving } = groups.slots;
  if (leaving === null && arriving !== null) return giveUp(groups, arriving);
  if (leaving === null) return NO_MOVE;
  const reply = await groups.write('cancel', String(leaving.number));
  groups.logger.info('Move of slots cancelled', { number: leaving.number, to: leaving.group });
  return reply;
}

/** Of a move to here, whose source may never answer again. */
async function giveUp(
  groups: Shards,
  { group, number, slots }: NonNullable<Slots['arriving']>,
): Promise<Reply> {
  // Slots that a third group serves cannot belong here.
  const change = (await areServed(groups, slots, group)) ? 'drop' : 'abandon';
  return groups.write(change, String(number), group);
}

/** Whether groups that answer now own all of the slots; `lost` is not asked. */
async function areServed(
  groups: Shards,
  slots: ReadonlySet<number>,
  lost: string,
): Promise<boolean> {
  const others = [...groups.slots.map!.groups.keys()].filter((id) => id !== lost);
  const news = await Promise.all(others.map((id) => groups.exchangeNews(id).catch(() => null)));
  const owned = news.flatMap((each) => (each === null ? [] : ownedBy(each)));
  return [...slots].every((slot) => owned.some(([from, to]) => slot >= from && slot <= to));
}

/** The group must have no slots. It is a group of its own afterwards. */
async function remove(groups: Shards, [name]: Args): Promise<Reply> {
  const { slots } = groups;
  if (slots.map === null) return NOT_HERE;
  const group = groupOf(slots, name!);
  if (slots.map.slotsOf(group).length > 0) {
    // Others may have got them a moment ago.
    await Promise.allSettled([...slots.map.groups.keys()].map((id) => groups.exchangeNews(id)));
  }
  await groups.tell(group, 'leave').catch((error: unknown) => {
    // One that cannot be reached or has left already, and has no slots, is forgotten.
    if (error instanceof Refused && error.message !== NOT_HERE.text) throw error;
  });
  await groups.write('forget', group);
  if (slots.map.groups.size === 0) await groups.write('leave');
  return OK;
}

// For other groups.

interface Stranger {
  readonly group: string;
  readonly nonces: readonly [theirs: string, ours: string];
}

const strangers = new WeakMap<Client, Stranger>();

function hello(client: Client, [, , group, theirs]: Args, server: Server): Reply {
  const groups = Shards.of(server);
  const { map, secrets } = server.group.machine.slots;
  if (groups === null || map === null) return NOT_HERE;
  const { id } = groups.place;
  const ours = groups.randomText();
  strangers.set(client, { group: group!, nonces: [theirs!, ours] });
  const { founding, accepted } = groups.keyring.forLinks;
  const answerFor = (secret: string): string => proofOf(secret, 'answer', id, theirs!, ours);
  // A node of 0.3.0 reads the first three words.
  return [ours, answerFor(founding), id, secrets.generation, ...accepted.map(answerFor)].join(' ');
}

function prove(client: Client, [, , proof]: Args, server: Server): Reply {
  const groups = Shards.of(server);
  const stranger = strangers.get(client);
  strangers.delete(client);
  if (stranger === undefined || groups === null || groups.slots.map === null) return STRANGER;
  const [theirs, ours] = stranger.nonces;
  const secret = groups.keyring.forLinks.accepted.find((each) =>
    sameText(proof!, proofOf(each, 'question', stranger.group, ours, theirs)),
  );
  if (secret === undefined) return STRANGER;
  groups.inbound.add(client, secret);
  client.user = server.group.machine.users.node;
  client.authenticated = true;
  return OK;
}

function forGroups(work: Work): ServerCommand['serve'] {
  return (client, args, server) => {
    if (client.user !== server.group.machine.users.node) return STRANGER;
    if (client.inMulti) return NOT_IN_MULTI;
    // Such as a full disk: the other group tells its operator.
    const refused = server.group.refusal();
    if (refused !== null) return refused;
    const groups = Shards.of(server);
    return groups === null ? NOT_HERE : later(client, work(groups, args.slice(2), client));
  };
}

/** Resolves when the state here has everything that was decided before. */
function current({ server }: Shards): Promise<void> {
  return new Promise((resolve, reject) => {
    const onFailed = (error: ErrorReply): void => reject(new Refused(error.text));
    server.group.read({ onReadable: () => resolve(), onFailed });
  });
}

async function news(groups: Shards, [theirs]: Args): Promise<Reply> {
  await current(groups);
  if (groups.slots.map === null) return NOT_HERE;
  const asked = JSON.parse(theirs!) as Gossip;
  await groups.learn(asked);
  return JSON.stringify(groups.news(asked));
}

async function fate(groups: Shards, [number]: Args): Promise<Reply> {
  await current(groups);
  return groups.slots.fateOf(Number(number));
}

/** What another group may have written to this one's log. */
const TOLD: ReadonlySet<string> = new Set([
  'begin',
  'complete',
  'take',
  'drop',
  'leave',
  'adopt',
  'common',
  'publish',
]);

async function tell(groups: Shards, [change, ...args]: Args): Promise<Reply> {
  // The check before `begin` is proposed must see whether the previous migration is complete.
  if (change === 'begin') await current(groups);
  return TOLD.has(change!) ? groups.write(change!, ...args) : SYNTAX;
}

async function storeSecret(groups: Shards, [generation, text]: Args): Promise<Reply> {
  const secret = { generation: Number(generation), text };
  if (!isShardSecret(secret)) return SYNTAX;
  if (groups.slots.map === null) return NOT_HERE;
  const hasQuorum = await groups.keyring.store(secret);
  return hasQuorum ? OK : refusal('too few members have a copy of the new secret yet');
}

/** A shard sends the new secret over its link, or with an operator's login if it has no link. */
function acceptSecret(client: Client, args: Args, server: Server): ServerResult {
  const isShard = client.user === server.group.machine.users.node;
  return (isShard ? forGroups : forAdministrators)(storeSecret)(client, args, server);
}

/** Accepts changes of shared state only. MULTI or SELECT, for example, would corrupt the entry. */
async function log(groups: Shards, command: Args): Promise<Reply> {
  const isShared = groups.server.commands.find(command)?.changesCommon === true;
  return isShared ? groups.writeToLog(command) : SYNTAX;
}

const HANDSHAKE: readonly CommandFlag[] = ['noscript', 'no_auth', 'no_multi', 'fast'];
const AMONG_GROUPS: readonly CommandFlag[] = ['admin', 'noscript', 'no_multi'];

export const shardCommands: readonly ServerCommand[] = [
  row('groups|list', 2, ADMIN, list, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(N) for N groups', 'Lists the groups that share the keys, and their slots.'],
  }),
  row('groups|moves', 2, ADMIN, moves, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(N) for N moves', 'Lists the slots that are on their way from or to here.'],
  }),
  row('groups|crossslot', 2, ADMIN, crossings, {
    level: SHARDING_LEVEL,
    docs: [
      '7.2.0',
      'O(N) for N commands',
      'Lists the commands that this node has got and that several groups would refuse.',
    ],
  }),
  row('groups|add', -3, ADMIN, forAdministrators(add), {
    level: SHARDING_LEVEL,
    audited: true,
    hides: (at) => at > 3,
    docs: ['7.2.0', 'O(1)', 'Adds an empty group, which gets slots by GROUPS MOVE.'],
  }),
  row('groups|move', 4, ADMIN, forOperators(move), {
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(N) for N keys', 'Moves slots of this group to another one.'],
  }),
  row('groups|claim', -2, ADMIN, forAdministrators(claim), {
    hides: followsAuth,
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(N) for N slots', 'Gives slots that nobody serves to this group.'],
  }),
  row('groups|cancel', 2, ADMIN, forOperators(cancel), {
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(1)', 'Ends the move from here, unless it is decided.'],
  }),
  row('groups|remove', 3, ADMIN, forOperators(remove), {
    level: SHARDING_LEVEL,
    audited: true,
    docs: ['7.2.0', 'O(1)', 'Removes a group that has no slots any more.'],
  }),
  row('groups|join', 3, ADMIN, forAdministrators(beAdded), {
    level: SHARDING_LEVEL,
    audited: true,
    hides: (at) => at > 1,
    docs: ['7.2.0', 'O(1)', 'Is sent by GROUPS ADD: this group becomes one of several.'],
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
    level: SEALED_SECRETS_LEVEL,
    audited: true,
    hides: followsAuth,
    docs: ['7.2.0', 'O(N) for N shards', 'Replaces the secret between shards.'],
  }),
  row('groups|secret', 4, AMONG_GROUPS, acceptSecret, {
    level: SEALED_SECRETS_LEVEL,
    audited: true,
    hides: (at) => at > 2,
    docs: ['7.2.0', 'O(N) for N members', 'Stores a new secret that another shard sends.'],
  }),
  row('groups|hello', 4, HANDSHAKE, hello, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Is sent by another group, which wants a proof of this one.'],
  }),
  row('groups|prove', 3, HANDSHAKE, prove, {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Is sent by another group, with its own proof.'],
  }),
  row('groups|news', 3, AMONG_GROUPS, forGroups(news), {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Exchanges with another group who owns which slots.'],
  }),
  row('groups|fate', 3, AMONG_GROUPS, forGroups(fate), {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Tells another group what became of a move from here.'],
  }),
  row('groups|tell', -3, AMONG_GROUPS, forGroups(tell), {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(N) for N slots', 'Records a step of a move from another group.'],
  }),
  row('groups|log', -3, AMONG_GROUPS, forGroups(log), {
    level: SHARDING_LEVEL,
    docs: ['7.2.0', 'O(1)', 'Changes what all groups have, for the node of another group.'],
  }),
  row(
    'groups|piece',
    -5,
    [...AMONG_GROUPS, 'denyoom'],
    forGroups((groups, args) => groups.write('piece', ...args)),
    {
      level: SHARDING_LEVEL,
      docs: ['7.2.0', 'O(N) for N keys', 'Takes over keys of a move from another group.'],
    },
  ),
];
