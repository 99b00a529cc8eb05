// `shards`: adds and removes shards, and migrates slots between them.

import { formatSlots, parseSlots, SLOTS } from '../../base/protocol/key-slot.js';
import {
  BATCH_SLOTS,
  type PlanConstraints,
  type PlannedMigration,
  rebalancePlan,
  type ShardLoad,
} from '../../base/reports/rebalance-plan.js';
import { bytesText, countText, pluralize } from '../../base/text/quantities.js';
import { lossAdvice, REMOVED_ADVICE } from '../../diagnostics/shard-findings.js';
import type { MigrationStatus } from '../../diagnostics/slot-findings.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { CliError, UnreachableError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import { type Answer, STATUS, type Subcommand } from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { wordListParser } from '../frame/values.js';
import { ALLOW_CROSS_SLOT, crossingTable, refuseRecentCrossings } from './cross-slot.js';
import {
  controlRebalancer,
  isRebalancing,
  NOTHING_TO_MOVE,
  REBALANCER_SUBCOMMANDS,
  runRebalancer,
  statusIfAllowed,
  transferText,
} from './rebalancer.js';
import { rotateSecret, SHARD_USER, shardLogin, statusOf } from './shard-sync.js';
import {
  findShard,
  listShards,
  ShardClients,
  type ShardContext,
  type ShardUsage,
  type ShardView,
  shortId,
} from './shard-view.js';

const BALANCE_METRICS = ['slots', 'memory', 'load'] as const;
type BalanceMetric = (typeof BALANCE_METRICS)[number];

/** How long `--by load` samples CPU time. */
const CPU_SAMPLE_MS = 10_000;
const POLL_MS = 25;
/** A migration that is stuck for this long is reported. */
const STUCK_WARNING_MS = 3000;
/** Timeout for commands in which the server tries every member of an unreachable shard. */
const LONG_TIMEOUT_MS = 60_000;

const PREVIEW = { flags: '--preview', help: 'print the plan without migrating any slots' } as const;
const BACKGROUND = { flags: '--background', help: 'return without waiting for the end' } as const;

const UNCONSTRAINED: PlanConstraints = { draining: [], pinned: [] };

export const SHARD_SUBCOMMANDS: readonly Subcommand[] = [
  subcommand('list', '', 'list the shards with their slots, keys and migrations', showShards),
  subcommand(
    'add',
    '<addr>',
    'add an empty cluster as a shard, given one member (host:port)',
    runAdd,
    [
      { flags: '--force', help: 'ignore lagging read replicas, or take back a recovered shard' },
      ALLOW_CROSS_SLOT,
    ],
  ),
  subcommand('rebalance', '', 'migrate slots until the shards are balanced', rebalance, [
    {
      flags: '--by <measure>',
      help: 'slots, memory, or load (CPU time over ten seconds) (default: slots)',
      read: wordListParser(BALANCE_METRICS),
    },
    BACKGROUND,
    PREVIEW,
  ]),
  subcommand('move', '<slots> <shard>', 'migrate slots, such as 0-99,200, to a shard', moveSlots, [
    PREVIEW,
  ]),
  subcommand(
    'drain',
    '<shard>',
    'mark a shard for removal, and migrate its slots to the others',
    drainShard,
    [BACKGROUND, PREVIEW],
  ),
  subcommand('stop', '', 'stop rebalancing and cancel the running slot migrations', stopMigrations),
  subcommand('remove', '<shard>', 'remove a drained shard', removeShard),
  subcommand('claim', '[slots]', 'take ownership of slots after a restore or a lost shard', claim, [
    {
      flags: '--force',
      help: 'treat unreachable shards, and missing keys of the given slots, as lost',
    },
    { flags: '--with <addr>', help: 'a member of another restored shard (host:port)' },
    SHARD_USER,
  ]),
  subcommand('rotate-secret', '', 'replace the secret between shards', rotateSecret, [SHARD_USER]),
  ...REBALANCER_SUBCOMMANDS,
];

