// The network between nodes: a namespace for each, joined by a bridge, with iptables rules in the
// receiving namespace that drop some or all packets of one direction. Works only inside the
// namespaces of isolation.ts. Otherwise each node has a loopback address, and no link can be cut.

import { run } from '../../../harness/programs.js';

export interface Network {
  /** True when links can be cut. */
  readonly cuttable: boolean;
  addressOf(node: number): string;
  /** Prefix of a command line that runs a command at `node`. */
  prefix(node: number): readonly string[];
  /** Makes the namespace of a node, unless it exists. */
  add(node: number): Promise<void>;
  /**
   * From now on `to` loses the fraction `loss` of the packets that `from` sends; 1 cuts the link, 0
   * restores it.
   */
  setPacketLoss(from: number, to: number, loss: number): void;
  /** Applies all changes since the last call. */
  apply(): Promise<void>;
  /** Restores all links; resolves when the rules are gone. */
  heal(): Promise<void>;
  /** The current rules and connections, to find the cause of a failure. */
  describe(): Promise<string>;
}

const SUBNET = '10.77.0';

/** The output of a system tool; rejects when it fails. */
async function system(command: readonly string[], input = ''): Promise<string> {
  const [program, ...args] = command;
  const { code, output } = await run(program!, args, { input });
  if (code !== 0) throw new Error(`${command.join(' ')} ended with ${code}: ${output}`);
  return output;
}

export class NamespaceNetwork implements Network {
  readonly cuttable = true;
  readonly #nodes = new Set<number>();
  /** Loss by receiver and sender. */
  readonly #loss = new Map<number, Map<number, number>>();
  readonly #changed = new Set<number>();
  /** Runs iptables-restore one after another, so that the latest rules stay. */
  #order: Promise<void> = Promise.resolve();

  static async create(): Promise<NamespaceNetwork> {
    await system(['mount', '-t', 'tmpfs', 'tmpfs', '/run']);
    await system(['mkdir', '-p', '/run/netns']);
    await system(['ip', 'link', 'set', 'lo', 'up']);
    await system(['ip', 'link', 'add', 'br0', 'type', 'bridge']);
    await system(['ip', 'addr', 'add', `${SUBNET}.254/24`, 'dev', 'br0']);
    await system(['ip', 'link', 'set', 'br0', 'up']);
    return new NamespaceNetwork();
  }

  addressOf(node: number): string {
    return `${SUBNET}.${node}`;
  }

  prefix(node: number): readonly string[] {
    return ['ip', 'netns', 'exec', `n${node}`];
  }

  async add(node: number): Promise<void> {
    if (this.#nodes.has(node)) return;
    this.#nodes.add(node);
    const name = `n${node}`;
    await system(['ip', 'netns', 'add', name]);
    const pair = ['type', 'veth', 'peer', 'name', 'eth0', 'netns', name];
    await system(['ip', 'link', 'add', `v${node}`, ...pair]);
    await system(['ip', 'link', 'set', `v${node}`, 'master', 'br0', 'up']);
    await system(['ip', '-n', name, 'addr', 'add', `${this.addressOf(node)}/24`, 'dev', 'eth0']);
    await system(['ip', '-n', name, 'link', 'set', 'eth0', 'up']);
    await system(['ip', '-n', name, 'link', 'set', 'lo', 'up']);
  }

  setPacketLoss(from: number, to: number, loss: number): void {
    const senders = this.#loss.get(to) ?? new Map<number, number>();
    this.#loss.set(to, senders);
    senders.set(from, loss);
    this.#changed.add(to);
  }

  apply(): Promise<void> {
    const turn = this.#order.then(() => this.#restoreChanged());
    this.#order = turn.catch(() => {});
    return turn;
  }

  async heal(): Promise<void> {
    this.#loss.clear();
    for (const node of this.#nodes) this.#changed.add(node);
    await this.apply();
  }

  async describe(): Promise<string> {
    const parts = [...this.#nodes].map(async (node) => {
      const at = (...command: string[]): Promise<string> =>
        system([...this.prefix(node), ...command]).catch(String);
      const rules = await at('iptables', '-S', 'INPUT');
      return `node-${node}\n${rules}${await at('ss', '-tnoi')}`;
    });
    return (await Promise.all(parts)).join('\n');
  }

  async #restoreChanged(): Promise<void> {
    const nodes = [...this.#changed];
    this.#changed.clear();
    await Promise.all(nodes.map((node) => this.#restore(node)));
  }

  async #restore(node: number): Promise<void> {
    const rules: string[] = [];
    for (const [from, loss] of this.#loss.get(node) ?? []) {
      if (loss <= 0) continue;
      const chance = loss >= 1 ? '' : ` -m statistic --mode random --probability ${loss}`;
      rules.push(`-A INPUT -s ${this.addressOf(from)}${chance} -j DROP`);
    }
    const table = ['*filter', ':INPUT ACCEPT [0:0]', ...rules, 'COMMIT', ''].join('\n');
    await system([...this.prefix(node), 'iptables-restore'], table);
  }
}

export class LoopbackNetwork implements Network {
  readonly cuttable = false;

  addressOf(node: number): string {
    return `127.0.0.${node + 1}`;
  }

  prefix(): readonly string[] {
    return [];
  }

  add(): Promise<void> {
    return Promise.resolve();
  }

  setPacketLoss(): void {}

  apply(): Promise<void> {
    return Promise.resolve();
  }

  heal(): Promise<void> {
    return Promise.resolve();
  }

  describe(): Promise<string> {
    return Promise.resolve('loopback: nothing can be cut');
  }
}
