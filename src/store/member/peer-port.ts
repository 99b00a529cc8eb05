// Handles what arrives over the links to other members. A node listens before it runs a group, so
// that a member can contact it (boot/contact.ts) or a cluster can ask it to join.

import { isLoopback, splitHostPort } from '../../base/addresses/host-port.js';
import { FLOOR_LEVEL } from '../../base/feature-levels.js';
import { fitnessOf } from '../../base/protocol/conditions.js';
import type { Logger } from '../../observe/logger.js';
import type { AcceptedLink } from '../peer/acceptor.js';
import type { ControlFrame } from '../peer/control-frames.js';
import { FrameKind } from '../peer/frame.js';
import {
  type AuthenticatedPeer,
  type HandshakeRefusal,
  type Hello,
  refusalOf,
} from '../peer/handshake.js';
import type { LinkEvents } from '../peer/links.js';
import type { ForwardedBatch } from '../peer/proposal-codec.js';
import type { PeerMessage } from '../peer/raft-codec.js';
import { allMembers } from '../raft/membership.js';
import { announceHistory, checkHistory } from '../replica/history-check.js';
import type { Fence } from '../supervision/membership/fence.js';
import {
  answerJoin,
  answerLatePeer,
  isClaim,
  type JoinAnswer,
  type LocalJoinState,
} from '../supervision/membership/join-answer.js';
import { levelRefusal } from '../supervision/membership/level-offer.js';
import {
  type PeerCheck,
  protectedModeRefusal,
  untrusted,
} from '../supervision/membership/peer-check.js';
import { asksToWipe } from '../supervision/membership/returning-member.js';
import type { TimelineGuard } from '../supervision/membership/timeline-guard.js';
import type { MemberComponents } from './assemble.js';
import type { Contact } from './boot/contact.js';

export interface PeerPortDeps {
  readonly nodeId: string;
  readonly peerCheck: PeerCheck;
  readonly timelines: TimelineGuard;
  readonly fence: Fence;
  /** True if a cluster secret or a CA is configured. */
  readonly requiresCredentials: () => boolean;
  readonly isProtectedMode: () => boolean;
  readonly logger: Logger;
  /** Discards this node's data and membership, so that it can join a cluster. */
  readonly leaveCluster: (reason: string) => void;
}

export class PeerPort implements LinkEvents {
  /** Set while this node waits for an invitation. */
  contact: Contact | null = null;
  /** Null until this node runs a group. */
  running: MemberComponents | null = null;
  readonly #deps: PeerPortDeps;

  constructor(deps: PeerPortDeps) {
    this.#deps = deps;
  }

  onMessage(message: PeerMessage): void {
    const { running } = this;
    if (running === null || running.supervisor.capacities.outgrown || running.directory.isDeleted)
      return;
    const { timelines, fence } = this.#deps;
    // A fenced node must not help the other lost members to form a quorum.
    if (fence.isUp) return;
    // Until the recovery is in its log, this node would count votes by the old membership.
    const isVote = message.type === 'preVoteResponse' || message.type === 'voteResponse';
    if (isVote && timelines.isPending) return;
    const { replica, core } = running;
    replica.timers.catchUp();
    running.readPath.updateLeaseClock();
    running.leaderWatch.silentTicks = 0;
    core.step(message);
    if (message.type === 'readIndex') running.thrift.noteFollowerUse();
    const isForReads =
      message.type === 'readIndex' || (message.type === 'heartbeat' && message.readRound > 0);
    const isKeepAlive = message.type === 'heartbeatResponse' && !running.reads.isPending;
    const mayCompleteQuorum = message.type === 'appendResponse' || message.type === 'announcement';
    if (isForReads || isKeepAlive) replica.flushImmediately();
    else if (mayCompleteQuorum) replica.afterAcknowledgement();
    else replica.schedule();
  }

