// Applies `SLOTS rebalance ...` to the state in rebalance-state.ts.
//
// The policy version fences the rebalancer. A source accepts a migration only if it was planned
// under the source's current version, and a new version cancels it. A deposed leader or a delayed
// message therefore cannot move slots against an operator's later decision.

import { REBALANCER_LEVEL, SHARD_CONDITION_LEVEL } from '../../../base/feature-levels.js';
import { parseSlots, SLOTS } from '../../../base/protocol/key-slot.js';
import { isCount } from '../../../base/text/numbers.js';
import type { Args } from '../../commands/spec.js';
import { ErrorReply, OK, type Reply } from '../../resp/reply.js';
import { startMigration } from './migration-source.js';
import type { FullTarget, RebalancePolicy } from './rebalance-state.js';
import { isBoolean, isText, jsonOf, listOf, objectOf } from './slot-arguments.js';
import { COMMON_SLOT, refusal, type SlotState } from './slot-state.js';

/** Bounds the size of the policy, which travels in one message. */
const PINS_MAX = 1000;

const MALFORMED = refusal('malformed message between shards');
const UNSHARDED = refusal('the cluster is not sharded');
const NO_SUCH_SHARD = refusal('there is no such shard');
const STALE_PLAN = new ErrorReply('GONE the rebalancing plan is out of date');
const NOT_THE_OWNER = new ErrorReply('TRYAGAIN Slot 0 is migrating. The command was not executed');

type PolicyEdit = Partial<RebalancePolicy> | ErrorReply;

const isSlot = (value: unknown): boolean => isCount(value) && Number(value) < SLOTS;
const isPolicy = jsonOf(
  objectOf({
    version: isCount,
    auto: isBoolean,
    running: isBoolean,
    paused: isBoolean,
    known: listOf(isText),
    draining: listOf(isText),
    pinned: listOf(isSlot),
    placements: listOf(objectOf({ slot: isSlot, shard: isText })),
  }),
);

export function changeRebalance(state: SlotState, [step, ...args]: Args, level: number): Reply {
  if (level < REBALANCER_LEVEL) return MALFORMED;
  if (state.map === null && step !== 'auto') return UNSHARDED;
  if (step === 'adopt') return adoptPolicy(state, args);
  if (step === 'migrate') return startPlannedMigration(state, args);
  if (step === 'full') return recordFullTarget(state, args, level);
  if (!ownsPolicy(state)) return NOT_THE_OWNER;
  const edit = step === 'progress' ? progressEdit(state, args) : operatorEdit(state, step, args);
  if (edit instanceof ErrorReply) return edit;
  editPolicy(state, edit);
  return JSON.stringify(state.rebalance.policy);
}

/**
 * A removed shard reappears through gossip if it still owns slots or missed its removal. It
 * stays marked for removal, so it receives no slots until an operator adds or undrains it.
 */
export function markRemoved(state: SlotState, shard: string): void {
  const { policy } = state.rebalance;
  // An unused policy must stay unused: other shards may run 0.3.0.
  if (policy.version === 0) return;
  const edit = {
    known: without(policy.known, shard),
    draining: drainingListWith(policy, shard),
    ...withoutPlacements(policy, shard),
  };
  if (ownsPolicy(state)) editPolicy(state, edit);
  else state.rebalance.policy = { ...policy, ...edit };
}

/** The policy is handed over while slot 0 is frozen, so it must not change then. */
function ownsPolicy(state: SlotState): boolean {
  return state.map === null || (state.owns(COMMON_SLOT) && !state.isFrozen(COMMON_SLOT));
}

/** A repeated request keeps the version, so it does not disturb the migration in progress. */
function editPolicy(state: SlotState, edit: Partial<RebalancePolicy>): void {
  const { policy } = state.rebalance;
  const next = { ...policy, ...edit };
  if (JSON.stringify(next) === JSON.stringify(policy)) return;
  replacePolicy(state, { ...next, version: policy.version + 1 });
}

function replacePolicy(state: SlotState, policy: RebalancePolicy): void {
  state.rebalance.load({ policy, fullTargets: [] });
  if (state.leaving?.planned === true) state.leaving = null;
}

function operatorEdit(state: SlotState, step: string | undefined, args: Args): PolicyEdit {
  const { policy } = state.rebalance;
  const [subject = '', shard = ''] = args;
  const known = state.shardIds;
  switch (step) {
    case 'auto':
      return { auto: subject === 'on' };
    case 'start':
      return { running: true, paused: false, known };
    case 'stop':
      return { running: false, known, ...withoutPlacements(policy, null) };
    case 'pause':
      return { paused: true };
    case 'resume':
      return { paused: false };
    case 'drain':
      return drainEdit(policy, known, subject);
    case 'mark':
      return markEdit(policy, known, subject);
    case 'undrain':
      if (!policy.draining.includes(subject)) return {};
      return { draining: without(policy.draining, subject), known: without(policy.known, subject) };
    case 'pin':
      return known.includes(shard) ? pinEdit(policy, Number(subject), shard) : NO_SUCH_SHARD;
    case 'unpin':
      return {
        pinned: without(policy.pinned, Number(subject)),
        placements: policy.placements.filter(({ slot }) => slot !== Number(subject)),
      };
    default:
      return MALFORMED;
  }
}

