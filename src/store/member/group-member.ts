// The lifecycle of one Raft member: it opens the directories and the peer port, determines the
// members, runs the group, and shuts it down. assemble.ts constructs the components.

import { OperationalError } from '../../base/errors.js';
import { FLOOR_LEVEL } from '../../base/feature-levels.js';
import { formatEndpoint } from '../../config/endpoint.js';
import { DiskError, isDiskFull } from '../../platform/files/disk-fault.js';
import { listenOrExplain } from '../../platform/network/listen.js';
import { MissingValueError } from '../base/value-storage.js';
import type { MemberIdentity } from '../peer/handshake.js';
import type { DiskFailure } from '../peer/health-codec.js';
import { PeerLinks } from '../peer/links.js';
import { PeerNet } from '../peer/peer-net.js';
import { waitUntil } from '../platform/wait-until.js';
import { allMembers, membershipOf } from '../raft/membership.js';
import { rosterMember } from '../raft/roster.js';
import { estimateDiskCapacity } from '../replica/capacity.js';
import type { Group } from '../replica/group.js';
import { decodeEntry } from '../replica/writes/core-entry.js';
import type { Config } from '../settings/load.js';
import type { LogStore } from '../storage/log-store.js';
import { Fence } from '../supervision/membership/fence.js';
import { formatMembers, formatRoster } from '../supervision/membership/member-addresses.js';
import { PeerCheck } from '../supervision/membership/peer-check.js';
import { type GuardedLog, TimelineGuard } from '../supervision/membership/timeline-guard.js';
import { assemble, type MemberComponents, type RunOptions } from './assemble.js';
import { Contact } from './boot/contact.js';
import { forgetKey, type MemberSecurity, readSecurity, replaceKey } from './boot/member-key.js';
import { MemberMark } from './boot/member-mark.js';
import { newestMembership, type OpenedMember, openMember } from './boot/open-member.js';
import {
  type OutdatedMembersDeps,
  refuseFirstRelease,
  refuseOutdatedMembers,
} from './boot/outdated-members.js';
import { SeedNodes, seeksCluster } from './boot/seed-nodes.js';
import { configuredMembers, type SettledMembers, settleMembers } from './boot/settle-members.js';
import { SpaceWait } from './boot/space-wait.js';
import { tickMsOf } from './boot/start-core.js';
import { PeerPort } from './peer-port.js';
import { ServerPort } from './server-port.js';

/** A request to restart in-process. */
export interface RestartRequest {
  readonly reason: string;
  /**
   * `forget`: leave the cluster and wait to be added to one. `rejoin`: return to the same cluster
   * as a learner with a new UUID. Both discard the data. `reload`: keep the files, and load them.
   */
  readonly kind: 'forget' | 'rejoin' | 'reload';
}

/** `fatal` exits the process. */
export interface GroupMemberOptions extends RunOptions {
  /** Rejects if a client port is unavailable. Called before this node contacts any peer. */
  readonly checkPorts: () => Promise<void>;
  /** Whether protected mode covers the Raft port. CONFIG SET can change that. */
  readonly isProtectedMode: () => boolean;
  /** Calls abandon(), then starts another member on the same directories. */
  readonly restart: (order: RestartRequest) => void;
}

const TRANSFER_WAIT_MS_MIN = 1000;
const ACCEPTED_WRITES_MS_MAX = 2000;
const DRAIN_MS_MAX = 5000;
const COMMIT_MS_MAX = 2000;
/** How long a member with a failed disk tries to tell its peers. This delays the failover. */
const ANNOUNCE_MS_MAX = 250;
const NO_MEMBERS = membershipOf([], []);

/** True if this node has neither joined a cluster nor started to form one. */
function hasNoCluster({ admission, members, entries, snapshot }: OpenedMember): boolean {
  const isEmpty = entries.length === 0 && snapshot === null;
  return isEmpty && (members.length === 0 || admission === 'joining');
}

