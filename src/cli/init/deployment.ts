// Creates and changes a deployment: a CA, secrets, and one folder for each node and client.
// Operators edit the generated files, so later commands replace only certificates and passwords.

import { randomBytes } from 'node:crypto';
import { isIP } from 'node:net';
import { z } from 'zod';
import { packagePath, readPackageFile } from '../../platform/process.js';
import { CliError } from '../admin/errors.js';
import { createCa, isIssuedBy, issueCertificate } from './certificates.js';
import { type DeploymentDirectory, STATE_FILE } from './directory.js';
import {
  aclFile,
  adminProfile,
  BUCKET_ENVIRONMENT,
  type DeployedNode,
  deployScript,
  mailConfig,
  passwordRule,
  storeConfig,
  storeUrl,
  USERS,
  type UserPasswords,
} from './templates.js';

export interface DeploymentAdditions {
  readonly storeHosts: readonly string[];
  readonly mailHosts: readonly string[];
  readonly clients: readonly string[];
}

export interface NodeLogin extends DeployedNode {
  /** The ssh destination: `host` or `user@host`. */
  readonly login: string;
}

/** Lists the nodes that have received the new passwords of a rotation. */
const ROTATION_FILE = 'private/rotation-deployed';
const LISTS_SECRET_FILE = 'admin/lists.secret';
export const PROFILE_FILE = 'admin/profile.yaml';
/** The last label is not numeric, so a mistyped IPv4 address is not a name. */
const HOST_NAME = /^(?:[a-z\d][a-z\d-]{0,62}\.)*(?!\d+$)[a-z\d][a-z\d-]{0,62}$/i;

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
type NodeKind = 'node' | 'mail';

/** Methods only stage their changes; the caller commits the directory. They throw CliError. */
export class Deployment {
  readonly #directory: DeploymentDirectory;
  readonly #state: State;

  private constructor(directory: DeploymentDirectory, state: State) {
    this.#directory = directory;
    this.#state = state;
  }

  static create(
    directory: DeploymentDirectory,
    additions: DeploymentAdditions,
    backupTo: string,
  ): void {
    if (!directory.isEmpty) {
      throw new CliError(
        `${directory.path} is not empty. Use "init add" to extend a deployment, or another --dir`,
      );
    }
    const id = randomBytes(4).toString('hex');
    const passwords = newPasswords();
    const state = { id, backupTo, folders: ['admin'], passwords, nextPasswords: null };
    const deployment = new Deployment(directory, state);
    const ca = createCa(`helios-ca-${id}`);
    directory.stage('.gitignore', '*\n');
    directory.stage('private/ca.pem', ca.cert);
    directory.stage('private/ca.key', ca.key);
    deployment.#stageScript();
    directory.stage(LISTS_SECRET_FILE, `${newSecret()}\n`);
    const peers = deployment.#add(additions, newSecret(), aclFile(passwords));
    directory.stage(PROFILE_FILE, adminProfile(storeUrl('default', passwords.default, peers)));
    deployment.#certify('admin');
  }

  static open(directory: DeploymentDirectory): Deployment {
    if (!directory.has(STATE_FILE)) {
      throw new CliError(`${directory.path} was not written by "helios-cli init"; check --dir`);
    }
    const text = directory.read(STATE_FILE);
    try {
      return new Deployment(directory, stateSchema.parse(JSON.parse(text)));
    } catch {
      throw new CliError(`${directory.path}/${STATE_FILE} is damaged; restore it from a copy`);
    }
  }

  /** The store nodes, then the mail nodes. */
  get logins(): NodeLogin[] {
    return [...this.#nodes('node'), ...this.#nodes('mail')];
  }

  /** Replaces the deploy.sh of version 0.5.0, which verifies nothing. Returns lines to print. */
  upgradeScript(): string[] {
    const directory = this.#directory;
    const script = directory.has('deploy.sh') ? directory.read('deploy.sh') : '';
    if (!script.includes('install.sh')) return [];
    directory.stage('deploy-0.5.0.sh', script);
    this.#stageScript();
    return [
      'deploy.sh now runs "helios-cli deploy", which also upgrades the hosts to this version.',
    ];
  }

  #stageScript(): void {
    this.#directory.stage('deploy.sh', deployScript(packagePath('bin/helios-cli')));
  }

