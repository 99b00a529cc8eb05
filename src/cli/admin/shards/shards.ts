// Verbs about the groups that share the keys.

import { formatSlots, parseSlots, SLOTS } from '../../../base/key-slot.js';
import { systemClock } from '../../../platform/clock.js';
import { pause } from '../../../platform/deadline.js';
import { Refusal, Unreachable } from '../errors.js';
import type { CliSession } from '../session.js';
import { type Answer, STATUS, type Subcommand } from '../subcommand.js';
import { amountText, bytesText, countText, table } from '../table.js';
import { wordsOf } from '../values.js';
import {
  drainPlan,
  type PlannedMigration,
  rebalancePlan,
  type ShardLoad,
} from './rebalance-plan.js';
import { rotateSecret, SHARD_USER, shardLogin } from './shard-sync.js';
import {
  type MigrationStatus,
  ShardClients,
  type ShardUsage,
  type ShardView,
} from './shard-view.js';

type Given = Readonly<Record<string, unknown>>;

interface Known {
  readonly session: CliSession;
  readonly groups: ShardClients;
  /** Empty if there is only one. */
  readonly all: readonly ShardView[];
}

type Work = (known: Known, args: readonly string[], given: Given) => Promise<Answer>;

const MEASURES = ['slots', 'memory', 'load'] as const;
type Measure = (typeof MEASURES)[number];

/** For which the processor time is measured. */
const LOAD_MS = 10_000;
/**
 * Moved at a time: their keys take room at both groups, and what was moved stays if one is ended.
 */
const PART = 2048;
const LOOK_MS = 25;
/** After so long a problem is shown. */
const PROBLEM_MS = 3000;
/** A group waits for each member of a group that does not answer. */
const SILENCE_MS = 60_000;

const PREVIEW = { flags: '--preview', help: 'print the plan without migrating any slots' } as const;

export const SHARD_VERBS: readonly Subcommand[] = [
  verb('list', '', 'list the shards with their slots, keys and migrations', list),
  verb('add', '<addr>', 'add an empty cluster as a shard, given one member (host:port)', add),
  verb('rebalance', '', 'migrate slots until the shards are balanced', rebalance, [
    {
      flags: '--by <measure>',
      help: 'slots, memory, or load (CPU time over ten seconds) (default: slots)',
      read: wordsOf(MEASURES),
    },
    PREVIEW,
  ]),
  verb('move', '<slots> <shard>', 'migrate slots, such as 0-99,200, to a shard', move, [PREVIEW]),
  verb('drain', '<shard>', 'migrate all slots of a shard to the other shards', drain, [PREVIEW]),
  verb('stop', '', 'cancel the running slot migrations', stop),
  verb('remove', '<shard>', 'remove a drained shard', remove),
  verb('claim', '[slots]', 'take ownership of slots after a restore or a lost shard', claim, [
    { flags: '--force', help: 'treat unreachable shards as permanently lost' },
    { flags: '--with <addr>', help: 'a member of another restored shard (host:port)' },
    SHARD_USER,
  ]),
  verb('rotate-secret', '', 'replace the secret between shards', rotate, [SHARD_USER]),
];

const LEGACY_NAMES: Readonly<Record<string, string>> = {
  'shards rebalance': 'groups even',
  'shards drain': 'groups empty',
};

/** The same subcommands under their names in 0.3.0. */
export const GROUP_ALIASES: readonly Subcommand[] = SHARD_VERBS.map((each) => ({
  ...each,
  name: LEGACY_NAMES[each.name] ?? each.name.replace('shards', 'groups'),
  args: each.args.replace('<shard>', '<group>'),
  help: `alias of "${each.name}"`,
}));