/** Adds the clusters at these addresses as shards and rebalances. Skips existing shards. */
export async function joinShards(session: CliSession, addresses: readonly string[]): Promise<void> {
  const before = await listShards(session);
  const known = new Set(before.flatMap(({ members }) => members));
  const others = addresses.filter((address) => !known.has(address));
  for (const address of others) await addShard(session, address);
  if (others.length === 0) return;
  if (isRebalancing(await statusIfAllowed(session))) return;
  const { status, lines } = await runRebalancer(session, null, {});
  if (status !== undefined) throw new CliError(lines.join('\n'));
}

function subcommand(
  name: string,
  args: string,
  help: string,
  work: (known: ShardContext) => Promise<Answer>,
  options: Subcommand['options'] = [],
): Subcommand {
  const run: Subcommand['run'] = async (call) => {
    const clients = new ShardClients(call.session);
    try {
      return await work({ ...call, clients, all: await listShards(call.session) });
    } finally {
      clients.close();
    }
  };
  return { name: `shards ${name}`, args, help, options, run };
}

async function showShards({ session, clients, all }: ShardContext): Promise<Answer> {
  if (all.length === 0) return listUnsharded(session, clients);
  const shown = await Promise.all(
    all.map(async (shard) => {
      const moves = await catchUnreachable(clients.migrationsOf(shard));
      if (moves instanceof UnreachableError) return { ...shard, problem: moves.message };
      return { ...shard, ...(await clients.useOf(shard)), moves };
    }),
  );
  const rows = shown.map((shard) => {
    const { id, slots, members } = shard;
    const [keys, memory, moves] =
      'problem' in shard
        ? ['?', '?', 'unknown']
        : [
            countText(shard.keys),
            bytesText(shard.memory),
            shard.moves.map(migrationText).join(', '),
          ];
    return [shortId(id), countText(slots.length), keys, memory, members.join(' '), moves];
  });
  const heading = ['SHARD', ' SLOTS', ' KEYS', ' MEMORY', 'MEMBERS', 'MIGRATIONS'];
  const data = shown.map((shard) => ({ ...shard, slots: formatSlots(shard.slots) }));
  const problems = shown.flatMap((shard) => ('problem' in shard ? [shard.problem] : []));
  return withProblems({ lines: table(heading, rows), data }, problems);
}

/** Lists the client commands that would fail with CROSSSLOT after sharding. */
async function listUnsharded(session: CliSession, clients: ShardClients): Promise<Answer> {
  const [status] = await statusOf(session.ask(['GROUPS', 'STATUS']));
  if (status?.removed !== undefined) {
    const line = `This shard was removed from its cluster. ${REMOVED_ADVICE}`;
    return { lines: [line], data: [{ slots: '', removed: true }] };
  }
  const lines = ['The cluster is not sharded.'];
  const crossings = await clients.crossings();
  const data = [{ slots: `0-${SLOTS - 1}`, crossings }];
  if (crossings.length === 0) return { lines, data };
  const why =
    'These commands have used keys in different slots since the nodes started. A sharded ' +
    'cluster rejects them (CROSSSLOT):';
  return { lines: [...lines, '', why, ...crossingTable(crossings)], data };
}

/** Returns UnreachableError as a value, so that the caller can continue with the other shards. */
function catchUnreachable<T>(asked: Promise<T>): Promise<T | UnreachableError> {
  return asked.catch((error: unknown) => {
    if (error instanceof UnreachableError) return error;
    throw error;
  });
}

function withProblems(answer: Answer, problems: readonly string[]): Answer {
  if (problems.length === 0) return answer;
  return { ...answer, lines: [...answer.lines, '', ...problems], status: STATUS.failed };
}

/** Formats a migration, such as `512 copying to 1f2e3d4c`. */
function migrationText({ state, to, from, count }: MigrationStatus): string {
  const other = to === undefined ? from && ` from ${shortId(from)}` : ` to ${shortId(to)}`;
  return `${count} ${state}${other ?? ''}`;
}

