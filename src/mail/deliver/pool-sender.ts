// Chooses the address of a pool from which a message leaves. The addresses of this node are tried
// in turn. If none takes the message, it moves to the job group of another node's address, or waits
// without using an attempt. Mail beyond the budgets of all addresses goes to the overflow pool.

import { isIP } from 'node:net';
import type { Job } from '../../client/jobs/job.js';
import { PACED_MARK, PAUSED_REASON } from '../queue/destination-status.js';
import { isHandedOver } from '../queue/handover-format.js';
import type { MailPayload } from '../queue/queue.js';
import { addressOfGroup, unreservedGroup, withAddress, withPool } from '../queue/source-groups.js';
import { blameOf } from '../reply-causes.js';
import type { MxLookup } from './dns/mx-lookup.js';
import type { PoolMembers } from './handover/pool-members.js';
import { overflowOf, type PoolAddress } from './routing/pools.js';
import type { Destination } from './routing/routing.js';
import {
  type Deferral,
  type DeliveryRequest,
  HANDOVER_MS,
  type Scheduler,
} from './scheduling/scheduler.js';

interface PoolSenderParts {
  readonly pools: ReadonlyMap<string, readonly PoolAddress[]>;
  readonly members: PoolMembers;
  readonly scheduler: Pick<Scheduler, 'pauseOf' | 'noteHandover'>;
  readonly servers: Pick<MxLookup, 'find'>;
  readonly random: () => number;
}

type SendFrom<Tried> = (job: Job, request: DeliveryRequest) => Promise<Tried | Deferral>;

/** How often mail without an address checks whether a node has one. */
const NO_ADDRESS_MS = 5_000;
const SAME_PAUSE_MS = 1_000;

export class PoolSender {
  readonly #parts: PoolSenderParts;

  constructor(parts: PoolSenderParts) {
    this.#parts = parts;
  }

  /** `sendFrom` gets the job with a reason that lists the addresses that have left it. */
  async send<Tried extends { readonly is: 'tried' }>(
    job: Job,
    request: DeliveryRequest,
    pool: string,
    sendFrom: SendFrom<Tried>,
  ): Promise<Tried | Deferral> {
    const { pools } = this.#parts;
    const overflow = overflowOf(pools.get(pool));
    if (overflow === undefined) return this.#sendFromPool(job, request, pool, sendFrom);
    const hasMessage = (name: string) =>
      pools.get(name)?.some(({ address }) => address === addressOfGroup(job.group));
    // Greylisting expects a retry from the same address, but a refused address is not worth one.
    const stays =
      hasMessage(overflow) &&
      !hasMessage(pool) &&
      blameOf({ code: 0, reason: job.reason }) !== 'address';
    const fromPool = () => this.#sendFromPool(job, { ...request, claim: job.id }, pool, sendFrom);
    const fromOverflow = () => this.#sendFromPool(job, request, overflow, sendFrom);
    const first = await (stays ? fromOverflow() : fromPool());
    if (first.is === 'tried' || first.pauseMs === 0) return first;
    if (!stays && !first.isOverBudget) return first;
    const second = await (stays ? fromPool() : fromOverflow());
    return second.is === 'tried' || second.pauseMs === 0 ? second : earliestOf([first, second]);
  }

