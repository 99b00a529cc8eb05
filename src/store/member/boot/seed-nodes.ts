// Asks the seed nodes over HTTP to add this node, and retries until it is a member. An invitation
// (contact.ts) is not enough, because the membership change may fail. With a password, the node
// first fetches the members' keys, so that it joins only the seeds' cluster.

import { type Endpoint, formatEndpoint, isLoopback, isWildcard } from '../../../config/endpoint.js';
import type { Logger } from '../../../observe/logger.js';
import type { Entropy } from '../../../platform/crypto/entropy.js';
import { PasswordKeys } from '../../../platform/crypto/password-proof.js';
import { type HttpTarget, resolveTargets } from '../../../platform/http/http-client.js';
import type { Clock, Timer } from '../../../platform/time/clock.js';
import type { MemberProfile } from '../../peer/handshake.js';
import type { Config } from '../../settings/load.js';
import { SeedNode } from './seed-node.js';

const RETRY_DELAY_MS = 1000;
const BOOTSTRAP_ADVICE =
  'a bootstrap node that lists seed nodes only joins them; if the cluster does not exist yet, ' +
  'start this node once with an empty -raft-seed-nodes=';

export interface SeedNodesDeps {
  readonly config: Config;
  readonly profile: MemberProfile;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** Fingerprint of this node's key. */
  readonly key: string;
  /** Called with the key fingerprints of the cluster's members. */
  readonly invited: (keys: readonly string[]) => void;
  readonly isMember: () => boolean;
}

/** The subset of the HTTP API's member object that this file reads. */
interface MemberKey {
  readonly key: string;
}

/**
 * True if a new node must join through a seed node, and never starts a cluster. That includes a
 * bootstrap node that lists others: it may be a wiped member, and its cluster may be unreachable.
 */
export function seeksCluster(config: Config): boolean {
  const { raftSeedNodes, raftMembers, raftBootstrap } = config;
  const seeds = raftSeedNodes.filter((seed) => !raftBootstrap || !isOwnApi(seed, config));
  return seeds.length > 0 && raftMembers.length === 0;
}

function isOwnApi({ host, port }: Endpoint, config: Config): boolean {
  const { gatewayListen, advertiseAddr, raftAdvertiseAddr, raftNodeId } = config;
  const names = [gatewayListen?.host, advertiseAddr.host, raftAdvertiseAddr.host, raftNodeId];
  if (port !== gatewayListen?.port) return false;
  return names.includes(host) || (isLoopback(host) && isWildcard(gatewayListen.host));
}

export class SeedNodes {
  readonly #deps: SeedNodesDeps;
  readonly #keys = new PasswordKeys();
  #retryTimer: Timer | null = null;
  #stopped = false;
  /** The last problem logged, to suppress repeats. */
  #lastProblem = '';

  constructor(deps: SeedNodesDeps) {
    this.#deps = deps;
    void this.#tryAllSeeds();
  }

  stop(): void {
    this.#stopped = true;
    this.#retryTimer?.cancel();
  }

  async #tryAllSeeds(): Promise<void> {
    if (this.#deps.isMember()) return;
    const problems: string[] = [];
    for (const seed of this.#deps.config.raftSeedNodes) {
      const name = formatEndpoint(seed);
      try {
        for (const place of await resolveTargets(seed.host, seed.port)) {
          if (this.#stopped) return;
          const problem = await this.#requestJoin(place).then(() => '', String);
          if (problem === '') return;
          problems.push(`${name}: ${problem}`);
        }
      } catch (error) {
        problems.push(`${name}: ${String(error)}`);
      }
    }
    if (this.#stopped) return;
    this.#logProblem(problems.join('; '));
    this.#retryTimer = this.#deps.clock.after(RETRY_DELAY_MS, () => void this.#tryAllSeeds());
  }

  /** Rejects if the cluster does not add this node. */
  async #requestJoin(place: HttpTarget): Promise<void> {
    const { config, profile, entropy, key, invited } = this.#deps;
    const seed = new SeedNode(place, config, entropy, this.#keys);
    const members = JSON.parse(await seed.ask('GET', '/v1/cluster/members', '')) as MemberKey[];
    const keys = members.map((member) => member.key);
    if (this.#stopped) return;
    if (config.requirepass !== '') invited(keys);
    const self = {
      node_id: config.raftNodeId,
      addr: profile.httpUrl.replace(/^https?:\/\//, ''),
      raft_addr: formatEndpoint(config.raftAdvertiseAddr),
      key,
    };
    await seed.ask('POST', '/v1/cluster/join', JSON.stringify(self));
  }

  #logProblem(problem: string): void {
    if (problem === this.#lastProblem) return;
    this.#lastProblem = problem;
    const { config, logger } = this.#deps;
    const advice = config.raftBootstrap ? { next: BOOTSTRAP_ADVICE } : {};
    logger.warn('No seed node has accepted this node yet', { problem, ...advice });
  }
}
