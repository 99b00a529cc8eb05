// Fences a node whose data is no longer the cluster's: it stops voting and refuses clients, but
// keeps its data. A fence takes effect only once it is on disk, so a restart never undoes one.

import type { Logger } from '../../../observe/logger.js';
import type { Hello } from '../../peer/handshake.js';
import type { FenceCause, FenceState } from '../../storage/stable-state.js';

export interface FenceDeps {
  readonly nodeId: string;
  /** Resolves when the change is durable. */
  readonly save: (change: FenceState) => Promise<void>;
  readonly onChange?: () => void;
  /** Monotonic ms. */
  readonly now: () => number;
  readonly logger: Pick<Logger, 'warn'>;
  readonly fatal: (error: unknown) => void;
}

/** How long `claimedBy` stays set after a handshake. Refused peers redial twice per second. */
const CLAIM_TTL_MS = 5000;

export class Fence {
  /** Undefined unless the node is fenced. */
  cause: FenceCause | undefined;
  readonly #deps: FenceDeps;
  #bootstrapped = false;
  #isSaving = false;
  #claimant = '';
  #claimedAt = Number.NEGATIVE_INFINITY;

  constructor(deps: FenceDeps) {
    this.#deps = deps;
  }

  get isUp(): boolean {
    return this.cause !== undefined;
  }

  /** A member of another cluster that currently lists this node as a member; empty for none. */
  get claimedBy(): string {
    return this.#deps.now() - this.#claimedAt < CLAIM_TTL_MS ? this.#claimant : '';
  }

  /** Takes over the stored state. Call this before the node contacts peers or serves clients. */
  load({ fence, bootstrapped = false }: FenceState): void {
    this.#bootstrapped = bootstrapped;
    if (fence !== undefined) this.#enforce(fence, 'it was fenced before this start');
  }

  /** Records that this node starts a cluster alone, from an empty directory. */
  async noteBootstrap(): Promise<void> {
    await this.#deps.save({ bootstrapped: true });
    this.#bootstrapped = true;
  }

  /** The caller must have authenticated the peer that caused this. */
  raise(cause: FenceCause, reason: string): void {
    if (this.isUp || this.#isSaving) return;
    this.#isSaving = true;
    this.#deps.save({ fence: cause }).then(() => {
      this.#isSaving = false;
      this.#enforce(cause, reason);
    }, this.#deps.fatal);
  }

  /**
   * Handles a member of another cluster that lists this node. If this node bootstrapped alone, it
   * has probably lost its disk and started a duplicate cluster.
   */
  noteClaim({ nodeId, trusted }: Pick<Hello, 'nodeId' | 'trusted'>, isSoleMember: boolean): void {
    const isNew = this.claimedBy === '';
    // The ID may be unauthenticated, and it appears in INFO.
    const member = nodeId.replace(/[^\w.-]/g, '?').slice(0, 64);
    this.#claimant = member;
    this.#claimedAt = this.#deps.now();
    if (trusted && isSoleMember && this.#bootstrapped) {
      this.raise('duplicate', `the cluster of ${member} lists this node as a member`);
    } else if (isNew) {
      this.#deps.logger.warn('Possible split brain: another cluster lists this node as a member', {
        member,
        authenticated: trusted,
        next: 'helios-cli doctor',
      });
    }
  }

  /** Lifts the fence of a duplicate cluster, permanently. */
  async lift(): Promise<void> {
    try {
      await this.#deps.save({ fence: undefined, bootstrapped: false });
    } catch (error) {
      this.#deps.fatal(error);
      throw error;
    }
    this.#bootstrapped = false;
    this.cause = undefined;
    this.#deps.onChange?.();
    this.#deps.logger.warn('An operator lifted the fence');
  }

  #enforce(cause: FenceCause, reason: string): void {
    const { nodeId, logger } = this.#deps;
    this.cause = cause;
    this.#deps.onChange?.();
    if (cause === 'recovery') {
      logger.warn('The cluster was recovered without this node', { reason });
      return;
    }
    if (cause === 'diverged') {
      logger.warn('Fenced: this node has committed writes that the cluster has lost', {
        reason,
        next: 'keep its data directory, and run helios-cli doctor',
      });
      return;
    }
    logger.warn('Fenced: this node started a second cluster', {
      reason,
      next: `helios-cli reset ${nodeId} to rejoin, or helios-cli unfence ${nodeId} to keep this cluster`,
    });
  }
}
