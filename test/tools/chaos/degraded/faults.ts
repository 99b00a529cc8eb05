// The faults of a single member that the drill applies, and what `doctor` must say about each.

import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { injectFault } from '../../../harness/faults.js';
import { IdleConnections } from '../../../harness/idle-connections.js';
import { eventually } from '../../../harness/waiting.js';
import type { ChaosCluster } from '../cluster/chaos-cluster.js';
import type { ChaosNode } from '../cluster/chaos-node.js';

export const OPEN_FILES_MAX = 256;

export interface MemberFault {
  readonly name: string;
  /** Matches the finding about the member. */
  readonly diagnosis: RegExp;
  /** The member may keep leading, because the fault does not affect the other members' clients. */
  readonly mayLead?: boolean;
  readonly onlyFollower?: boolean;
  readonly mayExit?: boolean;
  readonly cutsLinks?: boolean;
  /** Resolves with the repair. The drill itself restarts and resumes nodes, and restores links. */
  apply(victim: ChaosNode, cluster: ChaosCluster): Promise<() => unknown>;
}

const NO_REPAIR = (): void => {};

/** A command of fault-daemon.mjs, and the command that undoes it. */
function injected(command: string, undo: string): MemberFault['apply'] {
  return async (victim) => {
    await injectFault(victim, command);
    return () => injectFault(victim, undo);
  };
}

export const MEMBER_FAULTS: readonly MemberFault[] = [
  {
    name: 'frozen-disk',
    diagnosis: /its disk is frozen/,
    async apply(victim) {
      await injectFault(victim, 'freeze');
      return () => rmSync(`${victim.dataDir}.frozen`);
    },
  },
  { name: 'hanging-syncs', diagnosis: /its disk is stalled/, apply: injected('stall', 'flow') },
  {
    name: 'slow-disk',
    diagnosis: /its disk is slow/,
    apply: injected('slow 350', 'slow 0'),
  },
  { name: 'full-disk', diagnosis: /its disk is full/, apply: injected('full', 'room') },
  {
    name: 'nearly-full-disk',
    diagnosis: /its disk is full/,
    async apply(victim, cluster) {
      // Disk space only limits new mail if there is a backlog.
      const part = 'x'.repeat(2 ** 16);
      for (let i = 0; i < 300; i++) await victim.ask('SET', `backlog:{bodies}:job:${i}:0`, part);
      return injected('free 30000000', 'free 9000000000')(victim, cluster);
    },
  },
  {
    name: 'read-only-disk',
    diagnosis: /its file system is read-only/,
    mayExit: true,
    async apply(victim) {
      await injectFault(victim, 'read-only');
      return NO_REPAIR;
    },
  },
  {
    name: 'deleted-directory',
    diagnosis: /its data directory was deleted/,
    mayExit: true,
    async apply(victim) {
      rmSync(victim.dataDir, { recursive: true });
      return () => victim.end('SIGTERM');
    },
  },
  {
    name: 'no-descriptors',
    diagnosis: /file descriptors/,
    mayLead: true,
    async apply(victim) {
      const leak = new IdleConnections();
      await leak.open(victim.host, victim.port, OPEN_FILES_MAX + 50);
      await eventually('surplus clients are refused', () => leak.refusals.length >= 50);
      assert.equal(await victim.ask('SAVE'), 'OK');
      return () => leak.close();
    },
  },
  {
    name: 'one-way-link',
    diagnosis: /its replication link is down/,
    cutsLinks: true,
    async apply(victim, { nodes, network }) {
      for (const { number } of nodes) network.setPacketLoss(number, victim.number, 1);
      await network.apply();
      return NO_REPAIR;
    },
  },
  {
    name: 'followers-apart',
    diagnosis: /cannot reach node-/,
    onlyFollower: true,
    cutsLinks: true,
    async apply(victim, cluster) {
      const leader = await cluster.leader();
      const follower = cluster.nodes.find((node) => node !== victim && node !== leader)!;
      cluster.network.setPacketLoss(follower.number, victim.number, 1);
      await cluster.network.apply();
      return NO_REPAIR;
    },
  },
  {
    name: 'paused-process',
    diagnosis: /does not answer: .*no answer/,
    async apply(victim) {
      victim.pause();
      return NO_REPAIR;
    },
  },
];