async function runAdd({ session, all, args, given }: ShardContext): Promise<Answer> {
  const [address = ''] = args;
  if (given.allowCrossSlot !== true) await refuseRecentCrossings(session);
  const id = await addShard(session, address, given.force === true);
  if (all.some((shard) => shard.id === id && shard.slots.length > 0)) {
    return { lines: [`Shard ${shortId(id)} is now at ${address}.`], data: { id } };
  }
  const status = await statusIfAllowed(session);
  const next =
    status?.auto === true || isRebalancing(status)
      ? 'It receives slots in the background: see "shards status".'
      : 'It has no slots yet: run "shards rebalance".';
  const lines = [`Shard ${shortId(id)} was added. ${next}`];
  if (given.force === true)
    lines.push('If it is a recovered shard, run "shards claim" there first.');
  return { lines, data: { id } };
}

/** Logs in to the new shard with the session's credentials. Resolves with its ID. */
async function addShard(session: CliSession, address: string, force = false): Promise<string> {
  const { username, password } = session.access;
  const login = password === '' ? [] : ['AUTH', ...(username === '' ? [] : [username]), password];
  return String(
    await session.ask(['GROUPS', 'ADD', address, ...(force ? ['FORCE'] : []), ...login]),
  );
}

/** Removes a drained shard from every other shard's topology. */
async function removeShard({ clients, all, args: [name = ''] }: ShardContext): Promise<Answer> {
  const { id, slots } = findShard(all, name);
  if (slots.length > 0) {
    const has = `${shortId(id)} has ${pluralize(slots.length, 'slot')}`;
    throw new CliError(
      `${has}: run "shards drain ${shortId(id)}" first. If the shard is permanently lost, ` +
        `restore its backup, or abandon its keys: "shards claim ${formatSlots(slots)} --force"`,
    );
  }
  const problems: string[] = [];
  // The connected shard goes last, so that an interrupted removal can be retried there.
  for (const other of all.filter((shard) => shard.id !== id).reverse()) {
    const asked = await catchUnreachable(clients.forget(other, id, LONG_TIMEOUT_MS));
    if (asked instanceof UnreachableError && other.slots.length > 0) problems.push(asked.message);
  }
  return withProblems({ lines: [`Shard ${shortId(id)} was removed.`], data: 'OK' }, problems);
}

async function claim({ session, args, given }: ShardContext): Promise<Answer> {
  const words = ['GROUPS', 'CLAIM', ...args];
  if (given.force === true) words.push('FORCE');
  if (given.with !== undefined) words.push('WITH', String(given.with));
  words.push(...shardLogin(session, given));
  const slots = String(await session.ask(words, LONG_TIMEOUT_MS));
  const claimed =
    slots === '' ? 'no slots' : `${pluralize(parseSlots(slots)!.length, 'slot')} (${slots})`;
  const line = `Claimed ${claimed}. Remove lost shards with "shards remove".`;
  const [lost] = (await statusOf(session.ask(['GROUPS', 'STATUS']))).flatMap(
    (each) => each.lost ?? [],
  );
  const problems =
    lost === undefined
      ? []
      : [`Slots ${lost} are not served because their keys are lost. ${lossAdvice(lost)}`];
  return withProblems({ lines: [line], data: { slots, lost } }, problems);
}

/** Stops the rebalancer first, because it would restart a cancelled migration. */
async function stopMigrations(known: ShardContext): Promise<Answer> {
  const status = await statusIfAllowed(known.session);
  const hasWork = isRebalancing(status) || (status?.remaining_slots ?? 0) > 0;
  if (!hasWork) return cancelMigrations(known);
  const failures = await controlRebalancer(known.session, ['STOP']).then(
    () => [],
    (error: Error) => [`Rebalancing was not stopped: ${error.message}`],
  );
  const answer = await cancelMigrations(known);
  if (failures.length > 0) return withProblems(answer, failures);
  return { ...answer, lines: ['Rebalancing was stopped.', ...answer.lines] };
}

