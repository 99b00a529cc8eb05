// Creates and changes a deployment: a CA, secrets, and one folder for each node and client.
// Operators edit the generated files, so later commands replace only certificates, passwords and
// what follows from the inventory.

import { randomBytes } from 'node:crypto';
import { z } from 'zod';
import { CliError } from '../../cli/frame/errors.js';
import { packagePath } from '../../platform/process.js';
import { createCa } from './certificates.js';
import { type DeploymentDirectory, STATE_FILE } from './directory.js';
import { stagePeerLists, stageStoreUrls } from './host-lists.js';
import {
  INVENTORY_FILE,
  Inventory,
  type InventoryNode,
  isStoreNode,
  shardsOf,
} from './inventory.js';
import { InventoryEdits, type NewHosts } from './inventory-edits.js';
import { stageMigration } from './migration.js';
import { configNameOf, NodeConfig } from './node-config.js';
import { type NewBackupOptions, NodeFiles } from './node-files.js';
import { type NodeRecord, readNodeRecords, stageNodeRecords } from './node-records.js';
import {
  adminProfile,
  deployScript,
  LISTS_SECRET_FILE,
  newSecret,
  PROFILE_FILE,
  passwordRule,
  storeUrl,
  USERS,
  type UserPasswords,
} from './templates.js';

export interface DeploymentAdditions extends NewHosts {
  readonly clients: readonly string[];
}

/** Lists the nodes that have received the new passwords of a rotation. */
const ROTATION_FILE = 'private/rotation-deployed';
const SERVED_FILE = 'private/served-shards';

const passwordsSchema = z.object({ default: z.string().min(1), smtp: z.string().min(1) });
const stateSchema = z.object({
  id: z.string(),
  backupTo: z.string(),
  /** Includes deleted folders, so that a node ID is never reused. */
  folders: z.array(z.string()),
  passwords: passwordsSchema,
  /** Set during a rotation. */
  nextPasswords: passwordsSchema.nullable(),
});
type State = z.infer<typeof stateSchema>;

/** Methods only stage their changes; the caller commits the directory. They throw CliError. */
export class Deployment {
  readonly #directory: DeploymentDirectory;
  readonly #state: State;
  readonly #files: NodeFiles;

  private constructor(
    directory: DeploymentDirectory,
    state: State,
    backups: NewBackupOptions = { recipients: [], usesMetadata: false },
  ) {
    this.#directory = directory;
    this.#state = state;
    this.#files = new NodeFiles(directory, state, backups);
  }

  static async create(
    directory: DeploymentDirectory,
    additions: DeploymentAdditions,
    backupTo: string,
    backups: NewBackupOptions = { recipients: [], usesMetadata: false },
  ): Promise<void> {
    if (!directory.isEmpty) {
      throw new CliError(
        `${directory.path} is not empty. Use "init add" to extend a deployment, or another --dir`,
      );
    }
    const id = randomBytes(4).toString('hex');
    const passwords = newPasswords();
    const state = { id, backupTo, folders: ['admin'], passwords, nextPasswords: null };
    const deployment = new Deployment(directory, state, backups);
    const ca = await createCa(`helios-ca-${id}`);
    directory.stage('.gitignore', '*\n');
    directory.stage('private/ca.pem', ca.cert);
    directory.stage('private/ca.key', ca.key);
    directory.stage('deploy.sh', deployScript(packagePath('bin/helios-cli')));
    stageNodeRecords(directory, []);
    directory.stage(LISTS_SECRET_FILE, `${newSecret()}\n`);
    await deployment.add(additions);
    const stores = deployment.logins.filter(isStoreNode);
    directory.stage(PROFILE_FILE, adminProfile(storeUrl('default', passwords.default, stores)));
    await deployment.#files.certify('admin', null);
  }