function bootstrapsAlone(
  { entries, snapshot }: OpenedMember,
  settled: SettledMembers | null,
): boolean {
  const isEmpty = entries.length === 0 && snapshot === null;
  return isEmpty && settled?.members.length === 1 && !settled.joining;
}

function diskFailureOf(error: OperationalError): DiskFailure {
  if (error instanceof DiskError && error.errno === 'ENOENT') return 'directory-deleted';
  // LevelDB reports system errors only as text.
  return /EROFS|Read-only file system/.test(error.message) ? 'disk-read-only' : 'disk-error';
}

export class GroupMember {
  readonly spaceWait: SpaceWait;
  readonly #options: GroupMemberOptions;
  readonly #peerPort: PeerPort;
  readonly #peerCheck: PeerCheck;
  readonly #timelines: TimelineGuard;
  readonly #fence: Fence;
  readonly #memberMark: MemberMark;
  #openedMember: OpenedMember | null = null;
  #security: MemberSecurity | null = null;
  #net: PeerNet | null = null;
  #links: PeerLinks | null = null;
  #seeds: SeedNodes | null = null;
  #group: ServerPort | null = null;
  #stopping = false;
  #waitsForDiskSpace = true;
  /** Resolves with false if the disk is too full to finish the log during shutdown. */
  readonly #outOfDiskSpace: Promise<boolean>;
  #abandonLogFlush: () => void = () => {};
  #isAnnouncingFailure = false;