  /** Records that these nodes run the files that they had when the directory was opened. */
  noteDeployed(ids: readonly string[]): void {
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

  /** Returns the new folders. Existing folders stay unchanged. */
  add(additions: DeploymentAdditions): string[] {
    const [first] = this.#nodes('node');
    if (first === undefined) throw new CliError("no store node's folder is left to copy from");
    const count = this.#state.folders.length;
    const copy = (name: string): string => this.#directory.read(`${first.id}/etc/${name}`);
    this.#add(additions, copy('cluster.secret'), copy('users.acl'));
    return this.#state.folders.slice(count);
  }

  /** Replaces the certificates that the CA issued, and their keys. Returns the skipped folders. */
  renew(): string[] {
    const skipped: string[] = [];
    for (const folder of this.#folders()) {
      if (!this.#certify(folder)) skipped.push(folder);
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
          'would lock clients out. Run "helios-cli deploy" first',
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
    for (const { id } of this.#nodes('node')) {
      for (const user of USERS) {
        const known = [passwords, next].map((each) => passwordRule(each[user]));
        const rules = accepted.map((each) => passwordRule(each[user])).join(' ');
        this.#replacePassword(`${id}/etc/users.acl`, [known.join(' '), ...known], rules);
      }
    }
    for (const { id } of this.#nodes('mail')) {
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

  /** Returns all store nodes. */
  #add(additions: DeploymentAdditions, clusterSecret: string, users: string): DeployedNode[] {
    const directory = this.#directory;
    const { backupTo, passwords, nextPasswords } = this.#state;
    const stores = this.#createNodes('node', additions.storeHosts);
    const peers = [...this.#nodes('node'), ...stores];
    for (const node of stores) {
      const { id } = node;
      directory.stage(`${id}/etc/atlasd.yaml`, storeConfig(node, peers, backupTo));
      directory.stage(`${id}/etc/cluster.secret`, clusterSecret);
      directory.stage(`${id}/etc/users.acl`, users);
      if (backupTo.startsWith('s3://')) directory.stage(`${id}/etc/backup.env`, BUCKET_ENVIRONMENT);
    }
    const url = storeUrl('smtp', (nextPasswords ?? passwords).smtp, peers);
    // Deployments from before 0.6.0 have no such secret.
    const listsSecret = directory.has(LISTS_SECRET_FILE) ? directory.read(LISTS_SECRET_FILE) : null;
    for (const node of this.#createNodes('mail', additions.mailHosts)) {
      directory.stage(`${node.id}/etc/smtp.yaml`, mailConfig(node, listsSecret !== null));
      if (listsSecret !== null) directory.stage(`${node.id}/etc/lists.secret`, listsSecret);
      directory.stage(`${node.id}/etc/store.url`, `${url}\n`);
    }
    for (const name of new Set(additions.clients)) {
      if (!/^\w[\w.-]{0,49}$/.test(name)) {
        throw new CliError(`"${name}" is not a client name; expected letters, digits, . _ and -`);
      }
      this.#claimFolder(`client-${name}`);
      this.#certify(`client-${name}`);
    }
    this.#stageState();
    return peers;
  }

  /** Assigns IDs, and stages the files that both kinds of node have. */
  #createNodes(kind: NodeKind, hosts: readonly string[]): DeployedNode[] {
    const directory = this.#directory;
    const taken = new Map(this.#nodes(kind).map(({ id, host }) => [host, id]));
    const service = kind === 'node' ? 'helios-atlasd.service' : 'helios-smtp.service';
    return hosts.map(parseLogin).map(({ host, login }) => {
      if (taken.has(host)) throw new CliError(`${host} is already the host of ${taken.get(host)}`);
      const id = `${kind}-${this.#state.folders.filter((each) => each.startsWith(kind)).length + 1}`;
      taken.set(host, id);
      this.#claimFolder(id);
      directory.stage(`${id}/host`, `${login}\n`);
      directory.stage(`${id}/identity`, `${this.#state.id}-${id}\n`);
      directory.stage(`${id}/systemd/${service}`, readPackageFile(`examples/systemd/${service}`));
      this.#certify(id);
      return { id, host };
    });
  }

  #claimFolder(folder: string): void {
    if (this.#directory.has(folder)) {
      throw new CliError(`${this.#directory.path}/${folder} already exists`);
    }
    this.#state.folders.push(folder);
  }

  /** Returns false, and keeps the files, if the folder has a certificate from another CA. */
  #certify(folder: string): boolean {
    const directory = this.#directory;
    const ca = { cert: directory.read('private/ca.pem'), key: directory.read('private/ca.key') };
    const issue = (location: string, name: string, hosts: readonly string[]): boolean => {
      const file = `${location}/${name}.pem`;
      if (directory.has(file) && !isIssuedBy(ca, directory.read(file))) return false;
      const { cert, key } = issueCertificate(ca, folder, hosts);
      directory.stage(file, cert);
      directory.stage(`${location}/${name}.key`, key);
      // An operator may have appended other CAs.
      if (!directory.has(`${location}/ca.pem`)) directory.stage(`${location}/ca.pem`, ca.cert);
      return true;
    };
    if (folder.startsWith('node-')) {
      const hosts = [this.#loginOf(folder).host, 'localhost', '127.0.0.1', '::1'];
      return issue(`${folder}/etc`, 'atlasd', hosts);
    }
    if (folder.startsWith('mail-'))
      return issue(`${folder}/etc`, 'smtp', [this.#loginOf(folder).host]);
    return issue(folder, 'client', []);
  }

  /** The folders on disk. An operator retires a node or client by deleting its folder. */
  #folders(): string[] {
    return this.#state.folders.filter((folder) => this.#directory.has(folder));
  }

  #nodes(kind: NodeKind): NodeLogin[] {
    const ids = this.#folders().filter((folder) => folder.startsWith(kind));
    return ids.map((id) => ({ id, ...this.#loginOf(id) }));
  }

  #loginOf(id: string): Omit<NodeLogin, 'id'> {
    return parseLogin(this.#directory.read(`${id}/host`).trim());
  }

  #stageState(): void {
    this.#directory.stage(STATE_FILE, `${JSON.stringify(this.#state, null, 2)}\n`);
  }
}

function parseLogin(text: string): Omit<NodeLogin, 'id'> {
  const user = text.slice(0, text.lastIndexOf('@') + 1);
  if (!/^(?:\w[\w.@-]*@)?$/.test(user)) throw new CliError(`"${text}" has an invalid user name`);
  const host = parseHost(text.slice(user.length));
  return { host, login: user + host };
}

function parseHost(text: string): string {
  const isAddress = isIP(text) !== 0 && !/^[0.:]+$|%/.test(text);
  if (isAddress || HOST_NAME.test(text)) return text.toLowerCase();
  throw new CliError(`"${text}" is not a host; expected a DNS name or IP address without a port`);
}

function newSecret(): string {
  return randomBytes(32).toString('hex');
}

function newPasswords(): UserPasswords {
  return { default: newSecret(), smtp: newSecret() };
}