/** Makes the clusters of these nodes groups that share the keys evenly, unless they are. */
export async function joinGroups(session: CliSession, addresses: readonly string[]): Promise<void> {
  const groups = new ShardClients(session);
  try {
    const before = await groups.list();
    const known = new Set(before.flatMap(({ members }) => members));
    const others = addresses.filter((address) => !known.has(address));
    for (const address of others) await addGroup(session, address);
    if (others.length === 0) return;
    const all = await groups.list();
    await carryOut({ session, groups, all }, rebalancePlan(all.map(bySlots)), {});
  } finally {
    groups.close();
  }
}

function verb(
  name: string,
  args: string,
  help: string,
  work: Work,
  options: Subcommand['options'] = [],
): Subcommand {
  const run: Subcommand['run'] = async (session, words, given) => {
    const groups = new ShardClients(session);
    try {
      return await work({ session, groups, all: await groups.list() }, words, given);
    } finally {
      groups.close();
    }
  };
  return { name: `shards ${name}`, args, help, options, run };
}

/** As people see it. */
function nameOf(id: string): string {
  return id.slice(0, 8);
}

async function list({ session, groups, all }: Known): Promise<Answer> {
  if (all.length === 0) return alone(session, groups);
  const shown = await Promise.all(
    all.map(async (group) => {
      const moves = await ifReached(groups.movesOf(group));
      if (moves instanceof Unreachable) return { ...group, problem: moves.message };
      return { ...group, ...(await groups.useOf(group)), moves };
    }),
  );
  const rows = shown.map((group) => {
    const { id, slots, members } = group;
    const [keys, memory, moves] =
      'problem' in group
        ? ['?', '?', 'unknown']
        : [countText(group.keys), bytesText(group.memory), group.moves.map(moveText).join(', ')];
    return [nameOf(id), countText(slots.length), keys, memory, members.join(' '), moves];
  });
  const heading = ['GROUP', ' SLOTS', ' KEYS', ' MEMORY', 'MEMBERS', 'MOVES'];
  const data = shown.map((group) => ({ ...group, slots: formatSlots(group.slots) }));
  const problems = shown.flatMap((group) => ('problem' in group ? [group.problem] : []));
  return withProblems({ lines: table(heading, rows), data }, problems);
}

/** Says which commands of clients would be refused by several groups. */
async function alone(session: CliSession, groups: ShardClients): Promise<Answer> {
  const lines = ['There is one group, which has all keys.'];
  const crossings = await groups.crossings(session);
  const data = [{ slots: `0-${SLOTS - 1}`, crossings }];
  if (crossings.length === 0) return { lines, data };
  const heading = ['COMMAND', ' COUNT', 'KEYS'];
  const rows = crossings.map(({ name, count, keys }) => [
    name,
    countText(count),
    keys.map((key) => JSON.stringify(key)).join(' '),
  ]);
  const why =
    'These commands had keys of several slots since the nodes were started. Several groups refuse ' +
    'them (CROSSSLOT):';
  return { lines: [...lines, '', why, ...table(heading, rows)], data };
}

/** What is done at each group goes on at the others if one cannot be reached. */
function ifReached<T>(asked: Promise<T>): Promise<T | Unreachable> {
  return asked.catch((error: unknown) => {
    if (error instanceof Unreachable) return error;
    throw error;
  });
}

function withProblems(answer: Answer, problems: readonly string[]): Answer {
  if (problems.length === 0) return answer;
  return { ...answer, lines: [...answer.lines, '', ...problems], status: STATUS.failed };
}

/** As `512 copying to 1f2e3d4c`. */
function moveText({ state, to, from, count }: MigrationStatus): string {
  const other = to === undefined ? from && ` from ${nameOf(from)}` : ` to ${nameOf(to)}`;
  return `${count} ${state}${other ?? ''}`;
}

async function add({ session }: Known, [address = '']: readonly string[]): Promise<Answer> {
  const id = await addGroup(session, address);
  const line = `Group ${nameOf(id)} was added. It has no slots yet: "groups even" moves some.`;
  return { lines: [line], data: { id } };
}