async function cancelMigrations({ clients, all }: ShardContext): Promise<Answer> {
  const ended = await Promise.all(
    all.map(async (shard) => {
      const moves = await catchUnreachable(clients.currentMigrationsOf(shard));
      if (moves instanceof UnreachableError) return moves.message;
      if (!moves.some(isCancellable)) return 0;
      await clients.ask(shard, ['GROUPS', 'CANCEL']);
      return 1;
    }),
  );
  const count = ended.filter((each) => each === 1).length;
  const problems = ended.filter((each) => typeof each === 'string');
  return withProblems(
    { lines: [`${pluralize(count, 'migration')} cancelled.`], data: { count } },
    problems,
  );
}

// Slot migrations.

/** Throws if the cluster is rebalancing, because the two plans would interfere. */
async function manualConstraints({ session, given }: ShardContext): Promise<PlanConstraints> {
  const status = await statusIfAllowed(session);
  if (status === null) return UNCONSTRAINED;
  if (isRebalancing(status) && status.remaining_slots > 0 && given.preview !== true) {
    throw new CliError('the cluster is rebalancing: wait, or run "shards pause" or "shards stop"');
  }
  const draining = status.shards.filter(({ state }) => state !== 'active').map(({ id }) => id);
  return { draining, pinned: status.pinned_slots };
}

async function moveSlots(known: ShardContext): Promise<Answer> {
  const { all, args } = known;
  const [text = '', name = ''] = args;
  const wanted = new Set(parseSlots(text));
  if (wanted.size === 0)
    throw new CliError(`invalid slots "${text}"; expected a list such as 0-99,200`);
  const { id: to } = findShard(all, name);
  if ((await manualConstraints(known)).draining.includes(to)) {
    throw new CliError(
      `${shortId(to)} is marked for removal: run "shards undrain ${shortId(to)}" first`,
    );
  }
  const moves = all
    .filter(({ id }) => id !== to)
    .map(({ id, slots }) => ({ from: id, to, slots: slots.filter((slot) => wanted.has(slot)) }));
  return executePlan(known, moves);
}

function drainShard({ session, all, args: [name = ''], given }: ShardContext): Promise<Answer> {
  return runRebalancer(session, findShard(all, name).id, given);
}

/** The cluster's rebalancer counts only slots, so other measures become manual migrations. */
async function rebalance(known: ShardContext): Promise<Answer> {
  const { given } = known;
  if (known.all.length === 0) return { lines: [NOTHING_TO_MOVE], data: [] };
  const [by = 'slots'] = (given.by ?? []) as readonly BalanceMetric[];
  if (by === 'slots') return runRebalancer(known.session, null, given);
  if (given.background === true) throw new CliError('--background balances by slots only');
  const constraints = await manualConstraints(known);
  const pinned = new Set(constraints.pinned);
  const loads = (await measureLoads(known, by))
    .filter(({ id }) => !constraints.draining.includes(id))
    .map((shard) => ({ ...shard, slots: shard.slots.filter((slot) => !pinned.has(slot)) }));
  return executePlan(known, rebalancePlan(loads));
}

async function measureLoads(
  { clients, all }: ShardContext,
  by: Exclude<BalanceMetric, 'slots'>,
): Promise<readonly ShardLoad[]> {
  const uses = (): Promise<readonly ShardUsage[]> =>
    Promise.all(all.map((shard) => clients.useOf(shard)));
  const before = await uses();
  if (by === 'memory') return all.map((shard, at) => ({ ...shard, load: before[at]!.memory }));
  await pause(systemClock, CPU_SAMPLE_MS);
  const after = await uses();
  return all.map((shard, at) => ({ ...shard, load: after[at]!.cpu - before[at]!.cpu }));
}

