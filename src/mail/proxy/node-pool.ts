// Tracks the health of the nodes in the registry (node-watch.ts), and picks a node for each client.
//
// Consecutive failures mark a node as down. Its open sessions fail over only if it is completely
// silent, since moving load off a slow node could cascade. A node that passes health checks but
// keeps dropping sessions is skipped for a cooldown period.

import type { Clock } from '../../platform/time/clock.js';
import { type Backend, type Balance, type Chooser, pick } from './balance.js';
import type { NodeLink } from './node-link.js';

/** What the registry says about a node. */
export interface NodeFacts {
  readonly id: string;
  readonly host: string;
  readonly port: number;
  readonly region: string;
  readonly weight: number;
  readonly load: number;
  /** Changes when the node restarts. */
  readonly start: string;
  /** The node accepts no new sessions. */
  readonly isLeaving: boolean;
}

export interface PoolOptions {
  readonly balance: Balance;
  readonly chooser: Chooser | null;
  /** The preferred region; empty for no preference. */
  readonly region: string;
  /** Consecutive failures that mark a node as down, and successes that mark it as up. */
  readonly fall: number;
  readonly rise: number;
  /** The time over which a recovered node ramps up to its full weight. */
  readonly slowStartMs: number;
  readonly clock: Clock;
  readonly onChange: (node: ProxyNode) => void;
}

const COOLDOWN_MS = 30_000;
/** Maximum concurrent handshakes per node. This smooths the burst after a failover. */
const HANDSHAKES_MAX = 50;

export class ProxyNode implements Backend {
  facts: NodeFacts;
  isUp = true;
  /** Consecutive results that contradict `isUp`. */
  contrary = 0;
  /** State of the smooth weighted round-robin. */
  credit = 0;
  weight = 1;
  /** Handshakes in progress. */
  openings = 0;
  /** True if the node has sent data on any session since its last health check. */
  hasSentData = false;
  /** Consecutive dropped sessions. */
  losses = 0;
  /** End of the cooldown after dropped sessions, in monotonic ms. */
  cooldownUntil = 0;
  /** When the node last came up, in monotonic ms. */
  upSince: number;
  readonly links = new Set<NodeLink>();

  constructor(facts: NodeFacts, now: number) {
    this.facts = facts;
    this.upSince = now;
  }

  get id(): string {
    return this.facts.id;
  }

  get region(): string {
    return this.facts.region;
  }

  get load(): number {
    return this.facts.load;
  }

  get sessions(): number {
    return this.links.size;
  }
}

export class NodePool {
  readonly #options: PoolOptions;
  readonly #nodes = new Map<string, ProxyNode>();
  readonly #changeWaiters = new Set<() => void>();

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  get nodes(): readonly ProxyNode[] {
    return [...this.#nodes.values()];
  }

  isFar(node: ProxyNode): boolean {
    const { region } = this.#options;
    return region !== '' && node.facts.region !== region;
  }

  /** Synchronizes the pool with the registry. */
  update(all: readonly NodeFacts[]): void {
    const ids = new Set(all.map(({ id }) => id));
    for (const id of this.#nodes.keys()) if (!ids.has(id)) this.#nodes.delete(id);
    const now = this.#options.clock.monotonic();
    for (const facts of all) {
      const known = this.#nodes.get(facts.id);
      // A restarted node starts with a clean health record.
      if (known?.facts.start === facts.start) known.facts = facts;
      else this.#nodes.set(facts.id, new ProxyNode(facts, now));
    }
    this.#wakeWaiters();
  }

  /** Picks a node that is not in `except`, preferring the id `usual`. Null if none is available. */
  choose(client: string, except: ReadonlySet<ProxyNode>, usual = ''): ProxyNode | null {
    const { balance, chooser, clock } = this.#options;
    const now = clock.monotonic();
    let nodes = this.nodes.filter(
      (node) =>
        node.isUp && !node.facts.isLeaving && node.openings < HANDSHAKES_MAX && !except.has(node),
    );
    // A network fault can put every node in cooldown. The cooldown is then ignored.
    nodes = filterOrAll(nodes, ({ cooldownUntil }) => cooldownUntil <= now);
    nodes = filterOrAll(nodes, (node) => !this.isFar(node));
    for (const node of nodes) node.weight = node.facts.weight * this.#slowStartFactor(node, now);
    const wanted = usual === '' && nodes.length > 0 ? chooser?.(nodes, client) : usual;
    return nodes.find(({ id }) => id === wanted) ?? pick(balance, nodes, client);
  }

  /** Grows from a tenth to 1 during the slow start. */
  #slowStartFactor({ upSince }: ProxyNode, now: number): number {
    const { slowStartMs } = this.#options;
    return slowStartMs === 0 ? 1 : Math.min(1, Math.max(0.1, (now - upSince) / slowStartMs));
  }

  /** Records a successful reply to a client. */
  keep(node: ProxyNode): void {
    node.losses = 0;
  }

  /** Records a session that was dropped during a command. */
  lose(node: ProxyNode): void {
    node.losses += 1;
    if (node.losses < this.#options.fall) return;
    node.cooldownUntil = this.#options.clock.monotonic() + COOLDOWN_MS;
    node.losses = this.#options.fall - 1;
  }

  /** Records a connection attempt. Enough consecutive results mark the node as up or down. */
  report(node: ProxyNode, succeeded: boolean): void {
    const { fall, rise, onChange, clock } = this.#options;
    node.contrary = succeeded === node.isUp ? 0 : node.contrary + 1;
    if (node.contrary < (node.isUp ? fall : rise)) return;
    node.isUp = succeeded;
    node.contrary = 0;
    node.upSince = clock.monotonic();
    onChange(node);
    if (succeeded) this.#wakeWaiters();
  }

  /** Records a health check. The sessions of a node that is down and silent fail over. */
  checked(node: ProxyNode, succeeded: boolean): void {
    this.report(node, succeeded);
    if (!node.isUp && !node.hasSentData) {
      for (const link of [...node.links]) link.fail('the node does not answer checks', true);
    }
    node.hasSentData = false;
  }

  /** Counts a handshake while `opening` runs. */
  async begin<T>(node: ProxyNode, opening: () => Promise<T>): Promise<T> {
    node.openings += 1;
    try {
      return await opening();
    } finally {
      node.openings -= 1;
      this.#wakeWaiters();
    }
  }

  /** Resolves when a node may have become available, or after `ms`. */
  changed(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#changeWaiters.delete(finish);
        resolve();
      };
      const timer = this.#options.clock.after(ms, finish);
      this.#changeWaiters.add(finish);
    });
  }

  #wakeWaiters(): void {
    for (const finish of [...this.#changeWaiters]) finish();
  }
}

/** Filters the list, unless that would leave it empty. */
function filterOrAll<T>(all: readonly T[], isWanted: (one: T) => boolean): T[] {
  const wanted = all.filter(isWanted);
  return wanted.length > 0 ? wanted : [...all];
}