/** Resolves with its id. It gets the login of the session. */
async function addGroup(session: CliSession, address: string): Promise<string> {
  const { username, password } = session.access;
  const login = password === '' ? [] : ['AUTH', ...(username === '' ? [] : [username]), password];
  return String(await session.ask(['GROUPS', 'ADD', address, ...login]));
}

/** Each group has to forget it. */
async function remove({ groups, all }: Known, [name = '']: readonly string[]): Promise<Answer> {
  const { id, slots } = groups.find(all, name);
  if (slots.length > 0) {
    const has = `${nameOf(id)} has ${amountText(slots.length, 'slot')}`;
    throw new Refusal(
      `${has}: "groups empty ${nameOf(id)}" moves them to the others. If it has ended for good, ` +
        `restore its backup, or give up their keys: "groups claim ${formatSlots(slots)} --force"`,
    );
  }
  const problems: string[] = [];
  // The one that was asked is last: until then this can be repeated there.
  for (const other of all.filter((group) => group.id !== id).reverse()) {
    const asked = await ifReached(groups.forget(other, id, SILENCE_MS));
    if (asked instanceof Unreachable && other.slots.length > 0) problems.push(asked.message);
  }
  return withProblems({ lines: [`Group ${nameOf(id)} was removed.`], data: 'OK' }, problems);
}

async function claim({ session }: Known, args: readonly string[], given: Given): Promise<Answer> {
  const words = ['GROUPS', 'CLAIM', ...args];
  if (given.force === true) words.push('FORCE');
  if (given.with !== undefined) words.push('WITH', String(given.with));
  // Nodes of 0.3.0 know neither GROUPS STATUS nor the AUTH option, and need no login.
  const status = await session.ask(['GROUPS', 'STATUS']).catch(() => null);
  if (status !== null) words.push(...shardLogin(session, given));
  const slots = String(await session.ask(words, SILENCE_MS));
  const count = amountText(parseSlots(slots)!.length, 'slot');
  const line = `The group serves ${count} more (${slots}). "groups remove" takes out those that have ended.`;
  return { lines: [line], data: { slots } };
}

function rotate(
  { session, groups, all }: Known,
  _args: readonly string[],
  given: Given,
): Promise<Answer> {
  return rotateSecret(session, groups, all, given);
}

async function stop({ groups, all }: Known): Promise<Answer> {
  const ended = await Promise.all(
    all.map(async (group) => {
      const moves = await ifReached(groups.movesOf(group));
      if (moves instanceof Unreachable) return moves.message;
      if (!moves.some(isOpen)) return 0;
      await groups.ask(group, ['GROUPS', 'CANCEL']);
      return 1;
    }),
  );
  const count = ended.filter((each) => each === 1).length;
  const problems = ended.filter((each) => typeof each === 'string');
  return withProblems(
    { lines: [`${amountText(count, 'move')} ended.`], data: { count } },
    problems,
  );
}

// Moves.

async function move(
  known: Known,
  [text = '', name = '']: readonly string[],
  given: Given,
): Promise<Answer> {
  const { groups, all } = known;
  const wanted = new Set(parseSlots(text));
  if (wanted.size === 0) throw new Refusal(`${text} are no slots; expected some such as 0-99,200`);
  const { id: to } = groups.find(all, name);
  const moves = all
    .filter(({ id }) => id !== to)
    .map(({ id, slots }) => ({ from: id, to, slots: slots.filter((slot) => wanted.has(slot)) }));
  return carryOut(known, moves, given);
}

async function drain(known: Known, [name = '']: readonly string[], given: Given): Promise<Answer> {
  const { groups, all } = known;
  return carryOut(known, drainPlan(all, groups.find(all, name).id), given);
}

async function rebalance(known: Known, _args: readonly string[], given: Given): Promise<Answer> {
  const [by = 'slots'] = (given.by ?? []) as readonly Measure[];
  return carryOut(known, rebalancePlan(await loadsOf(known, by)), given);
}

