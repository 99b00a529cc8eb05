// The `shards` subcommands that control the cluster's own rebalancer. The cluster does the work, so
// interrupting one of these commands does not stop it.

import { hasErrorCode } from '../../base/protocol/error-replies.js';
import { formatSlots, keySlot, parseSlots } from '../../base/protocol/key-slot.js';
import type { RebalanceStatus, SlotTransfer } from '../../base/reports/rebalance-status.js';
import { bytesText, countText, pluralize } from '../../base/text/quantities.js';
import { queueName } from '../../client/jobs/queue-names.js';
import { systemClock } from '../../platform/time/clock.js';
import { pause } from '../../platform/time/deadline.js';
import { CliError, UnreachableError } from '../frame/errors.js';
import type { CliSession } from '../frame/session.js';
import {
  type Answer,
  type CliCall,
  type Flags,
  STATUS,
  type Subcommand,
} from '../frame/subcommand.js';
import { table } from '../frame/table.js';
import { findShard, listShards, shortId } from './shard-view.js';

const POLL_MS = 200;
/** A waiting command tolerates a blocked rebalance for this long, which covers a failover. */
const BLOCKED_TIMEOUT_MS = 10_000;
/** Generous, because a node waits for unavailable shards before it replies. */
const REPLY_TIMEOUT_MS = 30_000;
export const NOTHING_TO_MOVE = 'There is nothing to move.';
const PAUSED_MESSAGE = 'Rebalancing is paused: run "shards resume".';

export const REBALANCER_SUBCOMMANDS: readonly Subcommand[] = [
  {
    name: 'shards status',
    help: 'show the progress of background rebalancing',
    options: [{ flags: '--wait', help: 'wait until it has finished, is paused or stays blocked' }],
    run: showStatus,
  },
  {
    name: 'shards auto',
    args: '<on|off>',
    help: 'rebalance automatically whenever a shard is added',
    run: ({ session, args: [value = ''] }) =>
      sendAction(session, ['AUTO', value], `Automatic rebalancing is ${value.toLowerCase()}.`),
  },
  {
    name: 'shards pause',
    help: 'pause background rebalancing',
    run: ({ session }) => sendAction(session, ['PAUSE'], 'Rebalancing is paused.'),
  },
  {
    name: 'shards resume',
    help: 'resume background rebalancing',
    run: ({ session }) => sendAction(session, ['RESUME'], 'Rebalancing is no longer paused.'),
  },
  {
    name: 'shards undrain',
    args: '<shard>',
    help: 'let a shard that is marked for removal receive slots again',
    run: ({ session, args: [shard = ''] }) =>
      sendAction(session, ['UNDRAIN', shard], 'The shard is no longer marked for removal.'),
  },
  {
    name: 'shards move-queue',
    args: '<queue> <shard>',
    help: 'migrate a job queue to a shard and pin it there',
    run: moveQueue,
  },
  {
    name: 'shards unpin-queue',
    args: '<queue>',
    help: 'let rebalancing move a pinned queue again',
    run: ({ session, args: [queue = ''] }) =>
      sendAction(session, ['UNPIN', String(slotOf(queue))], `Queue ${queue} is no longer pinned.`),
  },
];

function slotOf(queue: string): number {
  return keySlot(queueName(queue));
}

async function askRebalancer(session: CliSession, words: readonly string[]): Promise<string> {
  return String(await session.ask(['GROUPS', ...words], REPLY_TIMEOUT_MS));
}

export async function controlRebalancer(
  session: CliSession,
  action: readonly string[],
): Promise<void> {
  await askRebalancer(session, ['REBALANCE', ...action]);
}

async function readStatus(
  session: CliSession,
  options: readonly string[] = [],
): Promise<RebalanceStatus> {
  return JSON.parse(await askRebalancer(session, ['PLAN', ...options]));
}

/** Null if the user's ACL rules do not cover the rebalancer. */
export async function statusIfAllowed(session: CliSession): Promise<RebalanceStatus | null> {
  try {
    return await readStatus(session);
  } catch (error) {
    if (hasErrorCode(error, 'NOPERM')) return null;
    throw error;
  }
}

export function isRebalancing(status: RebalanceStatus | null): boolean {
  return status?.state === 'running' || status?.state === 'blocked';
}

async function sendAction(
  session: CliSession,
  action: readonly string[],
  line: string,
): Promise<Answer> {
  await controlRebalancer(session, action);
  return { lines: [line], data: 'OK' };
}

/** Implements `rebalance`, or `drain` if `drained` names a shard. */
export async function runRebalancer(
  session: CliSession,
  drained: string | null,
  { preview, background }: Flags,
): Promise<Answer> {
  const drain = drained === null ? [] : ['DRAIN', drained];
  const { plan } = await readStatus(session, drain);
  if (preview === true)
    return { lines: plan.length === 0 ? [NOTHING_TO_MOVE] : plan.map(transferText), data: plan };
  await controlRebalancer(session, drained === null ? ['START'] : drain);
  if (background === true) {
    const status = await readStatus(session);
    const marked = drained === null ? [] : [`Shard ${shortId(drained)} is marked for removal.`];
    const started = 'The cluster is rebalancing in the background: see "shards status".';
    return {
      lines: [...marked, status.state === 'paused' ? PAUSED_MESSAGE : started],
      data: status,
    };
  }
  const isDrained = ({ shards }: RebalanceStatus): boolean =>
    shards.some(({ id, state }) => id === drained && state === 'drained');
  // A drain succeeds even if the other shards cannot be balanced afterwards.
  const last = await pollStatusUntil(session, (now) => now.state === 'blocked' && isDrained(now));
  const isDone = (now: RebalanceStatus): boolean =>
    drained === null ? now.plan.length === 0 : isDrained(now);
  const status = await confirmOutcome(session, last, isDone);
  if (!isDone(status))
    return { lines: unfinishedLines(status), data: status, status: STATUS.failed };
  if (status.plan.length > 0)
    return { lines: ['The shard is drained.', ...unfinishedLines(status)], data: plan };
  const total = plan.reduce((sum, { count }) => sum + count, 0);
  return {
    lines: [total === 0 ? NOTHING_TO_MOVE : `${pluralize(total, 'slot')} moved.`],
    data: plan,
  };
}

