// helios-cli deploy --adopt: replaces a lost deployment directory. A new directory from `init`
// takes over the files of the running hosts, which accept its CA and passwords beside the old ones.

import { join } from 'node:path';
import { pluralize } from '../../base/text/quantities.js';
import { CliError } from '../../cli/frame/errors.js';
import { readProfile } from '../../cli/frame/profile.js';
import type { Terminal } from '../../cli/frame/terminal.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import { ClusterProbe } from '../cluster/cluster-probe.js';
import type { HostLink } from '../hosts/host-link.js';
import type { HostLocks } from '../hosts/locks.js';
import { arePeers } from '../hosts/network-check.js';
import {
  CONFIG_DIRECTORY,
  type FileSet,
  isGenerated,
  textIn,
  UNIT_DIRECTORY,
  USERS_FILE,
} from '../hosts/protocol.js';
import { type DeploymentDirectory, STATE_FILE } from '../init/directory.js';
import {
  LISTS_SECRET_FILE,
  PROFILE_FILE,
  passwordRule,
  USERS,
  type UserPasswords,
} from '../init/templates.js';
import {
  type DeployContext,
  type DeployOperation,
  forEachNode,
  settleMsOf,
  waitOut,
} from '../run.js';
import { withoutLevelCap, withRecipients } from './config-edits.js';
import type { NodeFolder } from './node-folder.js';
import { NodeSettings } from './node-settings.js';
import type { Revisions } from './revisions.js';

const CA_FILE = `${CONFIG_DIRECTORY}/ca.pem`;
const URL_FILE = `${CONFIG_DIRECTORY}/store.url`;
const SECRET_FILE = `${CONFIG_DIRECTORY}/lists.secret`;

interface AdoptionInputs {
  readonly terminal: Terminal;
  readonly directory: DeploymentDirectory;
  readonly locks: HostLocks;
  readonly revisions: Revisions;
}

/** A node with the identity of its host, and the host's files plus the new credentials. */
interface AdoptedNode extends NodeFolder {
  readonly link: HostLink;
  readonly release: string;
}

export class Adoption implements DeployOperation {
  readonly changes = {};
  hasChanged = false;
  readonly #context: DeployContext;
  readonly #inputs: AdoptionInputs;

  constructor(context: DeployContext, inputs: AdoptionInputs) {
    this.#context = context;
    this.#inputs = inputs;
  }

  async run(): Promise<string[]> {
    const { folders, options, say } = this.#context;
    const nodes: AdoptedNode[] = [];
    await forEachNode(folders, async (folder) => {
      nodes[folders.indexOf(folder)] = await this.#read(folder);
    });
    if (nodes.every(({ identity }, at) => identity === folders[at]!.identity))
      throw new CliError('the hosts already belong to this directory. Deploy without --adopt');
    const stores = nodes.filter(({ isStore }) => isStore);
    await forEachNode(stores, async (node) => refuseWrongPlace(node, stores));
    if (options.isDryRun) {
      for (const { id } of nodes) say(`${id}: would copy its host's files into this directory`);
      for (const { id } of stores) say(`${id}: would add the new CA and passwords`);
      return [];
    }
    this.hasChanged = true;
    const { directory, revisions, locks } = this.#inputs;
    await revisions.adopt(nodes.map((folder) => ({ ...locks.hostOf(folder), folder })));
    for (const node of stores) {
      say(`${node.id}: adding the new CA and passwords`);
      await reload(node);
    }
    this.#writeFiles(nodes);
    await this.#awaitLogin(stores);
    // Last, so that an interrupted run can be repeated.
    for (const { id, identity } of nodes) directory.stage(`${id}/identity`, `${identity}\n`);
    directory.commit();
    return [
      `Adopted ${pluralize(nodes.length, 'node')}. The lost passwords and certificates stay valid.`,
    ];
  }