function bySlots(group: ShardView): ShardLoad {
  return { ...group, load: group.slots.length };
}

async function loadsOf({ groups, all }: Known, by: Measure): Promise<readonly ShardLoad[]> {
  if (by === 'slots') return all.map(bySlots);
  const uses = (): Promise<readonly ShardUsage[]> =>
    Promise.all(all.map((group) => groups.useOf(group)));
  const before = await uses();
  if (by === 'memory') return all.map((group, at) => ({ ...group, load: before[at]!.memory }));
  await pause(systemClock, LOAD_MS);
  const after = await uses();
  return all.map((group, at) => ({ ...group, load: after[at]!.cpu - before[at]!.cpu }));
}

async function carryOut(
  { session, groups, all }: Known,
  moves: readonly PlannedMigration[],
  { preview }: Given,
): Promise<Answer> {
  const planned = moves.filter(({ slots }) => slots.length > 0);
  const data = planned.map((each) => ({ ...each, slots: formatSlots(each.slots) }));
  const total = planned.reduce((sum, { slots }) => sum + slots.length, 0);
  if (total === 0) return { lines: ['There is nothing to move.'], data };
  if (preview === true) {
    const lines = planned.map(({ from, to, slots }) => {
      return `${nameOf(from)} -> ${nameOf(to)}: ${amountText(slots.length, 'slot')} (${formatSlots(slots)})`;
    });
    return { lines, data };
  }
  let done = 0;
  for (const { from, to, slots } of planned) {
    const source = groups.find(all, from);
    for (let at = 0; at < slots.length; at += PART) {
      const part = slots.slice(at, at + PART);
      await moveSome(session, groups, source, to, part);
      done += part.length;
      session.progress(`${countText(done)} of ${amountText(total, 'slot')} moved`);
    }
  }
  for (const { from } of planned) await oldKeysGone(groups, groups.find(all, from));
  return { lines: [`${amountText(total, 'slot')} moved.`], data };
}

/** Until then they count as keys and memory of the group, and their slots cannot come back. */
async function oldKeysGone(groups: ShardClients, source: ShardView): Promise<void> {
  while ((await groups.movesOf(source)).some(({ state }) => state === 'deleting')) {
    await pause(systemClock, LOOK_MS);
  }
}

async function moveSome(
  session: CliSession,
  groups: ShardClients,
  source: ShardView,
  to: string,
  slots: readonly number[],
): Promise<void> {
  const text = formatSlots(slots);
  const number = Number(await groups.ask(source, ['GROUPS', 'MOVE', text, to]));
  for (let isTold = false, since = Date.now(); ; ) {
    // The migration has succeeded only when the target has confirmed the decision.
    const moves = await groups.movesOf(source);
    const move = moves.find((each) => each.to === to && each.slots === text);
    if (move === undefined) break;
    const warning = warningAbout(move);
    if (warning === '') since = Date.now();
    if (!isTold && Date.now() - since > PROBLEM_MS) {
      isTold = true;
      session.terminal.error(`The migration to ${nameOf(to)} is stuck: ${warning}`);
    }
    await pause(systemClock, LOOK_MS);
  }
  if (!(await groups.slotsOf(source)).includes(slots[0]!)) return;
  const reason = await groups.cancelReason(source, number);
  throw new Refusal(`the migration was cancelled${reason === '' ? '' : `: ${reason}`}`);
}

/** Empty while a migration makes progress. */
function warningAbout({ state, problem }: MigrationStatus): string {
  if (state === 'given') return 'the target has not confirmed the handover. Run "doctor".';
  if (problem === undefined) return '';
  return `${problem}. The source keeps the slots and retries. "groups stop" cancels the migration.`;
}

/** The source may still end it. */
function isOpen({ state }: MigrationStatus): boolean {
  return state === 'copying' || state === 'deciding';
}