function unfinishedLines(status: RebalanceStatus): string[] {
  if (status.state === 'idle') return ['Rebalancing was stopped before it finished.'];
  const outlook = 'It continues once the cause is fixed. "shards stop" cancels it.';
  return [statusHeadline(status), ...(status.state === 'blocked' ? [outlook] : [])];
}

/** Polls until `isDone`, or until the rebalancer is idle, paused or persistently blocked. */
async function pollStatusUntil(
  session: CliSession,
  isDone: (status: RebalanceStatus) => boolean,
): Promise<RebalanceStatus> {
  for (let progressAt = systemClock.monotonic(); ; await pause(systemClock, POLL_MS)) {
    const status = await readStatus(session);
    if (isDone(status) || !isRebalancing(status)) return status;
    if (status.state === 'running') progressAt = systemClock.monotonic();
    if (systemClock.monotonic() - progressAt > BLOCKED_TIMEOUT_MS) return status;
    session.progress(statusHeadline(status));
  }
}

/**
 * Checks the impression that the rebalancer has stopped without reaching its goal. A survey asks
 * the shards at different moments, and has only old slots for a shard that does not answer.
 */
async function confirmOutcome(
  session: CliSession,
  last: RebalanceStatus,
  isDone: (status: RebalanceStatus) => boolean,
): Promise<RebalanceStatus> {
  if (last.state !== 'idle' || isDone(last)) return last;
  for (const since = systemClock.monotonic(); ; await pause(systemClock, POLL_MS)) {
    const status = await readStatus(session);
    const silent = status.shards.find(({ usage }) => usage === null);
    if (isDone(status) || silent === undefined) return status;
    if (systemClock.monotonic() - since > BLOCKED_TIMEOUT_MS) {
      const why = `shard ${shortId(silent.id)} is unavailable (${silent.problem})`;
      throw new UnreachableError(`${why}, so the outcome is unknown: see "shards status"`, true);
    }
  }
}

async function moveQueue({ session, args: [queue = '', name = ''] }: CliCall): Promise<Answer> {
  const slot = slotOf(queue);
  const shard = findShard(await listShards(session), name).id;
  const hasArrived = ({ shards }: RebalanceStatus): boolean =>
    shards.some(({ id, slots }) => id === shard && parseSlots(slots)?.includes(slot) === true);
  await controlRebalancer(session, ['PIN', String(slot), shard]);
  const last = await pollStatusUntil(session, hasArrived);
  const status = await confirmOutcome(session, last, hasArrived);
  const data = { queue, slot, shard, moved: hasArrived(status) };
  if (data.moved) {
    return { lines: [`Queue ${queue} (slot ${slot}) is pinned to shard ${shortId(shard)}.`], data };
  }
  if (status.state === 'idle') throw new CliError('the migration was cancelled');
  const pending = `The queue has not moved yet. "shards unpin-queue ${queue}" cancels the request.`;
  return { lines: [statusHeadline(status), pending], data, status: STATUS.failed };
}

async function showStatus({ session, given: { wait } }: CliCall): Promise<Answer> {
  const status = await pollStatusUntil(session, () => wait !== true);
  const { state, auto, shards, migrations, pinned_slots: pinned } = status;
  const rows = shards.map(({ id, state, count, usage }) => [
    shortId(id),
    usage === null ? `${state}, unavailable` : state,
    countText(count),
    usage === null ? '?' : bytesText(usage.memory),
    usage === null ? '?' : countText(usage.ops_per_second),
  ]);
  const lines = [
    statusHeadline(status),
    `Automatic rebalancing is ${auto ? 'on' : 'off'}.`,
    ...(pinned.length === 0 ? [] : [`Pinned slots: ${formatSlots(pinned)}`]),
    ...migrations.map((migration) => `${transferText(migration)}, ${migration.state}`),
    '',
    ...table(['SHARD', 'STATE', ' SLOTS', ' DATA', ' OPS/S'], rows),
  ];
  const hasFailed = state === 'blocked' || (wait === true && status.remaining_slots > 0);
  return { lines, data: status, status: hasFailed ? STATUS.failed : STATUS.done };
}

function statusHeadline({ state, problem, remaining_slots }: RebalanceStatus): string {
  const left = `${pluralize(remaining_slots, 'slot')} left`;
  switch (state) {
    case 'idle':
      return 'No rebalance is running.';
    case 'running':
      return `Rebalancing: ${left}.`;
    case 'paused':
      return `Rebalancing is paused with ${left}: run "shards resume".`;
    case 'blocked':
      return `Rebalancing is blocked with ${left}: ${problem}.`;
  }
}

export function transferText({ from, to, count, slots }: SlotTransfer): string {
  return `${shortId(from)} -> ${shortId(to)}: ${pluralize(count, 'slot')} (${slots})`;
}
