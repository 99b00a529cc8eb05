// Writes the folder of a new node, and the certificates of nodes and clients.

import { parseBucketUrl } from '../../base/addresses/backup-location.js';
import { readPackageFile } from '../../platform/process.js';
import { isIssuedBy, issueCertificate } from './certificates.js';
import type { DeploymentDirectory } from './directory.js';
import { type InventoryNode, isStoreNode, shardsOf } from './inventory.js';
import { configNameOf, NodeConfig } from './node-config.js';
import {
  aclFile,
  bucketEnvironment,
  LISTS_SECRET_FILE,
  mailConfig,
  newSecret,
  storeConfig,
  storeUrl,
  type UserPasswords,
} from './templates.js';

interface DeploymentFacts {
  readonly id: string;
  readonly backupTo: string;
  readonly passwords: UserPasswords;
  readonly nextPasswords: UserPasswords | null;
}

/** Only a new deployment needs these: later nodes copy the files of an existing one. */
export interface NewBackupOptions {
  /** Public keys to encrypt to. */
  readonly recipients: readonly string[];
  /** The hosts get the bucket's credentials from their metadata service. */
  readonly usesMetadata: boolean;
}

/** Relative to a node's folder. */
const OWN_CERTIFICATE = /^etc\/(?:atlasd|smtp)\.(?:pem|key)$/;

/** Methods only stage their files. They throw CliError. */
export class NodeFiles {
  readonly #directory: DeploymentDirectory;
  readonly #facts: DeploymentFacts;
  /** Store nodes are generated only together, for a new deployment. */
  readonly #clusterSecret = newSecret();
  readonly #backups: NewBackupOptions;

  constructor(directory: DeploymentDirectory, facts: DeploymentFacts, backups: NewBackupOptions) {
    this.#directory = directory;
    this.#facts = facts;
    this.#backups = backups;
  }

  /** Writes the default files, for the first nodes of their kind. */
  async generate(node: InventoryNode, all: readonly InventoryNode[]): Promise<void> {
    const directory = this.#directory;
    const { backupTo, passwords, nextPasswords } = this.#facts;
    const { recipients, usesMetadata } = this.#backups;
    const { id } = node;
    if (isStoreNode(node)) {
      directory.stage(configNameOf(id), storeConfig(node, backupTo, recipients));
      directory.stage(`${id}/etc/cluster.secret`, this.#clusterSecret);
      directory.stage(`${id}/etc/users.acl`, aclFile(passwords));
      const bucket = parseBucketUrl(backupTo);
      if (bucket !== null) {
        directory.stage(`${id}/etc/backup.env`, bucketEnvironment(bucket, usesMetadata));
      }
    } else {
      const stores = all.filter(({ shard }) => shard === shardsOf(all)[0]);
      const url = storeUrl('smtp', (nextPasswords ?? passwords).smtp, stores);
      // Deployments from before 0.6.0 have no such secret.
      const hasSecret = directory.has(LISTS_SECRET_FILE);
      directory.stage(configNameOf(id), mailConfig(node, hasSecret));
      if (hasSecret) directory.stage(`${id}/etc/lists.secret`, directory.read(LISTS_SECRET_FILE));
      directory.stage(`${id}/etc/store.url`, `${url}\n`);
    }
    const unit = `systemd/helios-${isStoreNode(node) ? 'atlasd' : 'smtp'}.service`;
    directory.stage(`${id}/${unit}`, readPackageFile(`examples/${unit}`));
    await this.#identify(node);
  }

  /** Gives a new node the operator's files of `model`, with its own ID, address and certificate. */
  async copy(model: InventoryNode, node: InventoryNode): Promise<void> {
    const directory = this.#directory;
    for (const file of ['etc', 'systemd'].flatMap((it) => directory.filesIn(`${model.id}/${it}`))) {
      const name = file.slice(model.id.length + 1);
      if (!OWN_CERTIFICATE.test(name))
        directory.stage(`${node.id}/${name}`, directory.readBytes(file));
    }
    const config = new NodeConfig(directory, node.id);
    config.setNodeId(node.id);
    config.moveHost(model.host, node.host);
    if (isStoreNode(node)) config.setRole(node.role);
    await this.#identify(node);
  }

  /**
   * `host` is null for a client. Returns false, and keeps the files, if the folder has a
   * certificate from another CA.
   */
  certify(folder: string, host: string | null): Promise<boolean> {
    const directory = this.#directory;
    const ca = { cert: directory.read('private/ca.pem'), key: directory.read('private/ca.key') };
    const issue = async (location: string, name: string, hosts: readonly string[]) => {
      const file = `${location}/${name}.pem`;
      if (directory.has(file) && !isIssuedBy(ca, directory.read(file))) return false;
      const { cert, key } = await issueCertificate(ca, folder, hosts);
      directory.stage(file, cert);
      directory.stage(`${location}/${name}.key`, key);
      // An operator may have appended other CAs.
      if (!directory.has(`${location}/ca.pem`)) directory.stage(`${location}/ca.pem`, ca.cert);
      return true;
    };
    if (host === null) return issue(folder, 'client', []);
    if (folder.startsWith('mail-')) return issue(`${folder}/etc`, 'smtp', [host]);
    return issue(`${folder}/etc`, 'atlasd', [host, 'localhost', '127.0.0.1', '::1']);
  }

  /** Unique among all deployments. */
  identityOf(id: string): string {
    return `${this.#facts.id}-${id}`;
  }

  async #identify({ id, host }: InventoryNode): Promise<void> {
    this.#directory.stage(`${id}/identity`, `${this.identityOf(id)}\n`);
    await this.certify(id, host);
  }
}
