// Multicast discovery in a store node. It advertises the node, joins a new node to its cluster, and
// finds members whose address has changed. It is loaded only if `discovery.mdns` is on.

import { reasonOf } from '../../base/errors.js';
import {
  type DiscoveredNode,
  type DiscoveryQuery,
  type DiscoveryResult,
  discoverNodes,
} from '../../client/connection/discovery.js';
import type { LogFields, Logger } from '../../observe/logger.js';
import type { ProvenIdentity } from '../../platform/crypto/discovery-proof.js';
import { readPem } from '../../platform/network/credential-files.js';
import { MdnsResponder } from '../../platform/network/mdns.js';
import type { Clock, Timer } from '../../platform/time/clock.js';
import type { GroupMember } from '../member/group-member.js';
import type { AtlasValues } from '../settings/atlas-settings.js';
import type { Config } from '../settings/load.js';
import { AddressHints } from './address-hints.js';
import { joinThrough } from './join-cluster.js';
import { planJoin } from './join-plan.js';
import { identityOf } from './proven-identity.js';

export interface NodeDiscoveryDeps {
  readonly config: Config;
  /** The current values: a reload can change secrets and certificates. */
  readonly settings: () => AtlasValues;
  readonly member: GroupMember;
  readonly clock: Clock;
  readonly logger: Logger;
}

const POLL_MS = 700;
/** During a search, the pause between lookups grows to this limit. */
const SEARCH_INTERVAL_MS_MAX = 10_000;
/** The pause while all members are connected. These lookups detect a second cluster. */
const IDLE_INTERVAL_MS = 60_000;
/** Multicast is lossy, so a bootstrap needs this many empty lookups in a row. */
const EMPTY_LOOKUPS_MIN = 3;

export class NodeDiscovery {
  readonly #deps: NodeDiscoveryDeps;
  readonly #responder: MdnsResponder;
  readonly #hints = new AddressHints();
  /** Monotonic ms. */
  readonly #startedAt: number;
  #searchingSince: number;
  #lastLookupAt = Number.NEGATIVE_INFINITY;
  #emptyLookups = 0;
  #hasSeenCluster = false;
  #timer: Timer | null = null;
  #isStopped = false;
  /** The fields last logged with each message, to suppress repeats. */
  readonly #lastLoggedFields = new Map<string, string>();

  constructor(deps: NodeDiscoveryDeps) {
    const { discoveryName: name, listen, tlsPort, bind } = deps.config;
    const hosts = (bind.length > 0 ? bind : [listen]).map(({ host }) => host);
    this.#deps = deps;
    this.#responder = new MdnsResponder({ name, port: listen.port, tlsPort }, hosts);
    this.#startedAt = deps.clock.monotonic();
    this.#searchingSince = this.#startedAt;
    deps.logger.info('Multicast discovery is on', { name });
    void this.#poll();
  }

  stop(): void {
    this.#isStopped = true;
    this.#timer?.cancel();
    this.#responder.close();
  }

  get #identity(): ProvenIdentity {
    return identityOf(this.#deps.member, this.#deps.config);
  }

