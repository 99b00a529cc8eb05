// The nodes as a proxy knows them, and which one a client gets. Nodes come from the registry
// (node-watch.ts). One that fails several times in succession gets no sessions until checks succeed
// again. Those that it has go on elsewhere if nothing at all is heard from it: a node that is only
// slow would otherwise pass its load on to the next one, and so on. One that answers checks but
// loses sessions gets none for a while, and then one to try.

import type { Clock } from '../../platform/clock.js';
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
  /** Changes when the node is started again. */
  readonly start: string;
  /** It takes no new sessions. */
  readonly isLeaving: boolean;
}

export interface PoolOptions {
  readonly balance: Balance;
  readonly chooser: Chooser | null;
  /** Empty if all regions are equal. */
  readonly region: string;
  /** Failures in succession until a node is down, and successes until it is up. */
  readonly fall: number;
  readonly rise: number;
  /** How long a node that has come back gets fewer clients, ms. */
  readonly slowStartMs: number;
  readonly clock: Clock;
  readonly onChange: (node: ProxyNode) => void;
}

const REST_MS = 30_000;
/** Sessions that begin at a node at the same time. When another node is lost, the others wait. */
const OPENINGS_MAX = 50;

export class ProxyNode implements Backend {
  facts: NodeFacts;
  isUp = true;
  /** Results in succession that contradict `isUp`. */
  contrary = 0;
  /** For smooth weighted turns. */
  credit = 0;
  weight = 1;
  /** Sessions that begin now. */
  openings = 0;
  /** Whether it has sent anything to a session since its last check. */
  isHeard = false;
  /** Sessions that were lost in succession. */
  losses = 0;
  /** Until when it gets no sessions because of them; monotonic. */
  restsUntil = 0;
  /** When it was there again; monotonic. */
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
  readonly #waiting = new Set<() => void>();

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

  /** Takes over what the registry says now. */
  update(all: readonly NodeFacts[]): void {
    const ids = new Set(all.map(({ id }) => id));
    for (const id of this.#nodes.keys()) if (!ids.has(id)) this.#nodes.delete(id);
    const now = this.#options.clock.monotonic();
    for (const facts of all) {
      const known = this.#nodes.get(facts.id);
      // A node that was started again has nothing to do with the failures of the one before.
      if (known?.facts.start === facts.start) known.facts = facts;
      else this.#nodes.set(facts.id, new ProxyNode(facts, now));
    }
    this.#wake();
  }

  /**
   * The node for a client, or null if there is none besides those in `except`. If `usual` can be
   * had it is that.
   */
  choose(client: string, except: ReadonlySet<ProxyNode>, usual = ''): ProxyNode | null {
    const { balance, chooser, clock } = this.#options;
    const now = clock.monotonic();
    let nodes = this.nodes.filter(
      (node) =>
        node.isUp && !node.facts.isLeaving && node.openings < OPENINGS_MAX && !except.has(node),
    );
    // A fault of the network can make all of them lose sessions.
    nodes = orAll(nodes, ({ restsUntil }) => restsUntil <= now);
    nodes = orAll(nodes, (node) => !this.isFar(node));
    for (const node of nodes) node.weight = node.facts.weight * this.#warmth(node, now);
    const wanted = usual === '' && nodes.length > 0 ? chooser?.(nodes, client) : usual;
    return nodes.find(({ id }) => id === wanted) ?? pick(balance, nodes, client);
  }

  /** Grows from a tenth to 1 during the slow start. */
  #warmth({ upSince }: ProxyNode, now: number): number {
    const { slowStartMs } = this.#options;
    return slowStartMs === 0 ? 1 : Math.min(1, Math.max(0.1, (now - upSince) / slowStartMs));
  }

  /** The node has answered a client. */
  keep(node: ProxyNode): void {
    node.losses = 0;
  }

  /** A session was lost in the middle of a step. */
  lose(node: ProxyNode): void {
    node.losses += 1;
    if (node.losses < this.#options.fall) return;
    node.restsUntil = this.#options.clock.monotonic() + REST_MS;
    node.losses = this.#options.fall - 1;
  }

  /** Records how an attempt to give a session to the node ended. */
  report(node: ProxyNode, succeeded: boolean): void {
    const { fall, rise, onChange, clock } = this.#options;
    node.contrary = succeeded === node.isUp ? 0 : node.contrary + 1;
    if (node.contrary < (node.isUp ? fall : rise)) return;
    node.isUp = succeeded;
    node.contrary = 0;
    node.upSince = clock.monotonic();
    onChange(node);
    if (succeeded) this.#wake();
  }

  /** Records how a check ended. Sessions of a node that is down and silent go on elsewhere. */
  checked(node: ProxyNode, succeeded: boolean): void {
    this.report(node, succeeded);
    if (!node.isUp && !node.isHeard) {
      for (const link of [...node.links]) link.fail('the node does not answer checks', true);
    }
    node.isHeard = false;
  }

  /** Counts a session that begins at the node, until `opening` is over. */
  async begin<T>(node: ProxyNode, opening: () => Promise<T>): Promise<T> {
    node.openings += 1;
    try {
      return await opening();
    } finally {
      node.openings -= 1;
      this.#wake();
    }
  }

  /** Resolves when there may be another node, after `ms` at the latest. */
  changed(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const finish = (): void => {
        timer.cancel();
        this.#waiting.delete(finish);
        resolve();
      };
      const timer = this.#options.clock.after(ms, finish);
      this.#waiting.add(finish);
    });
  }

  #wake(): void {
    for (const finish of [...this.#waiting]) finish();
  }
}

/** Those that are wanted, or all if none is. */
function orAll<T>(all: readonly T[], isWanted: (one: T) => boolean): T[] {
  const wanted = all.filter(isWanted);
  return wanted.length > 0 ? wanted : [...all];
}