  async #sendFromPool<Tried extends { readonly is: 'tried' }>(
    leased: Job,
    request: DeliveryRequest,
    pool: string,
    sendFrom: SendFrom<Tried>,
  ): Promise<Tried | Deferral> {
    const { members, scheduler } = this.#parts;
    const { refusedFrom = [], envelope, rewrittenFrom } = (leased.payload as MailPayload).facts;
    const sender = rewrittenFrom ?? envelope.from;
    const usable = await this.#ofServersVersion(this.#parts.pools.get(pool) ?? [], request.to);
    const sources = await this.#sourcesOf(leased, usable, pool);
    const absentSources = usable.flatMap((one) => (sources.includes(one) ? [] : one.address));
    const pauses: Deferral[] = [];
    let job = leased;
    let atLimit: Deferral | undefined;
    const hasQuickTurn = (): boolean => atLimit?.group.includes(PACED_MARK) === false;
    const pathFrom = (source: PoolAddress): DeliveryRequest => ({
      ...request,
      to: sentFrom({ ...request.to, pool, absentSources }, source, sources),
      job: request.job && job,
    });
    for (const source of sources) {
      const { address } = source;
      const path = pathFrom(source);
      if (!members.isLocal(address)) {
        if (hasQuickTurn() || refusedFrom.includes(address) || isHandedOver(job, address)) continue;
        const pause = await scheduler.pauseOf(path, sender);
        if (pause === null) return { ...moveTo(job, address), avoidMs: HANDOVER_MS };
        pauses.push(pause);
        continue;
      }
      const sent = await sendFrom(job, path);
      if (sent.is === 'tried') return sent;
      // It has grown too old in the backlog of a rate, and must not join that of another address.
      if (request.isLastAttempt && sent.pauseMs > 0 && !sent.isOverBudget) return sent;
      if (sent.handover) job = { ...job, reason: scheduler.noteHandover(job, sent, address) };
      else if (sent.pauseMs > 0) pauses.push(sent);
      else if (!hasQuickTurn()) atLimit = { ...sent, jobReason: job.reason };
      // Otherwise a backlog would move back and forth between the groups.
      if (atLimit !== undefined && address === addressOfGroup(job.group)) break;
    }
    if (atLimit !== undefined) return atLimit;
    if (pauses.length > 0) return earliestOf(pauses);
    // Each address has left the message to the others, so the next one that gets it has to try.
    const next = sources.find(({ address }) => !refusedFrom.includes(address)) ?? sources[0];
    if (next !== undefined) return { ...moveTo(job, next.address), restMs: HANDOVER_MS };
    if (request.claim === undefined) return this.#waitForAddress(job, pool);
    // Only the mail within the budget waits for an address.
    for (const source of usable) {
      const pause = await scheduler.pauseOf(pathFrom(source), sender);
      if (!pause?.isOverBudget) return this.#waitForAddress(job, pool);
      pauses.push(pause);
    }
    return pauses.length > 0 ? earliestOf(pauses) : this.#waitForAddress(job, pool);
  }

  /** The addresses that running nodes have, in the order to try them. */
  async #sourcesOf(job: Job, usable: readonly PoolAddress[], pool: string): Promise<PoolAddress[]> {
    const { members, random } = this.#parts;
    const isLocal = ({ address }: PoolAddress): boolean => members.isLocal(address);
    const remote = usable.every(isLocal) ? [] : await members.remoteAddresses(pool);
    // Greylisting expects a retry from the same address. A budget grows only if it is used.
    const rankOf = (one: PoolAddress): number =>
      one.address === addressOfGroup(job.group) ? 0 : (isLocal(one) ? 1 : 3) + Number(!one.warmsUp);
    return usable
      .filter((one) => isLocal(one) || remote.includes(one.address))
      .map((one) => ({ one, rank: rankOf(one) + random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ one }) => one);
  }

  /** Drops the addresses of an IP version that the preferred server does not have. */
  async #ofServersVersion(
    all: readonly PoolAddress[],
    to: Destination,
  ): Promise<readonly PoolAddress[]> {
    if (new Set(all.map(({ address }) => isIP(address))).size < 2) return all;
    // The delivery repeats a failed lookup, and reports its error.
    const found = await this.#parts.servers.find({ ...to, sourceAddresses: [] }).catch(() => []);
    const preferred = found.filter(({ name }) => name === found[0]?.name);
    const versions = preferred.map(({ address }) => isIP(address));
    return found.length === 0 ? all : all.filter(({ address }) => versions.includes(isIP(address)));
  }

  async #waitForAddress(job: Job, pool: string): Promise<Deferral> {
    const { pools, members } = this.#parts;
    const group = withPool(unreservedGroup(job.group), pool);
    const isKnownToOthers = !pools.has(pool) && (await members.remoteAddresses(pool)).length > 0;
    if (isKnownToOthers)
      return { is: 'wait', group, pauseMs: 0, reason: job.reason, avoidMs: HANDOVER_MS };
    const why = pools.has(pool)
      ? `no running node has a usable address of the pool ${pool}`
      : `the pool ${pool} is not defined on this node, and no other node can send its mail`;
    const reason = `${PAUSED_REASON}4.3.5 ${why}`;
    return { is: 'wait', group, pauseMs: NO_ADDRESS_MS, reason, parking: [`pool:${pool}`] };
  }
}

function sentFrom(to: Destination, source: PoolAddress, all: readonly PoolAddress[]): Destination {
  const otherSources = all.filter((one) => one !== source).map(({ address }) => address);
  return { ...to, source, otherSources, sourceAddresses: [source.address], helo: source.heloName };
}

function moveTo({ group, reason }: Job, address: string): Deferral {
  const target = withAddress(unreservedGroup(group), address);
  return { is: 'wait', group: target, pauseMs: 0, reason, jobReason: reason };
}

/** Parking under all names stops the release of the other lists (lua/requeue.lua). */
function earliestOf(pauses: readonly Deferral[]): Deferral {
  const shortestMs = Math.min(...pauses.map(({ pauseMs }) => pauseMs));
  // A message keeps its address among nearly equal pauses, since each new reason is logged.
  const first = pauses.find(({ pauseMs }) => pauseMs < shortestMs + SAME_PAUSE_MS)!;
  const parking = [...new Set([first, ...pauses].flatMap((one) => one.parking ?? []))];
  const isOverBudget = pauses.every((one) => one.isOverBudget);
  return { ...first, parking: first.parking && parking, isOverBudget };
}