  /** True while the node looks for a cluster. A node with configured peers never does. */
  get #needsCluster(): boolean {
    const { state } = this.#identity;
    return (
      (state === 'founder' || state === 'outside') && this.#deps.config.raftMembers.length === 0
    );
  }

  async #poll(): Promise<void> {
    try {
      await this.#responder.update();
      if (this.#isLookupDue()) await this.#lookUp();
    } catch (error) {
      this.#emptyLookups = 0;
      this.#logIfChanged('warn', 'Multicast discovery failed; retrying', {
        reason: reasonOf(error),
      });
    }
    if (!this.#isStopped) this.#timer = this.#deps.clock.after(POLL_MS, () => void this.#poll());
  }

  #isLookupDue(): boolean {
    const now = this.#deps.clock.monotonic();
    const pausedMs = now - this.#lastLookupAt;
    if (!this.#needsCluster && this.#unreachableIds().length === 0) {
      this.#searchingSince = now;
      return this.#identity.state === 'member' && pausedMs >= IDLE_INTERVAL_MS;
    }
    // Exponential backoff, because each lookup connects to every node.
    return pausedMs >= Math.min((now - this.#searchingSince) / 4, SEARCH_INTERVAL_MS_MAX);
  }

  #unreachableIds(): string[] {
    const { members, nodeId } = this.#identity;
    const links = this.#deps.member.components?.links;
    return members.map(({ id }) => id).filter((id) => id !== nodeId && !links?.isUp(id));
  }

  #buildQuery(): DiscoveryQuery {
    const { discoveryName, discoverySecret, tlsPort, tlsCertFile, tlsKeyFile } =
      this.#deps.settings();
    // The proof authenticates the other node's key. The configured CA is the one for clients.
    const tls =
      tlsPort === 0
        ? null
        : { cert: readPem(tlsCertFile), key: readPem(tlsKeyFile), rejectUnauthorized: false };
    return { names: [discoveryName], secrets: discoverySecret, tls };
  }

  async #lookUp(): Promise<void> {
    const { clock, member } = this.#deps;
    const { nodes: all, ignored } = await discoverNodes(this.#buildQuery());
    this.#lastLookupAt = clock.monotonic();
    if (this.#isStopped) return;
    if (ignored.length > 0) {
      const reasons = ignored.map(({ address, reason }) => `${address}: ${reason}`);
      this.#logIfChanged('warn', 'Ignoring discovered nodes', { nodes: reasons.sort().join('; ') });
    }
    const nodes = all.filter(({ key }) => key !== member.key);
    if (this.#needsCluster) await this.#joinOrBootstrap({ nodes, ignored });
    else if (this.#identity.state === 'member') this.#updateAddressHints(nodes);
  }

  async #joinOrBootstrap(found: DiscoveryResult): Promise<void> {
    const { config, member, clock, logger } = this.#deps;
    const keys = found.nodes.flatMap(({ members }) => members.map(({ key }) => key));
    if (keys.length > 0) {
      this.#hasSeenCluster = true;
      member.acceptInvitationsFrom(keys);
    }
    const self = this.#identity;
    const mayBootstrap = self.state === 'founder' && !this.#hasSeenCluster;
    const plan = planJoin({ ...self, mayBootstrap }, found);
    this.#emptyLookups = plan.action === 'bootstrap' ? this.#emptyLookups + 1 : 0;
    if (plan.action !== 'bootstrap') {
      const reason = plan.action === 'join' ? await this.#join(plan.seeds) : plan.reason;
      if (reason !== '') this.#logIfChanged('warn', 'Waiting to join a cluster', { reason });
      return;
    }
    const isGraceOver = clock.monotonic() - this.#startedAt >= config.raftBootstrapGrace;
    if (!isGraceOver || this.#emptyLookups < EMPTY_LOOKUPS_MIN) return;
    logger.info('No cluster discovered; bootstrapping a new one');
    member.contact?.giveUp();
  }

  /** Resolves with the refusals, or with an empty string once a seed has added this node. */
  async #join(seeds: readonly DiscoveredNode[]): Promise<string> {
    const { config, member, logger } = this.#deps;
    const refusals = new Set<string>();
    for (const seed of seeds) {
      if (this.#isStopped) return '';
      try {
        await joinThrough(seed, this.#buildQuery(), config, member.key);
        logger.info('Joined the discovered cluster', { through: seed.nodeId });
        return '';
      } catch (error) {
        refusals.add(reasonOf(error));
      }
    }
    return [...refusals].sort().join('; ');
  }

  /** The addresses are only hints: member links authenticate their peers by key. */
  #updateAddressHints(nodes: readonly DiscoveredNode[]): void {
    const { clusterId } = this.#identity;
    const unreachable = this.#unreachableIds();
    const moved = nodes.filter(
      ({ nodeId, state }) => unreachable.includes(nodeId) && state !== 'removed',
    );
    const found = new Map(moved.map((node) => [node.nodeId, node.raftAddress]));
    this.#deps.member.components?.supervisor.members.alsoDial(
      this.#hints.update(found, this.#lastLookupAt),
    );
    const rivals = nodes.filter((node) => node.state === 'member' && node.clusterId !== clusterId);
    if (rivals.length === 0) return;
    this.#logIfChanged('error', 'Another cluster has the same discovery name and secret', {
      nodes: rivals
        .map(({ nodeId, at }) => `${nodeId} (${at.host})`)
        .sort()
        .join(', '),
      next: 'give each cluster and shard its own name, or reset a node that bootstrapped by mistake',
    });
  }

  #logIfChanged(level: 'warn' | 'error', message: string, fields: LogFields): void {
    const text = JSON.stringify(fields);
    if (this.#lastLoggedFields.get(message) !== text) this.#deps.logger[level](message, fields);
    this.#lastLoggedFields.set(message, text);
  }
}
