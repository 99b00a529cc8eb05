// Runs rebalances in the background. The coordinator is the leader of the shard that owns slot 0.
// In each round it surveys the shards and asks one source to start one migration. It keeps nothing
// between rounds, so a failover or a migration of slot 0 only changes who runs the next round.

import { formatSlots } from '../../../../base/protocol/key-slot.js';
import type { PlannedMigration } from '../../../../base/reports/rebalance-plan.js';
import { pause, settledWithin } from '../../../../platform/time/deadline.js';
import { hasWork, wantsBalance } from '../../../machine/sharding/rebalance-state.js';
import { COMMON_SLOT } from '../../../machine/sharding/slot-state.js';
import { OK, type Reply } from '../../../resp/reply.js';
import type { ShardsHost } from '../host.js';
import { ANSWER_MS_MAX, RefusedError, sanitizeErrorMessage } from '../link.js';
import type { ShardTasks } from '../tasks.js';
import { nextStep, unavailableReason } from './next-step.js';
import { ShardReporter } from './shard-report.js';
import { type Survey, surveyShards } from './survey.js';

/** The delay between two surveys while a migration is in progress. */
const POLL_MS = 200;
/** An operator's request is retried this often while slot 0 changes owner. */
const RETRY_MS = 100;
const RETRIES = 30;

export class Rebalancer {
  readonly reporter: ShardReporter;
  readonly #host: ShardsHost;
  readonly #tasks: ShardTasks;
  /** By shard: the policy version that it has confirmed to this node. */
  readonly #ackedVersions = new Map<string, number>();

  constructor(host: ShardsHost, tasks: ShardTasks) {
    this.#host = host;
    this.#tasks = tasks;
    this.reporter = new ShardReporter(host);
    host.slots.onChange(() => {
      for (const shard of this.#ackedVersions.keys()) {
        if (host.slots.map?.shards.has(shard) !== true) this.#ackedVersions.delete(shard);
      }
    });
  }

  survey(): Promise<Survey> {
    return surveyShards(this.#host, this.reporter);
  }

  /** The leader of every shard calls this regularly. */
  tick(): void {
    const { slots } = this.#host;
    const { policy } = slots.rebalance;
    // Every shard passes the policy on, so that a restored owner of slot 0 catches up too.
    for (const shard of slots.map!.shards.keys()) {
      if (this.#lacksPolicy(shard))
        this.#tasks.attempt('policy', shard, () => this.#sendPolicy(shard));
    }
    if (!slots.owns(COMMON_SLOT) || policy.paused || !hasWork(policy, slots.shardIds)) return;
    this.#tasks.attempt('rebalance', slots.self, () => this.#runRound());
  }

  /** Changes the policy for an operator, at any node, and sends it to the available shards. */
  async request(change: readonly string[]): Promise<void> {
    const host = this.#host;
    if (host.slots.map === null) {
      await this.apply(change);
      return;
    }
    const { shards } = await this.survey();
    const owner = shards.find(({ slots }) => slots[0] === COMMON_SLOT);
    if (owner?.report === null) throw new RefusedError(`CLUSTERDOWN ${unavailableReason(owner)}`);
    const policy = await this.#changeAtOwner(change);
    const available = shards.filter(({ report }) => report !== null);
    const sent = Promise.allSettled(available.map(({ id }) => this.#send(id, 'adopt', policy)));
    await settledWithin(host.server.clock, sent, ANSWER_MS_MAX);
  }

  /** Clears the removal mark of a shard that an operator has added again. Never rejects. */
  async readmit(shard: string): Promise<void> {
    const { slots, logger } = this.#host;
    if (!slots.rebalance.policy.draining.includes(shard)) return;
    await this.request(['undrain', shard]).catch((error: unknown) => {
      logger.warn('The added shard is still marked for removal', {
        shard,
        error: sanitizeErrorMessage(error),
      });
    });
  }

  /** Writes a step of machine/sharding/rebalance-changes.ts to this shard's log. */
  async apply(step: readonly string[]): Promise<Reply> {
    if (step[0] === 'migrate' && this.#host.server.group.machine.imports.status !== null) {
      throw new RefusedError('ERR an import is in progress');
    }
    return this.#host.write('rebalance', ...step);
  }

  /** Resolves with the new policy as JSON. */
  async #changeAtOwner(change: readonly string[]): Promise<string> {
    const { slots, server } = this.#host;
    for (let attempt = 1; ; attempt++) {
      const owner = slots.map?.ownerOf(COMMON_SLOT) ?? '';
      if (owner === '') throw new RefusedError('CLUSTERDOWN slot 0 has no owner');
      try {
        return String(await this.#send(owner, ...change));
      } catch (error) {
        if (!(error instanceof RefusedError)) {
          throw new RefusedError(
            `UNKNOWN the owner of slot 0 did not reply: ${sanitizeErrorMessage(error)}`,
          );
        }
        if (error.code !== 'TRYAGAIN' || attempt === RETRIES) throw error;
      }
      await pause(server.clock, RETRY_MS);
    }
  }

  #send(shard: string, ...step: readonly string[]): Promise<Reply> {
    const host = this.#host;
    return shard === host.slots.self ? this.apply(step) : host.ask(shard, 'BALANCER', ...step);
  }

  #lacksPolicy(shard: string): boolean {
    return (this.#ackedVersions.get(shard) ?? 0) < this.#host.slots.rebalance.policy.version;
  }

  async #sendPolicy(shard: string): Promise<void> {
    const { policy } = this.#host.slots.rebalance;
    await this.#send(shard, 'adopt', JSON.stringify(policy));
    this.#ackedVersions.set(shard, policy.version);
  }

  /** Rejects if the rebalance is blocked. ShardTasks then backs off and reports the reason. */
  async #runRound(): Promise<void> {
    const survey = await this.survey();
    const { policy, shards } = survey;
    if (policy.paused) return;
    const record = (...event: readonly string[]): Promise<Reply> =>
      this.apply(['progress', String(policy.version), ...event]);
    const ids = shards.map(({ id }) => id);
    if (wantsBalance(policy, ids) && ids.some((id) => !policy.known.includes(id))) {
      await record('started');
      if (!policy.running) this.#logAndAudit('Rebalance started automatically');
      return;
    }
    const step = nextStep(survey);
    switch (step.kind) {
      case 'blocked':
        throw new Error(step.problem);
      case 'wait':
        return pause(this.#host.server.clock, POLL_MS);
      case 'migrate':
        return this.#startMigration(survey, step.migration);
      case 'placed':
        await record('placed', formatSlots(step.slots));
        return;
      case 'done':
        await record('finished');
        if (policy.running) this.#logAndAudit('Rebalance finished');
    }
  }

  async #startMigration(
    { policy, shards }: Survey,
    { from, to, slots }: PlannedMigration,
  ): Promise<void> {
    const source = shards.find(({ id }) => id === from)!.report!;
    if (source.policy.version < policy.version) await this.#sendPolicy(from);
    const fence = [String(policy.version), String(source.lastAttempt)];
    await this.#send(from, 'migrate', ...fence, to, formatSlots(slots));
  }

  #logAndAudit(event: string): void {
    const { server, logger } = this.#host;
    logger.info(event);
    server.onAction({ user: server.group.machine.users.node, remote: 'rebalancer' }, [event], OK);
  }
}