/** Marks a shard for removal and starts a rebalance. `known`: all shards. */
export function drainEdit(policy: RebalancePolicy, known: Args, shard: string): PolicyEdit {
  const edit = markEdit(policy, known, shard);
  return edit instanceof ErrorReply ? edit : { running: true, known, ...edit };
}

function markEdit(policy: RebalancePolicy, known: Args, shard: string): PolicyEdit {
  if (!known.includes(shard)) return NO_SUCH_SHARD;
  const draining = drainingListWith(policy, shard);
  if (known.every((id) => draining.includes(id))) {
    return refusal('no other shard could take its slots');
  }
  return { draining, ...withoutPlacements(policy, shard) };
}

function drainingListWith({ draining }: RebalancePolicy, shard: string): Args {
  return draining.includes(shard) ? draining : [...draining, shard];
}

function pinEdit(policy: RebalancePolicy, slot: number, shard: string): PolicyEdit {
  if (!isSlot(slot)) return MALFORMED;
  if (policy.draining.includes(shard)) return refusal('the shard is marked for removal');
  const pinned = [...without(policy.pinned, slot), slot].sort((a, b) => a - b);
  if (pinned.length > PINS_MAX) return refusal(`at most ${PINS_MAX} slots can be pinned`);
  const others = policy.placements.filter((each) => each.slot !== slot);
  return { pinned, placements: [...others, { slot, shard }].sort((a, b) => a.slot - b.slot) };
}

/** Cancels and unpins the pending placements at one shard, or at all shards for null. */
function withoutPlacements(policy: RebalancePolicy, at: string | null): Partial<RebalancePolicy> {
  const matching = policy.placements.filter(({ shard }) => at === null || shard === at);
  const cancelled = new Set(matching.map(({ slot }) => slot));
  return {
    pinned: policy.pinned.filter((slot) => !cancelled.has(slot)),
    placements: policy.placements.filter(({ slot }) => !cancelled.has(slot)),
  };
}

/** Records what the rebalancer observed under the policy of `version`. */
function progressEdit(state: SlotState, [version, event, slots = '']: Args): PolicyEdit {
  const { policy } = state.rebalance;
  if (Number(version) !== policy.version) return STALE_PLAN;
  if (event === 'started') return { running: true, known: state.shardIds };
  if (event === 'finished') return { running: false };
  if (event !== 'placed') return MALFORMED;
  const placed = new Set(parseSlots(slots));
  return { placements: policy.placements.filter(({ slot }) => !placed.has(slot)) };
}

function adoptPolicy(state: SlotState, [text = '']: Args): Reply {
  if (!isPolicy(text)) return MALFORMED;
  const policy = JSON.parse(text) as RebalancePolicy;
  if (policy.version > state.rebalance.policy.version) replacePolicy(state, policy);
  return OK;
}

/** `lastAttempt` is the value that the planner saw, which makes a duplicate request fail. */
function startPlannedMigration(state: SlotState, args: Args): Reply {
  const [version, lastAttempt, target = '', slots = ''] = args;
  if (parseSlots(slots) === null) return MALFORMED;
  if (Number(version) !== state.rebalance.policy.version) return STALE_PLAN;
  if (Number(lastAttempt) !== state.lastAttempt) return STALE_PLAN;
  const reply = startMigration(state, target, slots);
  if (!(reply instanceof ErrorReply)) state.leaving = { ...state.leaving!, planned: true };
  return reply;
}

function recordFullTarget(
  { rebalance, leaving }: SlotState,
  [shard = '', needed, at]: Args,
  level: number,
): Reply {
  const target = { shard, count: leaving?.slots.size ?? 0, needed: Number(needed), at: Number(at) };
  if (!isCount(target.needed) || !isCount(target.at)) return MALFORMED;
  const move = rebalance.policy.placements.find(
    ({ slot }) => target.count === 1 && leaving!.slots.has(slot),
  );
  const record: FullTarget =
    level >= SHARD_CONDITION_LEVEL ? { ...target, placement: move?.slot ?? null } : target;
  const others = rebalance.fullTargets.filter(
    (each) => each.shard !== shard || each.placement !== record.placement,
  );
  rebalance.fullTargets = [...others, record];
  return OK;
}

function without<T>(list: readonly T[], item: T): readonly T[] {
  return list.filter((each) => each !== item);
}