  onProposal(from: string, proposal: ForwardedBatch): void {
    // A fenced sole voter could still commit the writes of its read replicas.
    if (this.#mustKeepFiles) return;
    this.running?.writes.onProposal(from, proposal);
    this.running?.replica.schedule();
  }

  onControlFrame(from: string, { kind, value }: ControlFrame): void {
    const { running } = this;
    if (running === null) return;
    const { replica } = running;
    switch (kind) {
      case FrameKind.proposeNack:
        running.writes.onNack(value);
        replica.schedule();
        break;
      case FrameKind.proposalExpired:
        running.writes.onProposalExpired(from, value);
        break;
      case FrameKind.digest:
        running.integrity.onDigest(from, value);
        replica.schedule();
        break;
      case FrameKind.snapshotWanted:
        running.served.sendForRebuild(from, value);
        break;
      case FrameKind.diskState:
        running.supervisor.health.onReport(from, value);
        running.core.notePeerHealth(from, fitnessOf(value.conditions).dependable);
        running.supervisor.diskMonitor.checkGroupSpace();
        break;
      case FrameKind.termHistory:
        if (this.#mustKeepFiles) break;
        checkHistory(running, from, value);
        replica.schedule();
        break;
      case FrameKind.subscribers:
        running.subscribers.onPeer(from, value);
        break;
      case FrameKind.clockProbe:
        running.clocks.onQuestion(from, value);
        replica.flushImmediately();
        break;
      case FrameKind.clockAnswer:
        running.clocks.onAnswer(from, value);
        // A sleeping replica needs no turn: only a new leader, which is awake, waits for answers.
        if (!replica.timers.asleep) replica.schedule();
        break;
      case FrameKind.adminRequest:
        void running.supervisor.administration.onRequest(from, value);
        break;
      case FrameKind.adminResponse:
        running.supervisor.administration.onResponse(value);
        break;
      default:
        kind satisfies never;
    }
  }

  onLiveness(from: string, term: number): void {
    this.running?.replica.timers.catchUp();
    this.running?.core.noteLiveness(from, term);
    this.running?.replica.schedule();
  }

  onBulkFrame(link: AcceptedLink, kind: number, body: Buffer): void {
    if (this.running?.supervisor.capacities.outgrown || this.#mustKeepFiles) link.close();
    else this.running?.loader.receiver.onFrame(link, kind, body);
  }

  onBulkClose(link: AcceptedLink): void {
    this.running?.loader.receiver.onClose(link);
  }

  onUp({ nodeId }: AuthenticatedPeer): void {
    const { running } = this;
    this.#deps.peerCheck.refusals.delete(nodeId);
    if (running === null) return;
    running.supervisor.members.stopping.delete(nodeId);
    announceHistory(running, [nodeId]);
    running.integrity.onLinkUp(nodeId);
    running.supervisor.health.onLinkUp();
    running.subscribers.onLinkUp(nodeId);
    running.replica.timers.stayAwake();
    running.clocks.ask(nodeId);
    if (nodeId === running.core.leader) running.writes.resend(0);
    running.replica.schedule();
  }

  onDown(nodeId: string, way: 'in' | 'out'): void {
    const { running } = this;
    if (running === null) return;
    // The peer resends this state only when it reconnects, so keep it while the inbound link is up.
    if (way === 'in') {
      running.supervisor.health.onLinkDown(nodeId);
      running.subscribers.onLinkDown(nodeId);
    }
    running.replica.timers.catchUp();
    running.replica.timers.stayAwake();
    running.core.linkDown(nodeId);
    running.supervisor.administration.linkDown(nodeId);
    running.replica.schedule();
  }

  onUnreachable(nodeId: string): void {
    this.running?.core.unreachable(nodeId);
    this.running?.replica.schedule();
  }

  onRefused(nodeId: string, { code, reason }: HandshakeRefusal, key: string): void {
    this.#deps.peerCheck.refusals.set(nodeId, reason);
    // Trust the refusal only if it comes with the member's key: another node may have its address.
    if (!this.#deps.peerCheck.hasKey(nodeId, key)) return;
    if (code === 'removed') this.running?.supervisor.members.noteRemoved();
    else if (code === 'superseded') this.#deps.fence.raise('recovery', reason);
  }

  onNotice(text: string): void {
    this.#deps.logger.warn(text);
  }

  isKnown(member: AuthenticatedPeer): boolean {
    return this.#deps.peerCheck.isKnown(member);
  }

  checkMember(member: AuthenticatedPeer): HandshakeRefusal | null {
    return this.#deps.peerCheck.check(member);
  }

  checkHello(hello: Hello, remote: string): HandshakeRefusal | null {
    const { running } = this;
    if (this.#isProtectedFrom(remote) && this.#isUpForRecruitment(hello)) {
      return protectedModeRefusal(this.#deps.nodeId);
    }
    const mayLeave = hello.trusted || !this.#deps.requiresCredentials();
    if (hello.kind === 'join' && !mayLeave) return untrusted(hello, this.#deps.nodeId);
    if (hello.kind === 'join' && hello.level < FLOOR_LEVEL) return levelRefusal(hello, 0);
    if (hello.kind === 'join' && running !== null) {
      if (this.#mustWipe(hello, running)) {
        this.#deps.leaveCluster('the cluster that removed this node is adding it again');
        return refusalOf(`${this.#deps.nodeId} is discarding its outdated data; retry`, 'again');
      }
      const answer = answerJoin(hello, this.#joinState(running));
      if (answer.refusal !== null) return this.#applyJoinAnswer(answer);
      const rival = running.supervisor.formation.invite(hello.clusterId);
      return rival === ''
        ? null
        : refusalOf(`cluster ${rival} is already adding this node`, 'again');
    }
    const refusal = this.#deps.peerCheck.checkHello(hello);
    if (refusal === null) this.contact?.offer(hello);
    if (refusal === null || running === null || refusal.cause === 'version') return refusal;
    const self = this.#joinState(running);
    const answer = mayLeave ? answerLatePeer(hello, self) : null;
    if (!answer?.leave && isClaim(hello, self)) {
      // An operator who recovered this node has chosen its data.
      const isRecovered = this.#deps.timelines.current !== undefined;
      this.#deps.fence.noteClaim(hello, self.alone && !isRecovered);
    }
    if (answer?.refusal?.code === 'again') return this.#applyJoinAnswer(answer);
    const applied = mayLeave ? running.supervisor.applicants.refused(hello) : null;
    return answer?.refusal ?? applied ?? refusal;
  }

  /** Without a cluster secret or a CA, protected mode trusts only this machine. */
  #isProtectedFrom(remote: string): boolean {
    const { isProtectedMode, requiresCredentials } = this.#deps;
    return isProtectedMode() && !requiresCredentials() && !isLoopback(splitHostPort(remote).host);
  }

  /** True if this node would form or join a cluster with the peer, whatever key the peer has. */
  #isUpForRecruitment(hello: Hello): boolean {
    const { peerCheck } = this.#deps;
    if (!peerCheck.hasCluster) return peerCheck.invitedBy === null;
    if (this.running === null) return false;
    const self = this.#joinState(this.running);
    return self.alone && !self.hasData && hello.clusterId !== self.clusterId;
  }

  #mustWipe(hello: Hello, running: MemberComponents): boolean {
    const { peerCheck, fence } = this.#deps;
    const isAuthentic = hello.trusted || peerCheck.hasKey(hello.nodeId, hello.key);
    // The log can name the cluster before its ID is stored.
    const { clusterId } = this.#joinState(running);
    const self = { ...running.supervisor.members.identity(), clusterId };
    return isAuthentic && !fence.isUp && asksToWipe(hello, self);
  }

  /** True if neither writes nor a snapshot may change this node's data. */
  get #mustKeepFiles(): boolean {
    return this.#deps.fence.isUp || this.running?.directory.isDeleted === true;
  }

  #applyJoinAnswer({ refusal, leave }: JoinAnswer): HandshakeRefusal | null {
    const reason = 'a cluster lists this node as a member, and its own cluster is empty';
    if (leave) this.#deps.leaveCluster(reason);
    return refusal;
  }

  #joinState({ core, node, supervisor }: MemberComponents): LocalJoinState {
    const { nodeId, peerCheck } = this.#deps;
    const members = allMembers(core.membership);
    return {
      nodeId,
      clusterId: peerCheck.clusterId || core.membership.roster.clusterId,
      admission: core.admission,
      alone: members.length === 1 && members[0] === nodeId,
      hasData: node.hasData,
      awaits: (id) => supervisor.expansion.awaits(id),
    };
  }
}
