// Administrative operations on this node: reset, unfence and key rotation. Each command must name
// the node, which guards against running it on the wrong one.

import type { AdminOutcome } from '../../peer/admin-codec.js';
import { allMembers } from '../../raft/membership.js';
import { rosterMember } from '../../raft/roster.js';
import type { SupervisionContext } from '../context.js';
import type { Fence } from './fence.js';
import { done, refused } from './leader-requests.js';
import type { Members } from './members.js';

export interface NodeOperationsDeps extends SupervisionContext {
  readonly members: Members;
  readonly fence: Fence;
  /** This node deletes its data and starts again. */
  readonly reset: (reason: string) => void;
  /** Rotates the member key and returns its fingerprint. Null if the operator supplies the key. */
  readonly replaceKey: (() => Promise<string>) | null;
}

/** Delays the reset so that the reply to RAFT.RESET is sent first. */
const RESET_DELAY_MS = 50;

export class NodeOperations {
  readonly #deps: NodeOperationsDeps;
  #isRotating = false;

  constructor(deps: NodeOperationsDeps) {
    this.#deps = deps;
  }

  /** Returns null if `word` is not a local operation. */
  run(word: string, id: string): Promise<AdminOutcome> | null {
    if (word === 'reset') return this.#reset(id);
    if (word === 'unfence') return this.#unfence(id);
    return word === 'rotatekey' ? this.#rotateKey(id) : null;
  }

  async #reset(id: string): Promise<AdminOutcome> {
    const { nodeId, clock, logger, reset } = this.#deps;
    if (id !== nodeId)
      return refused(`this node is ${nodeId}: connect to the node that you want to reset`);
    const others = this.#otherMembers();
    if (others.length > 0) {
      return refused(
        `${nodeId} is a member of a cluster with ${others.join(', ')}: RAFT.REMOVEPEER ${nodeId} first`,
      );
    }
    clock.after(RESET_DELAY_MS, () => {
      // This node may have joined a cluster during the delay, and voted or acknowledged entries.
      if (this.#otherMembers().length === 0) reset('RAFT.RESET');
      else logger.warn('Reset cancelled: this node has become a member', { node: nodeId });
    });
    return done(`${nodeId} deletes its data and waits to be added to a cluster`);
  }

  async #unfence(id: string): Promise<AdminOutcome> {
    const { nodeId, fence } = this.#deps;
    if (id !== nodeId)
      return refused(`this node is ${nodeId}: connect to the node that you want to unfence`);
    if (!fence.isUp) return refused(`${nodeId} is not fenced`);
    if (fence.cause === 'recovery') {
      return refused(
        `the cluster was recovered without ${nodeId}, so this fence is permanent. To use the data, ` +
          'stop the node and run helios-cli restore on its data directory',
      );
    }
    if (fence.cause === 'diverged') {
      return refused(
        `${nodeId} has committed writes that the cluster has lost. helios-cli doctor explains how ` +
          'to keep or discard them',
      );
    }
    await fence.lift();
    return done(`${nodeId} serves its own cluster again`);
  }

  async #rotateKey(id: string): Promise<AdminOutcome> {
    const { nodeId, net, core, replaceKey } = this.#deps;
    if (id !== nodeId)
      return refused(`this node is ${nodeId}: connect to the node that needs a new key`);
    if (replaceKey === null) {
      return refused(
        'this node uses the key in raft.tls_key_file: replace that file and its certificate, then ' +
          'send SIGHUP',
      );
    }
    const known = rosterMember(core.committedMembership.roster, nodeId)?.key ?? '';
    // One rotation at a time: peers accept a new key only if the key they know endorses it.
    if (known !== net.key) return refused('the present key is not known to all members yet');
    if (this.#isRotating) return refused('another rotation is in progress');
    this.#isRotating = true;
    try {
      return done(`key=${await replaceKey()}`);
    } finally {
      this.#isRotating = false;
    }
  }

  /** The other members according to the local log, including uncommitted changes. */
  #otherMembers(): string[] {
    const { core, members, nodeId } = this.#deps;
    const { membership } = core;
    const isIn = core.admission === 'admitted' || rosterMember(membership.roster, nodeId) !== null;
    if (!isIn || members.removed) return [];
    return allMembers(membership).filter((member) => member !== nodeId);
  }
}