  constructor(options: GroupMemberOptions) {
    const { config, platform, logger, restart } = options;
    const { clock } = platform;
    const requiresCredentials = (): boolean => this.#net?.requiresCredentials ?? true;
    const nodeId = config.raftNodeId;
    this.#options = options;
    this.spaceWait = new SpaceWait(options);
    this.#outOfDiskSpace = new Promise((resolve) => {
      this.#abandonLogFlush = () => resolve(false);
    });
    this.#memberMark = new MemberMark(config, platform.disk, logger.child('raft'));
    this.#fence = new Fence({
      nodeId,
      save: (change) => this.#openedMember!.stable.saveFence(this.#openedMember!.uuid, change),
      onChange: () => this.components?.supervisor.health.refresh(),
      now: () => clock.monotonic(),
      logger: logger.child('raft'),
      fatal: (error) => this.#handleFatalError(error),
    });
    this.#timelines = new TimelineGuard({
      nodeId,
      uuid: () => this.#openedMember!.uuid,
      log: () => this.#guardedLog(),
      closeLinks: () => this.#links?.recheck(() => false),
      fence: (reason) => this.#fence.raise('recovery', reason),
      resync: (reason) => {
        // A node that is still starting resynchronizes when the peer dials again.
        if (this.components !== null) restart({ reason, kind: 'rejoin' });
      },
      now: () => clock.monotonic(),
      logger: logger.child('raft'),
    });
    this.#peerCheck = new PeerCheck({
      nodeId,
      timelines: this.#timelines,
      membership: () => this.components?.core.membership ?? NO_MEMBERS,
      committed: () => this.components?.core.committedMembership ?? NO_MEMBERS,
      requiresCredentials,
      now: () => clock.monotonic(),
    });
    this.#peerPort = new PeerPort({
      nodeId,
      peerCheck: this.#peerCheck,
      timelines: this.#timelines,
      fence: this.#fence,
      requiresCredentials,
      isProtectedMode: options.isProtectedMode,
      logger: logger.child('peer'),
      leaveCluster: (reason) => restart({ reason, kind: 'forget' }),
    });
  }

  /** Null until the Raft group has started. */
  get components(): MemberComponents | null {
    return this.#peerPort.running;
  }

  /**
   * Resolves with the running group, or null if stop() was called first. Rejects with an
   * OperationalError if the operator must act.
   */
  async start(): Promise<Group | null> {
    const { config, logger, platform, profile } = this.#options;
    await refuseFirstRelease(this.#upgradeCheck);
    const opened = await this.spaceWait.retry(
      () => this.#openWhenQueueFits(),
      () => this.#stopping,
    );
    if (opened === null) return null;
    this.#openedMember = opened;
    // The volume can be measured only now that the directory exists.
    Object.assign(profile, { diskCapacity: String(estimateDiskCapacity(config, platform.disk)) });
    this.#fence.load(await opened.stable.load());
    await this.#memberMark.open(hasNoCluster(opened) && opened.members.length === 0);
    await opened.space.start();
    await this.#options.checkPorts();
    const links = await this.#openLinks(opened);
    await this.#refuseOutdatedMembers(opened);
    if (this.#stopping) return null;
    if (config.raftEnabled) {
      await listenOrExplain(config.raftAddr, '-raft-addr', (at) => links.listen(at));
    }
    if (seeksCluster(config) && hasNoCluster(opened)) this.#seeds = this.#askSeeds();
    const settled = await settleMembers(opened, config, logger, {
      wasMember: this.wasMember,
      awaitContact: () => this.#awaitContact(),
    });
    if (!settled?.joining) this.#seeds?.stop();
    if (config.raftEnabled && bootstrapsAlone(opened, settled)) await this.#fence.noteBootstrap();
    if (settled === null || this.#stopping) return null;
    const components = this.#assemble(opened, settled);
    opened.entries = [];
    this.#peerPort.running = components;
    this.#group = new ServerPort(components);
    components.supervisor.members.updateLinks();
    components.replica.start();
    return this.#group;
  }

  get #upgradeCheck(): OutdatedMembersDeps {
    const { config, platform, logger } = this.#options;
    return { config, platform, logger: logger.child('raft'), isCancelled: () => this.#stopping };
  }

  async #refuseOutdatedMembers(opened: OpenedMember): Promise<void> {
    const level = newestMembership(opened)?.roster.level ?? FLOOR_LEVEL;
    if (level >= FLOOR_LEVEL) return;
    // A higher level in the greeting could make an older leader raise the cluster's level.
    const self = { ...this.#identity(), level };
    await refuseOutdatedMembers(this.#upgradeCheck, opened.members, self, this.#net!);
  }

  /** Retries while replay needs a mail body that does not fit. Null if the node stops first. */
  async #openWhenQueueFits(): Promise<OpenedMember | null> {
    const { logger, limits, reloadBackoff } = this.#options;
    for (;;) {
      if (reloadBackoff.isWaiting) {
        await reloadBackoff.wait(() => this.#stopping);
        if (this.#stopping) return null;
      }
      try {
        return await openMember({
          ...this.#options,
          logPieceBytes: limits.logPieceBytes,
          valueMemory: limits.valueMemory,
          logTailBytes: limits.unappliedBytesMax,
          logger: logger.child('storage'),
          fatal: (error) => {
            this.#handleFatalError(error);
            this.#abandonLogFlush();
          },
        });
      } catch (error) {
        if (!(error instanceof MissingValueError)) throw error;
        this.#noteMissingValue(error);
      }
    }
  }

  #noteMissingValue({ message }: MissingValueError): void {
    const { logger, reloadBackoff } = this.#options;
    logger.error('Cannot apply the log; waiting for disk space', { reason: message });
    reloadBackoff.noteFailure();
  }

  /** True if this node started empty although it belongs to a cluster. */
  get wasMember(): boolean {
    return this.#memberMark.forbidsBootstrap;
  }

  /** Set while a new node waits for a cluster. */
  get contact(): Contact | null {
    return this.#peerPort.contact;
  }

  /** The fingerprint of this member's key; empty until the directories are open. */
  get key(): string {
    return this.#net?.key ?? '';
  }

  /** Lets the nodes with these keys add this node to their cluster. */
  acceptInvitationsFrom(keys: readonly string[]): void {
    this.#peerCheck.invitedBy = keys;
  }

  /** Reloads the cluster secrets and certificates. Rejects if any is unusable. */
  async reload(config: Config): Promise<void> {
    if (this.#net === null) return;
    const { platform, logger } = this.#options;
    const { own } = this.#security!;
    this.#useSecurity(await readSecurity(config, platform, logger, own));
  }

  /** Transfers leadership to another member if possible. Call before drain(). */
  async giveUpLeadership(electionTimeoutMs: number): Promise<void> {
    this.#stopping = true;
    this.#peerPort.contact?.stopWaiting();
    this.#seeds?.stop();
    if (this.components === null) return;
    const { core, clock, supervisor } = this.components;
    const { administration, leadership } = supervisor;
    administration.announceShutdown();
    if (core.role !== 'leader' || (await leadership.transfer(null)) !== null) return;
    const followsOther = (): boolean => core.role !== 'leader' && core.leader !== '';
    const limitMs = Math.max(TRANSFER_WAIT_MS_MIN, 2 * electionTimeoutMs);
    const given = await waitUntil(clock, limitMs, followsOther);
    if (given) this.#options.logger.child('raft').info('Leadership transferred');
  }

  /** Waits for the writes that are pending now, while later ones are still accepted. */
  async awaitAcceptedWrites(limitMs = ACCEPTED_WRITES_MS_MAX): Promise<void> {
    if (this.components === null) return;
    const { clock, writes } = this.components;
    const { proposals } = writes;
    const last = proposals.numbered + proposals.queued;
    const isDone = (): boolean => proposals.bytes === 0 || proposals.firstUnapplied > last;
    await waitUntil(clock, limitMs, isDone);
  }

  /**
   * Refuses new writes and waits until the accepted writes are answered. `spentMs`: the part of the
   * time limit that the caller has already used.
   */
  async drain(spentMs: number): Promise<void> {
    await this.#group?.drain(DRAIN_MS_MAX - spentMs);
  }

  /** Stops the group, with a final snapshot if `save`. Call after drain(). */
  async stop(save: boolean): Promise<void> {
    this.#stopWaitingForDiskSpace();
    // The end of the log may never be committed, if there is no majority.
    const last = save ? this.components?.snapshotter.takeLast(COMMIT_MS_MAX) : undefined;
    await Promise.race([last?.catch(() => {}), this.#outOfDiskSpace]);
    this.components?.replica.stop();
  }

  /** Stops the group immediately. Pending writes fail with an unknown outcome. */
  abandon(): void {
    this.#stopping = true;
    this.#seeds?.stop();
    this.#group?.abandon();
    this.components?.replica.stop();
  }

  /** Prepares the directories for the restart. Call after abandon(). */
  async setAside({ kind }: RestartRequest): Promise<void> {
    if (kind === 'reload') return;
    const { config, platform } = this.#options;
    const { stable } = this.#openedMember!;
    const uuid = platform.entropy.uuid();
    if (kind === 'rejoin') {
      await stable.beginRejoin(config.raftNodeId, uuid);
      return;
    }
    // Members that are behind may still refuse the old key as that of a removed member.
    await forgetKey(config, platform.disk);
    await stable.forget(uuid);
  }

  /** Resolves when nothing is using the files any more. */
  async close(): Promise<void> {
    this.#stopWaitingForDiskSpace();
    await this.#links?.close();
    await this.#memberMark.close();
    if (this.#openedMember === null) return;
    const { store, stable, valueFile } = this.#openedMember;
    const closed = this.#closeStore(store).then(() => true);
    if (await Promise.race([closed, this.#outOfDiskSpace])) await this.#markCleanShutdown();
    else await store.abandon();
    await valueFile.close();
    await stable.close();
  }

  async #closeStore(store: LogStore): Promise<void> {
    const { components } = this;
    if (components !== null) {
      components.base.closed = true;
      await components.loader.receiver.close();
      await components.snapshotter.close();
      await components.base.idle();
    }
    // Entries may be waiting for a save of the term.
    await this.#openedMember!.stable.load();
    await store.close();
  }

  /** Records where the synced log ends, so that the next start can tell whether it is complete. */
  async #markCleanShutdown(): Promise<void> {
    const { store, stable, uuid, storedCommitIndex } = this.#openedMember!;
    const { components } = this;
    if (
      components !== null &&
      (components.durable.oldest !== null || components.directory.isDeleted)
    )
      return;
    const { lastIndex, lastTerm } = store;
    const commitIndex = Math.max(storedCommitIndex, components?.core.applicableIndex ?? 0);
    await stable
      .saveShutdown(uuid, { lastIndex, lastTerm, commitIndex })
      .catch((error: unknown) => {
        this.#options.logger.warn('Failed to record the clean shutdown', { error: String(error) });
      });
  }

  /** Fails writes that are waiting for disk space, because they would block the shutdown. */
  #stopWaitingForDiskSpace(): void {
    this.#openedMember?.space.stop();
    this.#waitsForDiskSpace = false;
  }

  async #awaitContact(): Contact['result'] {
    const { config, platform } = this.#options;
    const onlyJoins = seeksCluster(config) || config.discoveryMdns || this.wasMember;
    const graceMs = onlyJoins ? null : config.raftBootstrapGrace;
    const contact = new Contact(config.raftNodeId, graceMs, platform.clock);
    this.#peerPort.contact = contact;
    const result = await contact.result;
    this.#peerPort.contact = null;
    return result;
  }

  #askSeeds(): SeedNodes {
    const { config, platform, profile, logger } = this.#options;
    const { clock, entropy } = platform;
    const { key } = this.#net!;
    return new SeedNodes({
      config,
      profile,
      clock,
      entropy,
      logger,
      key,
      invited: (keys) => this.acceptInvitationsFrom(keys),
      isMember: () => {
        const roster = this.components?.core.membership.roster;
        return roster !== undefined && rosterMember(roster, config.raftNodeId) !== null;
      },
    });
  }

  async #openLinks({ clusterId, roster, members }: OpenedMember): Promise<PeerLinks> {
    const { config, platform, logger } = this.#options;
    const { memberNet, memberKeys: keys, clock } = platform;
    this.#peerCheck.clusterId = clusterId;
    // Until a cluster has formed, the stored roster holds only configured addresses.
    if (roster.clusterId !== '') this.#peerCheck.storedRoster = roster;
    const isNew = members.length === 0;
    if (isNew && seeksCluster(config) && config.requirepass !== '') this.#peerCheck.invitedBy = [];
    if (isNew && config.discoveryMdns && config.raftMembers.length === 0)
      this.acceptInvitationsFrom([]);
    const security = await readSecurity(config, platform, logger);
    const net = new PeerNet({
      nodeId: config.raftNodeId,
      open: memberNet,
      keys,
      known: this.#peerCheck,
      ...security,
    });
    this.#security = security;
    this.#net = net;
    this.#links = new PeerLinks({
      nodeId: config.raftNodeId,
      net,
      clock,
      decodeEntry,
      events: this.#peerPort,
      tickMs: tickMsOf(config),
      self: () => this.#identity(),
    });
    return this.#links;
  }

  #useSecurity(security: MemberSecurity): void {
    this.#net!.use(security.own, security.trust);
    this.#security = security;
  }

  async #replaceKey(): Promise<string> {
    const { config, platform } = this.#options;
    const { own, trust } = this.#security!;
    const next = await replaceKey(config, platform, own);
    this.#useSecurity({ own: next, trust });
    return this.#net!.key;
  }

  #assemble(opened: OpenedMember, settled: SettledMembers): MemberComponents {
    const { logger, restart } = this.#options;
    const { stable, uuid } = opened;
    const fatal = (error: unknown): void => this.#handleFatalError(error);
    const { config } = this.#options;
    const nodeId = config.raftNodeId;
    return assemble({
      ...this.#options,
      opened,
      settled,
      links: this.#links!,
      net: this.#net!,
      peerCheck: this.#peerCheck,
      timelines: this.#timelines,
      fence: this.#fence,
      logger: logger.child('raft'),
      onCommitted: (roster) => {
        const { clusterId } = roster;
        this.#peerCheck.clusterId = clusterId;
        const saved = [
          stable.saveMembership(formatRoster(roster)),
          stable.saveIdentity({ clusterId, nodeId, uuid }),
        ];
        Promise.all(saved).catch(fatal);
        this.#memberMark.follow(roster);
      },
      // A diverged node is still a member, so the leader adds it again without an operator.
      reset: (reason) =>
        restart({ reason, kind: this.#fence.cause === 'diverged' ? 'rejoin' : 'forget' }),
      reload: (reason) => restart({ reason, kind: 'reload' }),
      replaceKey: config.raftTlsKeyFile === '' ? () => this.#replaceKey() : null,
      fatal,
    });
  }

  /** Exits the process, unless this node can rejoin or reload, or is already stopping. */
  #handleFatalError(error: unknown): void {
    const { fatal, restart, logger } = this.#options;
    const lost = error instanceof OperationalError && error.code === 'E_LOG_LOST';
    if (lost && allMembers(this.components!.core.membership).length > 1) {
      restart({ reason: error.message, kind: 'rejoin' });
    } else if (error instanceof MissingValueError && !this.#stopping) {
      // The entry is partly applied, so the data in memory must not be used again.
      this.abandon();
      this.#noteMissingValue(error);
      restart({ reason: 'a write needs a mail body that was dropped', kind: 'reload' });
    } else if (!this.#waitsForDiskSpace && isDiskFull(error)) {
      logger.warn('The disk is full: stopping without the last writes', { path: error.path });
    } else if (error instanceof OperationalError && error.code === 'E_DISK') {
      this.#exitAfterAnnouncing(error);
    } else {
      fatal(error);
    }
  }

  /** TLS needs the event loop to send queued frames, so the group stops first and exits later. */
  #exitAfterAnnouncing(error: OperationalError): void {
    if (this.#isAnnouncingFailure) return;
    const { fatal, platform } = this.#options;
    const links = this.#links;
    this.components?.supervisor.health.announceFailure(diskFailureOf(error));
    links?.flush();
    // A shutdown in progress must not complete meanwhile, because it would exit with status 0.
    if (this.components === null || links === null || links.isDrained || this.#stopping) {
      fatal(error);
      return;
    }
    this.#isAnnouncingFailure = true;
    this.abandon();
    void waitUntil(platform.clock, ANNOUNCE_MS_MAX, () => links.isDrained).then(() => fatal(error));
  }

  #guardedLog(): GuardedLog {
    if (this.components !== null) {
      const { lastIndex, lastTerm, membership, admission, role } = this.components.core;
      const isAdmitted = admission === 'admitted';
      return {
        lastIndex,
        lastTerm,
        roster: membership.roster,
        isAdmitted,
        leads: role === 'leader',
      };
    }
    const { entries, snapshot, admission } = this.#openedMember!;
    const { index: lastIndex = 0, term: lastTerm = 0 } = entries.at(-1) ?? snapshot ?? {};
    const { roster } = newestMembership(this.#openedMember!) ?? NO_MEMBERS;
    return { lastIndex, lastTerm, roster, isAdmitted: admission === 'admitted', leads: false };
  }

  /** The identity that this node sends in a handshake. */
  #identity(): MemberIdentity {
    if (this.components !== null) return this.components.supervisor.members.identity();
    const { config, level, profile } = this.#options;
    const { raftNodeId: nodeId, advertiseAddr, raftAdvertiseAddr } = config;
    const { uuid, admission: standing } = this.#openedMember!;
    const { clusterId } = this.#peerCheck;
    // Other new nodes compare peer lists, and may not get a second handshake from this node.
    const members = formatMembers(configuredMembers(config));
    return {
      nodeId,
      uuid,
      clusterId,
      timeline: this.#timelines.current,
      standing,
      level,
      respAddress: formatEndpoint(advertiseAddr),
      raftAddress: formatEndpoint(raftAdvertiseAddr),
      members,
      ...profile,
    };
  }
}
