// Turns the arguments of `init` and its subcommands into entries of the inventory.

import { CliError } from '../../cli/frame/errors.js';
import {
  type Inventory,
  type InventoryNode,
  isStoreNode,
  parseDestination,
  parseLogin,
  shardsOf,
} from './inventory.js';

export interface NewHosts {
  /** Each is `[user@]host`, optionally after `ID=`. */
  readonly storeHosts: readonly string[];
  readonly mailHosts: readonly string[];
  /** Each is `HOST=DESTINATION`. */
  readonly ssh?: readonly string[];
  readonly shard?: number | undefined;
  readonly areReplicas?: boolean;
}

/** Methods throw CliError. */
export class InventoryEdits {
  /** For each new node that replaces another one, that node. */
  readonly replaced = new Map<string, InventoryNode>();
  readonly #inventory: Inventory;
  readonly #usedIds: string[];
  readonly #leaving: readonly InventoryNode[];

  constructor(inventory: Inventory, folders: readonly string[], leaving: readonly InventoryNode[]) {
    this.#inventory = inventory;
    this.#usedIds = [...folders, ...inventory.nodes.map(({ id }) => id)];
    this.#leaving = leaving;
  }

  add({ storeHosts, mailHosts, ssh = [], shard, areReplicas }: NewHosts): void {
    const shards = shardsOf(this.#inventory.nodes);
    if (storeHosts.length === 0 && (shard !== undefined || areReplicas))
      throw new CliError('--shard and --replica need store hosts');
    if (storeHosts.length > 0 && shard === undefined && shards.length > 1)
      throw new CliError(`which shard? Add --shard with ${shards.join(', ')} or a new number`);
    const role = areReplicas ? 'replica' : 'voter';
    const added = [
      ...storeHosts.map((text) => this.#newNode(text, role, shard ?? shards[0] ?? 1)),
      ...mailHosts.map((text) => this.#newNode(text, 'mail', 0)),
    ];
    for (const node of withDestinations(added, ssh)) this.#inventory.add(node);
  }

  /** Each pair is `OLD=NEW`. A host stands for all of its nodes. */
  replace(pairs: readonly string[], ssh: readonly string[]): void {
    const added = pairs.flatMap((pair) => {
      const [name, text] = splitPair(pair, 'OLD=NEW, such as node-2=10.0.0.5');
      return this.#find(name).map((old) => {
        if (parseLogin(text).host === old.host)
          throw new CliError(`${old.id} is already on ${old.host}. For a new disk, just deploy`);
        const node = this.#newNode(text, old.role, old.shard);
        this.#inventory.remove(old.id);
        this.replaced.set(node.id, old);
        return node;
      });
    });
    for (const node of withDestinations(added, ssh)) this.#inventory.add(node);
  }

  remove(names: readonly string[]): void {
    for (const { id } of names.flatMap((name) => this.#find(name))) this.#inventory.remove(id);
  }

  #find(name: string): InventoryNode[] {
    const { nodes } = this.#inventory;
    // Shell completion adds a slash to a folder.
    const wanted = name.replace(/\/$/, '').toLowerCase();
    const found = nodes.filter(({ id, host }) => id === wanted || host === wanted);
    if (found.length > 0) return found;
    const known = nodes.map(({ id, host }) => `${id} (${host})`).join(', ');
    throw new CliError(`${name} is not a node or a host; expected ${known}`);
  }

  #newNode(text: string, role: InventoryNode['role'], shard: number): InventoryNode {
    const kind = role === 'mail' ? 'mail' : 'node';
    const [given, login] = text.includes('=') ? splitPair(text, 'ID=HOST') : [undefined, text];
    const place = { ...parseLogin(login), role, shard };
    // Until the next deployment, adding a removed host again undoes the removal.
    const returning = this.#leaving.find(
      (old) => old.host === place.host && old.shard === shard && isStoreNode(old) === shard > 0,
    );
    if (given === undefined && returning !== undefined) return { id: returning.id, ...place };
    const numbers = this.#usedIds.map((id) => Number(id.replace(`${kind}-`, '')) || 0);
    const id = given ?? `${kind}-${Math.max(0, ...numbers) + 1}`;
    if (this.#usedIds.includes(id)) throw new CliError(`the ID ${id} has been used already`);
    this.#usedIds.push(id);
    return { id, ...place };
  }
}

function withDestinations(
  nodes: readonly InventoryNode[],
  ssh: readonly string[],
): InventoryNode[] {
  const destinations = new Map<string, string>();
  for (const pair of ssh) {
    const [name, destination] = splitPair(pair, 'HOST=DESTINATION, such as 10.0.0.5=ann@db5');
    const host = name.toLowerCase();
    if (!nodes.some((node) => node.host === host))
      throw new CliError(`--ssh names ${name}, which is not one of the new hosts`);
    destinations.set(host, parseDestination(destination));
  }
  return nodes.map((node) => ({ ...node, login: destinations.get(node.host) ?? node.login }));
}

function splitPair(text: string, expected: string): [string, string] {
  const [, left, right] = /^([^=]+)=([^=]+)$/.exec(text) ?? [];
  if (left === undefined || right === undefined)
    throw new CliError(`"${text}" is invalid; expected ${expected}`);
  return [left, right];
}