  async #read(folder: NodeFolder): Promise<AdoptedNode> {
    const { directory, locks } = this.#inputs;
    const { id, host, service } = folder;
    const { link, state } = locks.hostOf(folder);
    const { installed } = state;
    if (installed === null || state.release === '')
      throw new CliError(`"helios-cli deploy" has not installed ${service} on this host`);
    const { identity } = installed;
    const name = identity.slice(identity.indexOf('-') + 1);
    if (name !== id)
      throw new CliError(`this host runs ${name}. Run init again, with ${name}=${host}`);
    const { passwords } = JSON.parse(directory.read(STATE_FILE));
    const files = withCredentials(installed.files, directory.read('private/ca.pem'), passwords);
    const settings = new NodeSettings(service, files);
    return { ...folder, identity, files, settings, link, release: state.release };
  }

  #writeFiles(nodes: readonly AdoptedNode[]): void {
    const { directory } = this.#inputs;
    for (const [at, node] of nodes.entries()) {
      // The backup key may be lost too. The next run deploys the one that init has set.
      const { isStore, settings } = this.#context.folders[at]!;
      const recipients = isStore ? settings.value(atlasSettings.backupRecipients) : [];
      const { id, files } = withRecipients(withoutLevelCap(node), recipients);
      for (const path of Object.keys(files).filter((each) => !isGenerated(each))) {
        const name = path.replace(CONFIG_DIRECTORY, 'etc').replace(UNIT_DIRECTORY, 'systemd');
        if (name === path || name.split('/').includes('..'))
          throw new CliError(`${id}: its host lists the unexpected file ${path}`);
        directory.stage(`${id}/${name}`, Buffer.from(files[path]!, 'base64'));
      }
      if (SECRET_FILE in files) directory.stage(LISTS_SECRET_FILE, textIn(files, SECRET_FILE));
    }
    // The nodes keep their certificates, so present and future clients must trust the lost CA.
    for (const name of ['private/ca.pem', 'admin/ca.pem']) {
      directory.stage(
        name,
        withCertificates(directory.read(name), textIn(nodes[0]!.files, CA_FILE)),
      );
    }
    directory.commit();
  }

  async #awaitLogin(stores: readonly AdoptedNode[]): Promise<void> {
    const context = this.#context;
    const { terminal, directory } = this.#inputs;
    const profile = await readProfile(join(directory.path, PROFILE_FILE));
    const cluster = new ClusterProbe(terminal, profile, stores);
    const obstacle = await waitOut(context, 'cluster', settleMsOf(context), async () => {
      const view = await cluster.view(null);
      return typeof view === 'string' ? view : '';
    });
    if (obstacle !== '') throw new CliError(`the new profile does not work: ${obstacle}`);
  }
}

/** `init` has derived the inventory from its arguments, which must describe the running cluster. */
function refuseWrongPlace(node: AdoptedNode, stores: readonly AdoptedNode[]): void {
  const { settings, role, shard, host } = node;
  const advice = `Run init again without ${host}, and add it with "init add"`;
  if (settings.value(atlasSettings.raftRole) !== role)
    throw new CliError(`it is not a ${role}. ${advice}, with or without --replica`);
  const hasPeers = (each: NodeFolder): boolean =>
    each.settings.value(atlasSettings.raftPeers).length > 0;
  const misplaced = stores
    .slice(0, stores.indexOf(node))
    .filter((other) => hasPeers(node) && hasPeers(other))
    .find((other) => arePeers(node, other) !== (other.shard === shard));
  if (misplaced === undefined) return;
  const place = misplaced.shard === shard ? 'another shard than' : 'the same shard as';
  throw new CliError(`it is in ${place} ${misplaced.id}. ${advice} and --shard`);
}

/** Keeps the program, because an upgrade needs the new login for its checks and its backup. */
async function reload({ link, service, identity, files, release }: AdoptedNode): Promise<void> {
  await link.call('claim', { service, identity, files, release, backupDirectory: '' });
  if ((await link.call('state')).state !== 'running') return;
  const { unfinished } = await link.call('changes');
  await link.call('reload');
  if (unfinished === null) await link.call('commit');
}

/** Adds a CA and passwords to a node's files, unless they are there already. */
function withCredentials(files: FileSet, ca: string, passwords: UserPasswords): FileSet {
  const result = { ...files };
  const edit = (path: string, change: (text: string) => string): void => {
    if (path in files) result[path] = Buffer.from(change(textIn(result, path))).toString('base64');
  };
  edit(CA_FILE, (text) => withCertificates(text, ca));
  for (const user of USERS) {
    const rule = passwordRule(passwords[user]);
    const line = new RegExp(`^[ \\t]*user[ \\t]+${user}[ \\t].*`, 'm');
    edit(USERS_FILE, (text) => (text.includes(rule) ? text : text.replace(line, `$& ${rule}`)));
  }
  edit(URL_FILE, (text) => text.replace(/\/\/smtp:[^@]*@/, `//smtp:${passwords.smtp}@`));
  return result;
}

function withCertificates(bundle: string, more: string): string {
  const certificates = more.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g);
  const missing = (certificates ?? []).filter((each) => !bundle.includes(each));
  return `${[bundle.trimEnd(), ...missing].join('\n')}\n`;
}
