// Turns a node's folder in the deployment directory into the files that its host should have.

import { resolve } from 'node:path';
import { CREDENTIALS_VARIABLE, isMeantAsUrl } from '../../base/addresses/backup-location.js';
import { reasonOf } from '../../base/errors.js';
import { CliError } from '../../cli/frame/errors.js';
import { mailSettings } from '../../mail/settings/settings.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import {
  BACKUP_DROP_IN,
  CONFIG_DIRECTORY,
  configFileOf,
  type DesiredNode,
  SERVICE_HOME,
  startDropInOf,
  textIn,
  UNIT_DIRECTORY,
} from '../hosts/protocol.js';
import { Deployment } from '../init/deployment.js';
import type { DeploymentDirectory } from '../init/directory.js';
import { type InventoryNode, isStoreNode } from '../init/inventory.js';
import { mailConfig, storeConfig } from '../init/templates.js';
import { NodeSettings } from './node-settings.js';
import { backupDirectoryDropIn, directiveValues, parseEnvironment, startDropIn } from './units.js';

const BUCKET_ENVIRONMENT_FILE = `${CONFIG_DIRECTORY}/backup.env`;

export interface NodeFolder extends InventoryNode, Omit<DesiredNode, 'release'> {
  readonly isStore: boolean;
  readonly settings: NodeSettings;
  /** A directory on the host, or a bucket. Empty without scheduled backups. */
  readonly backupTo: string;
}

/** Store nodes come first. Throws CliError. */
export function readNodeFolders(directory: DeploymentDirectory): NodeFolder[] {
  return Deployment.open(directory).logins.map((node) => readWithId(directory, node));
}

/** A node can leave although its folder has been deleted. Throws CliError. */
export function readLeavingFolders(directory: DeploymentDirectory): NodeFolder[] {
  const deployment = Deployment.open(directory);
  return deployment.leaving.map((node) => {
    if (directory.has(node.id)) return readWithId(directory, node);
    const isStore = isStoreNode(node);
    const service = isStore ? 'helios-atlasd' : 'helios-smtp';
    const config = isStore ? storeConfig(node, '') : mailConfig(node, false);
    const files = { [configFileOf(service)]: Buffer.from(config).toString('base64') };
    const settings = new NodeSettings(service, files);
    const identity = deployment.identityOf(node.id);
    return {
      ...node,
      isStore,
      service,
      identity,
      files,
      settings,
      backupTo: '',
      backupDirectory: '',
    };
  });
}

function readWithId(directory: DeploymentDirectory, node: InventoryNode): NodeFolder {
  try {
    return readNodeFolder(directory, node);
  } catch (error) {
    throw new CliError(`${node.id}: ${reasonOf(error)}`);
  }
}

export function bucketVariables({ files }: Pick<NodeFolder, 'files'>): Record<string, string> {
  return parseEnvironment(textIn(files, BUCKET_ENVIRONMENT_FILE));
}

function readNodeFolder(directory: DeploymentDirectory, node: InventoryNode): NodeFolder {
  const isStore = isStoreNode(node);
  const service = isStore ? 'helios-atlasd' : 'helios-smtp';
  const unit = `${UNIT_DIRECTORY}/${service}.service`;
  const files = Object.fromEntries([
    ...readTree(directory, `${node.id}/etc`, CONFIG_DIRECTORY),
    ...readTree(directory, `${node.id}/systemd`, UNIT_DIRECTORY),
  ]);
  const put = (name: string, text: string): void => {
    files[name] = Buffer.from(text).toString('base64');
  };
  for (const name of [configFileOf(service), unit]) {
    if (!(name in files)) throw new Error(`its folder has no file for ${name}`);
  }
  if (directiveValues(textIn(files, unit), 'User').length === 0) {
    throw new Error(`${service}.service would run as root. Copy it from examples/systemd`);
  }
  const settings = new NodeSettings(service, files);
  const target = isStore ? settings.value(atlasSettings.backupTo) : '';
  const backupDirectory =
    target === '' || isMeantAsUrl(target) ? '' : resolve(SERVICE_HOME, target);
  if (/^\/(?:home|root|tmp|var\/tmp)(?:\/|$)/.test(backupDirectory)) {
    throw new Error('backup_to: the service cannot use home or temporary directories');
  }
  if (backupDirectory !== '') put(BACKUP_DROP_IN, backupDirectoryDropIn(backupDirectory));
  else if (target !== '') put(BACKUP_DROP_IN, bucketDropIn(settings));
  const ownUnits = Object.keys(files).filter((name) => name.startsWith(unit));
  const unitText = ownUnits.map((name) => textIn(files, name)).join('\n');
  put(startDropInOf(service), startDropIn(unitText, isStore ? settings.dataDirectories : []));
  const identity = directory.read(`${node.id}/identity`).trim();
  const backupTo = backupDirectory || target;
  return { ...node, isStore, service, identity, files, settings, backupTo, backupDirectory };
}

/** The backup commands of a deployment run with the unit's environment, and read no settings. */
function bucketDropIn(settings: NodeSettings): string {
  const usesMetadata = settings.value(atlasSettings.backupCredentials) === 'metadata';
  const credentials = usesMetadata ? `Environment=${CREDENTIALS_VARIABLE}=metadata\n` : '';
  return `[Service]\n${credentials}EnvironmentFile=-${BUCKET_ENVIRONMENT_FILE}\n`;
}

/** Follows links, and omits hidden files and the backup files of editors. */
function readTree(
  directory: DeploymentDirectory,
  source: string,
  target: string,
): [path: string, contents: string][] {
  return directory
    .filesIn(source, (name) => !/^\.|~$/.test(name))
    .sort()
    .map((name) => [
      target + name.slice(source.length),
      directory.readBytes(name).toString('base64'),
    ]);
}

export function mailNamespacesOf(folders: readonly NodeFolder[]): string[] {
  const mailNodes = folders.filter(({ isStore }) => !isStore);
  return [...new Set(mailNodes.map(({ settings }) => settings.value(mailSettings.namespace)))];
}
