// hosts.yaml: the one list of a deployment's nodes, with their hosts, roles and shards.

import { isIP } from 'node:net';
import { type Document, isMap, parseDocument } from 'yaml';
import { z } from 'zod';
import { CliError } from '../../cli/frame/errors.js';

export const INVENTORY_FILE = 'hosts.yaml';
export const NODE_ROLES = ['voter', 'replica', 'mail'] as const;

export interface InventoryNode {
  /** The name of the node's folder. */
  readonly id: string;
  /** The name or address at which clients and other nodes reach the host. */
  readonly host: string;
  /** The ssh destination, which may be an alias: `host` or `user@host`. */
  readonly login: string;
  readonly role: (typeof NODE_ROLES)[number];
  /** 0 for a mail node. */
  readonly shard: number;
}

const HEADER = `# The nodes of this deployment. Change them with "helios-cli init add", "replace" and "remove",
# or edit this file and run "helios-cli init update". Then deploy.
#   host   the name or address that clients and the other nodes use
#   role   voter, replica (a read replica) or mail
#   shard  the Raft group of a store node
#   ssh    the ssh destination, if it is not the host
`;
const NODE_ID = /^(?:node|mail)-[1-9]\d{0,5}$/;
/** The last label is not numeric, so a mistyped IPv4 address is not a name. */
const HOST_NAME = /^(?:[a-z\d][a-z\d-]{0,62}\.)*(?!\d+$)[a-z\d][a-z\d-]{0,62}$/i;
/** Never begins with a dash, which ssh would take for an option. */
const SSH_DESTINATION = /^[\w:][\w.@:/[\]-]*$/;

const entrySchema = z.strictObject({
  host: z.string(),
  role: z.enum(NODE_ROLES).optional(),
  shard: z.int().positive().optional(),
  ssh: z.string().optional(),
});

/** Edits keep the operator's comments. Methods throw CliError. */
export class Inventory {
  readonly #document: Document;

  constructor(text = HEADER) {
    this.#document = parseDocument(text);
    const [error] = this.#document.errors;
    if (error !== undefined)
      throw new CliError(`${INVENTORY_FILE}: ${error.message.split('\n')[0]!.replace(/:$/, '')}`);
    this.#document.contents ??= this.#document.createNode({});
    if (!isMap(this.#document.contents))
      throw new CliError(`${INVENTORY_FILE}: expected a line such as node-1: { host: 10.0.0.1 }`);
  }

  /** The store nodes, then the mail nodes. */
  get nodes(): InventoryNode[] {
    const nodes = Object.entries(this.#document.toJS()).map(([id, entry]) => {
      try {
        return parseEntry(id, entry);
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        throw new CliError(`${INVENTORY_FILE}: ${id}: ${error.message}`);
      }
    });
    return [...nodes.filter(isStoreNode), ...nodes.filter((node) => !isStoreNode(node))];
  }

  get text(): string {
    return this.#document.toString({ lineWidth: 0 });
  }

  add({ id, host, login, role, shard }: InventoryNode): void {
    const entry = {
      host,
      role,
      ...(role !== 'mail' && { shard }),
      ...(login !== host && { ssh: login }),
    };
    this.#document.set(id, this.#document.createNode(entry, { flow: true }));
  }

  remove(id: string): void {
    this.#document.delete(id);
  }
}

function parseEntry(id: string, entry: unknown): InventoryNode {
  if (!NODE_ID.test(id)) throw new CliError('expected a name such as node-4 or mail-2');
  const { data, error } = entrySchema.safeParse(entry);
  if (error !== undefined) {
    const { path, message } = error.issues[0]!;
    throw new CliError([...path, message].join(': '));
  }
  const isMail = id.startsWith('mail-');
  const { role = isMail ? 'mail' : 'voter', shard = isMail ? 0 : 1 } = data;
  if (isMail !== (role === 'mail')) throw new CliError(`it cannot have the role ${role}`);
  if (isMail && shard !== 0) throw new CliError('a mail node has no shard');
  const host = parseHost(data.host);
  return { id, host, login: parseDestination(data.ssh ?? host), role, shard };
}

export function isStoreNode({ role }: InventoryNode): boolean {
  return role !== 'mail';
}

/** The shard numbers of these nodes, in ascending order. */
export function shardsOf(nodes: readonly InventoryNode[]): number[] {
  return [...new Set(nodes.filter(isStoreNode).map(({ shard }) => shard))].sort((a, b) => a - b);
}

/** Parses `host` or `user@host`. */
export function parseLogin(text: string): Pick<InventoryNode, 'host' | 'login'> {
  const user = text.slice(0, text.lastIndexOf('@') + 1);
  if (!/^(?:\w[\w.@-]*@)?$/.test(user)) throw new CliError(`"${text}" has an invalid user name`);
  const host = parseHost(text.slice(user.length));
  return { host, login: user + host };
}

export function parseDestination(text: string): string {
  if (SSH_DESTINATION.test(text)) return text;
  throw new CliError(`"${text}" is not an ssh destination; expected an alias or [user@]host`);
}

function parseHost(text: string): string {
  const isAddress = isIP(text) !== 0 && !/^[0.:]+$|%/.test(text);
  if (isAddress || HOST_NAME.test(text)) return text.toLowerCase();
  throw new CliError(`"${text}" is not a host; expected a DNS name or IP address without a port`);
}