  static open(directory: DeploymentDirectory): Deployment {
    if (!directory.has(STATE_FILE)) {
      throw new CliError(`${directory.path} was not written by "helios-cli init"; check --dir`);
    }
    const state = directory.readJson(STATE_FILE, stateSchema);
    stageMigration(directory, state.folders);
    return new Deployment(directory, state);
  }

  /**
   * The store nodes, then the mail nodes, without the skipped ones. Throws if their files lag
   * behind the inventory.
   */
  get logins(): InventoryNode[] {
    const { nodes } = this.#readInventory();
    const placeOf = ({ id, host, role, shard }: InventoryNode) => [id, host, role, shard].join();
    const places = (some: readonly InventoryNode[]): string => some.map(placeOf).sort().join();
    if (places(nodes) !== places(this.#recorded('listed')))
      throw new CliError(`${INVENTORY_FILE} was edited. Run "helios-cli init update" first`);
    const present = nodes.filter((node) => this.#hasFolder(node));
    if (!present.some(isStoreNode)) throw new CliError("no store node's folder is left");
    return present;
  }

  /**
   * A warning for each node without a folder. That can be an accident, so no command touches the
   * node's host or its membership.
   */
  get skippedNodes(): string[] {
    return this.#recorded('listed')
      .filter((node) => !this.#hasFolder(node))
      .map(
        ({ id, host }) =>
          `${id} (${host}) has no folder, so it is skipped. Put the folder back, or run "helios-cli init remove ${id}"`,
      );
  }

  /** The nodes that have left the inventory, and that no deployment has retired yet. */
  get leaving(): InventoryNode[] {
    return this.#recorded('leaving');
  }

  /** Every node that the deployment has had. */
  get records(): NodeRecord[] {
    return readNodeRecords(this.#directory);
  }

  identityOf(id: string): string {
    return this.#files.identityOf(id);
  }

  /** Deletes the folder of a node that has left the cluster and its host. */
  noteRetired(id: string): void {
    const retire = (node: NodeRecord): NodeRecord =>
      node.id === id ? { ...node, state: 'retired' } : node;
    stageNodeRecords(this.#directory, this.records.map(retire));
    this.#directory.stageRemoval(id);
  }

  /** The shards that have served clients after a deployment from this directory. */
  get servedShards(): number[] {
    const text = this.#directory.has(SERVED_FILE) ? this.#directory.read(SERVED_FILE) : '';
    return (text.match(/\d+/g) ?? []).map(Number);
  }

  /** Records that these nodes run the files that they had when the directory was opened. */
  noteDeployed(ids: readonly string[]): void {
    const shards = this.records.filter(({ id }) => ids.includes(id)).map(({ shard }) => shard);
    const served = new Set([...this.servedShards, ...shards.filter((shard) => shard > 0)]);
    if (served.size > this.servedShards.length)
      this.#directory.stage(SERVED_FILE, `${[...served].join('\n')}\n`);
    const hasArrived = ({ id, movedFrom }: NodeRecord) => movedFrom && ids.includes(id);
    if (this.records.some(hasArrived)) {
      stageNodeRecords(
        this.#directory,
        this.records.map((node) => (hasArrived(node) ? { ...node, movedFrom: undefined } : node)),
      );
    }
    const { nextPasswords: next } = this.#state;
    if (next === null) return;
    const rotated = new Set([...this.#rotatedNodes(next), ...ids]);
    this.#directory.stage(
      ROTATION_FILE,
      `${[passwordRule(next.default), ...rotated].join('\n')}\n`,
    );
  }

  #rotatedNodes(next: UserPasswords): string[] {
    if (!this.#directory.has(ROTATION_FILE)) return [];
    const [rotation, ...ids] = this.#directory.read(ROTATION_FILE).trim().split(/\s+/);
    return rotation === passwordRule(next.default) ? ids : [];
  }

  /** This method and the next three return lines to print. */
  async add(additions: DeploymentAdditions): Promise<string[]> {
    const hasHosts = additions.storeHosts.length + additions.mailHosts.length > 0;
    const lines = hasHosts ? await this.#editInventory((edits) => edits.add(additions)) : [];
    for (const name of new Set(additions.clients)) {
      if (!/^\w[\w.-]{0,49}$/.test(name)) {
        throw new CliError(`"${name}" is not a client name; expected letters, digits, . _ and -`);
      }
      this.#claimFolder(`client-${name}`);
      await this.#files.certify(`client-${name}`, null);
      lines.push(`Wrote client-${name}.`);
    }
    this.#stageState();
    return lines;
  }

  replace(pairs: readonly string[], ssh: readonly string[]): Promise<string[]> {
    return this.#editInventory((edits) => edits.replace(pairs, ssh));
  }

  remove(names: readonly string[]): Promise<string[]> {
    return this.#editInventory((edits) => edits.remove(names));
  }

  /** Applies the operator's edits of the inventory. */
  update(): Promise<string[]> {
    return this.#editInventory(() => {});
  }

  /** Replaces the certificates that the CA issued, and their keys. Returns the skipped folders. */
  async renew(): Promise<string[]> {
    const skipped: string[] = [];
    const hosts = new Map([...this.logins, ...this.leaving].map(({ id, host }) => [id, host]));
    for (const folder of this.#state.folders.filter((name) => this.#directory.has(name))) {
      if (!(await this.#files.certify(folder, hosts.get(folder) ?? null))) skipped.push(folder);
    }
    return skipped;
  }

  /** Adds a second password to each user, and gives it to the mail nodes. Safe to repeat. */
  beginRotation(): void {
    const next = this.#state.nextPasswords ?? newPasswords();
    this.#state.nextPasswords = next;
    // The state is written first, so that an interrupted run resumes with the same passwords.
    this.#stageState();
    this.#stageRotation(next, [this.#state.passwords, next]);
  }

  /** Removes the old passwords. The profile changes only now, when the store knows the new one. */
  finishRotation(): void {
    const { passwords, nextPasswords: next } = this.#state;
    if (next === null) throw new CliError('no rotation is in progress; run it without --finish');
    const rotated = this.#rotatedNodes(next);
    const pending = this.logins.map(({ id }) => id).filter((id) => !rotated.includes(id));
    if (pending.length > 0) {
      throw new CliError(
        `the new passwords are not deployed to ${pending.join(', ')}, so removing the old ones ` +
          'would lock clients out. Run "helios-cli deploy --keep-release" first',
      );
    }
    this.#stageRotation(next, [next]);
    this.#replacePassword(PROFILE_FILE, [passwords.default, next.default], next.default);
    this.#state.passwords = next;
    this.#state.nextPasswords = null;
    this.#stageState();
  }

  #stageRotation(next: UserPasswords, accepted: readonly UserPasswords[]): void {
    const { passwords } = this.#state;
    for (const { id } of this.logins.filter(isStoreNode)) {
      for (const user of USERS) {
        const known = [passwords, next].map((each) => passwordRule(each[user]));
        const rules = accepted.map((each) => passwordRule(each[user])).join(' ');
        this.#replacePassword(`${id}/etc/users.acl`, [known.join(' '), ...known], rules);
      }
    }
    for (const { id } of this.logins.filter((node) => !isStoreNode(node))) {
      this.#replacePassword(`${id}/etc/store.url`, [passwords.smtp, next.smtp], next.smtp);
    }
  }

  /** Replaces the first of `candidates` that the file contains. */
  #replacePassword(file: string, candidates: readonly string[], replacement: string): void {
    const text = this.#directory.read(file);
    const found = candidates.find((candidate) => text.includes(candidate));
    if (found === undefined) {
      throw new CliError(
        `${file} does not use the passwords in ${STATE_FILE}; nothing was changed`,
      );
    }
    this.#directory.stage(file, text.replaceAll(found, replacement));
  }

  #readInventory(): Inventory {
    const isNew = !this.#directory.has(INVENTORY_FILE);
    return isNew ? new Inventory() : new Inventory(this.#directory.read(INVENTORY_FILE));
  }

  #recorded(wanted: NodeRecord['state']): InventoryNode[] {
    return this.records.filter(({ state }) => state === wanted);
  }

  async #editInventory(edit: (edits: InventoryEdits) => void): Promise<string[]> {
    const directory = this.#directory;
    const { records, leaving } = this;
    const inventory = this.#readInventory();
    const edits = new InventoryEdits(inventory, this.#state.folders, leaving);
    edit(edits);
    const skipped = this.#recorded('listed').filter(
      (node) => !this.#hasFolder(node) && inventory.nodes.some(({ id }) => id === node.id),
    );
    const isActive = ({ id }: InventoryNode): boolean => !skipped.some((node) => node.id === id);
    const before = this.#recorded('listed').filter(isActive);
    const after = inventory.nodes.filter(isActive);
    const isListed = ({ id }: InventoryNode): boolean => after.some((node) => node.id === id);
    const gone = [...before, ...leaving].filter((node) => !isListed(node));
    refuseInvalidInventory(after, gone);
    refuseReusedShard(after, records);
    // New folders are copied from the old ones, whose URLs then change together.
    const lines: string[] = [];
    for (const node of after) {
      const record = records.find(({ id }) => id === node.id);
      const written =
        record === undefined
          ? await this.#createNode(node, edits.replaced.get(node.id), before, after)
          : await this.#changeNode(record, node);
      lines.push(...written);
    }
    stagePeerLists(directory, { before, after }, this.#state.folders);
    for (const name of stageStoreUrls(directory, { before, after }))
      lines.push(`Warning: ${name} does not list the store hosts, so it is unchanged.`);
    for (const { id, host } of gone) lines.push(`The next deployment removes ${id} (${host}).`);
    lines.push(...voterWarnings(before, after));
    const superseded = skipped.filter((old) => after.some((node) => areRivals(old, node)));
    for (const { id } of superseded) inventory.remove(id);
    directory.stage(INVENTORY_FILE, inventory.text);
    stageNodeRecords(directory, [
      ...inventory.nodes.map((node) => listedRecord(node, records)),
      ...superseded.map((node): NodeRecord => ({ ...node, state: 'retired' })),
      ...gone.map((node): NodeRecord => ({ ...node, state: 'leaving' })),
      ...records.filter(({ state }) => state === 'retired'),
    ]);
    this.#stageState();
    return lines;
  }

  async #createNode(
    node: InventoryNode,
    replaced: InventoryNode | undefined,
    before: readonly InventoryNode[],
    after: readonly InventoryNode[],
  ): Promise<string[]> {
    const { id, host } = node;
    if (this.#state.folders.includes(id)) throw new CliError(`the ID ${id} has been used already`);
    this.#claimFolder(id);
    const model = [replaced ?? [], before.filter(({ shard }) => shard === node.shard), before]
      .flat()
      .filter((other) => isStoreNode(other) === isStoreNode(node))
      .find((other) => this.#directory.has(configNameOf(other.id)));
    if (model === undefined) {
      if (isStoreNode(node) && before.length > 0)
        throw new CliError("no store node's folder is left to copy from");
      await this.#files.generate(node, after);
      return [`Wrote ${id} for ${host}.`];
    }
    await this.#files.copy(model, node);
    const review = new NodeConfig(this.#directory, id).machineSettings;
    const advice = review.length > 0 ? ` Review ${review.join(', ')} there.` : '';
    return [`Wrote ${id} for ${host}, with the settings of ${model.id}.${advice}`];
  }

  async #changeNode(old: NodeRecord, node: InventoryNode): Promise<string[]> {
    const { id, host, role } = node;
    if (old.state === 'retired') throw new CliError(`the ID ${id} has been used already`);
    if (old.shard !== node.shard)
      throw new CliError(
        `${id} cannot change its shard. Remove it, deploy, and add its host again`,
      );
    if (!this.#hasFolder(node)) throw new CliError(`${id} has no folder. Put it back`);
    const config = new NodeConfig(this.#directory, id);
    if (old.role !== role) config.setRole(role);
    if (old.host === host) return old.state === 'leaving' ? [`${id} stays on ${host}.`] : [];
    config.moveHost(old.host, host);
    const isCertified = await this.#files.certify(id, host);
    return [`${id} is now at ${host}.${isCertified ? '' : ' Replace its certificate yourself.'}`];
  }

  #hasFolder({ id }: InventoryNode): boolean {
    return this.#directory.filesIn(id).length > 0;
  }

  #claimFolder(folder: string): void {
    if (this.#directory.has(folder)) {
      throw new CliError(`${this.#directory.path}/${folder} already exists`);
    }
    this.#state.folders.push(folder);
  }

  #stageState(): void {
    this.#directory.stage(STATE_FILE, `${JSON.stringify(this.#state, null, 2)}\n`);
  }
}

function listedRecord(node: InventoryNode, records: readonly NodeRecord[]): NodeRecord {
  const old = records.find(({ id }) => id === node.id) ?? { ...node, movedFrom: undefined };
  const { host, login } = old.movedFrom ?? old;
  const hasMoved = isStoreNode(node) && host !== node.host;
  return { ...node, state: 'listed', movedFrom: hasMoved ? { host, login } : undefined };
}

/** A warning for each shard that an edit leaves with fewer than three voters. */
function voterWarnings(
  before: readonly InventoryNode[],
  after: readonly InventoryNode[],
): string[] {
  const votersIn = (nodes: readonly InventoryNode[], shard: number): number =>
    nodes.filter((node) => node.shard === shard && node.role === 'voter').length;
  return shardsOf(after)
    .filter((shard) => votersIn(after, shard) < Math.min(votersIn(before, shard), 3))
    .map(
      (shard) =>
        `Warning: shard ${shard} goes from ${votersIn(before, shard)} voters to ` +
        `${votersIn(after, shard)}. It needs three to survive the loss of a host.`,
    );
}

/** A host runs at most one store node and one mail node. */
function areRivals(node: InventoryNode, other: InventoryNode): boolean {
  return other.host === node.host && isStoreNode(other) === isStoreNode(node);
}

function refuseInvalidInventory(
  nodes: readonly InventoryNode[],
  leaving: readonly InventoryNode[],
): void {
  const shards = shardsOf(nodes);
  if (shards.length === 0) throw new CliError('a deployment needs a store node');
  for (const shard of shards) {
    if (!nodes.some((node) => node.shard === shard && node.role === 'voter'))
      throw new CliError(`shard ${shard} needs a voter`);
  }
  for (const node of nodes) {
    const isRival = (other: InventoryNode): boolean => areRivals(node, other);
    const first = leaving.find(isRival) ?? nodes.find(isRival)!;
    if (first === node) continue;
    const advice = leaving.includes(first) ? ', until the next deployment removes it' : '';
    throw new CliError(`${node.host} is already the host of ${first.id}${advice}`);
  }
}

/** The first shard stands for the cluster, and a number tells whose backups belong to a shard. */
function refuseReusedShard(nodes: readonly InventoryNode[], records: readonly NodeRecord[]): void {
  const current = shardsOf(records.filter(({ state }) => state !== 'retired'));
  const last = shardsOf(records).at(-1) ?? 0;
  if (shardsOf(nodes).some((shard) => shard <= last && !current.includes(shard)))
    throw new CliError(`a new shard needs a number above ${last}`);
}

function newPasswords(): UserPasswords {
  return { default: newSecret(), smtp: newSecret() };
}