async function executePlan(
  known: ShardContext,
  moves: readonly PlannedMigration[],
): Promise<Answer> {
  const { session, clients, all, given } = known;
  const planned = moves.filter(({ slots }) => slots.length > 0);
  const data = planned.map((each) => ({ ...each, slots: formatSlots(each.slots) }));
  const total = planned.reduce((sum, { slots }) => sum + slots.length, 0);
  if (total === 0) return { lines: [NOTHING_TO_MOVE], data };
  if (given.preview === true) {
    const lines = planned.map(({ from, to, slots }) => {
      return transferText({ from, to, count: slots.length, slots: formatSlots(slots) });
    });
    return { lines, data };
  }
  for (const to of new Set(planned.map((each) => each.to))) {
    await warnOfLaggingReplicas(known, findShard(all, to));
  }
  let done = 0;
  for (const { from, to, slots } of planned) {
    const source = findShard(all, from);
    for (let at = 0; at < slots.length; at += BATCH_SLOTS) {
      const part = slots.slice(at, at + BATCH_SLOTS);
      await migrateBatch(known, source, to, part);
      done += part.length;
      session.progress(`${countText(done)} of ${pluralize(total, 'slot')} moved`);
    }
  }
  for (const { from } of planned) await waitForKeyCleanup(clients, findShard(all, from));
  return { lines: [`${pluralize(total, 'slot')} moved.`], data };
}

async function warnOfLaggingReplicas(
  { session, clients }: ShardContext,
  target: ShardView,
): Promise<void> {
  const status = await statusOf(clients.ask(target, ['GROUPS', 'STATUS']));
  const replicas = status.flatMap(({ lagging }) => lagging ?? []);
  if (replicas.length === 0) return;
  session.terminal.error(
    `Warning: read replicas of ${shortId(target.id)} are unreachable or behind (${replicas.join(', ')}). ` +
      'If one is promoted before it catches up, all keys of the migrated slots are lost.',
  );
}

/** Waits until the source has deleted the migrated keys. Only then can the slots migrate back. */
async function waitForKeyCleanup(clients: ShardClients, source: ShardView): Promise<void> {
  while ((await clients.currentMigrationsOf(source)).some(({ state }) => state === 'deleting')) {
    await pause(systemClock, POLL_MS);
  }
}

async function migrateBatch(
  { session, clients }: ShardContext,
  source: ShardView,
  to: string,
  slots: readonly number[],
): Promise<void> {
  const text = formatSlots(slots);
  await clients.synchronize(source);
  // If the member fails before it replies, the migration may have begun nevertheless.
  const reply = await catchUnreachable(clients.ask(source, ['GROUPS', 'MOVE', text, to]));
  let isMoved: boolean;
  try {
    await waitForMigration(session, () => clients.currentMigrationsOf(source), to, text);
    isMoved = !(await clients.currentSlotsOf(source)).includes(slots[0]!);
  } catch (error) {
    if (!(error instanceof UnreachableError)) throw error;
    const advice = 'The migration may still finish: see "shards"';
    throw new UnreachableError(`${error.message}. ${advice}`, true, { cause: error });
  }
  if (isMoved) return;
  if (reply instanceof UnreachableError) throw reply;
  const reason = await clients.cancelReason(source, Number(reply));
  throw new CliError(`the migration was cancelled${reason === '' ? '' : `: ${reason}`}`);
}

async function waitForMigration(
  session: CliSession,
  migrations: () => Promise<readonly MigrationStatus[]>,
  to: string,
  slots: string,
): Promise<void> {
  for (let hasWarned = false, since = Date.now(); ;) {
    // The migration has succeeded only when the target has confirmed the decision.
    const move = (await migrations()).find((each) => each.to === to && each.slots === slots);
    if (move === undefined) return;
    const warning = stallWarning(move);
    if (warning === '') since = Date.now();
    if (!hasWarned && Date.now() - since > STUCK_WARNING_MS) {
      hasWarned = true;
      session.terminal.error(`The migration to ${shortId(to)} is stuck: ${warning}`);
    }
    await pause(systemClock, POLL_MS);
  }
}

/** Empty while a migration makes progress. */
function stallWarning({ state, problem }: MigrationStatus): string {
  if (state === 'given') return 'the target has not confirmed the handover. Run "doctor".';
  if (problem === undefined) return '';
  return `${problem}. The source keeps the slots and retries. "shards stop" cancels the migration.`;
}

function isCancellable({ state }: MigrationStatus): boolean {
  return state === 'copying' || state === 'deciding';
}
