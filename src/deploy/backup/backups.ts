// The backup steps of a deployment. They run on the hosts, as the service user.

import { reasonOf } from '../../base/errors.js';
import { readBackupKeys } from '../../cli/backup/backup-keys.js';
import { CliError } from '../../cli/frame/errors.js';
import { numberIn } from '../../diagnostics/cluster-view.js';
import { isoTime } from '../../platform/time/iso-time.js';
import { haveSameKeys } from '../../store/backup/encryption.js';
import { isBucket } from '../../store/backup/open-target.js';
import { clearTextWarning } from '../../store/backup/upgrade-backups.js';
import { atlasSettings } from '../../store/settings/atlas-settings.js';
import type { LiveNode } from '../cluster/cluster-probe.js';
import type { NodeFolder } from '../files/node-folder.js';
import { dataDirectoryOf } from '../files/node-settings.js';
import { type FileSet, SERVICE_USER } from '../hosts/protocol.js';
import { LOCAL_BACKUPS } from '../init/templates.js';
import { type DeployRun, forEachNode, type TargetNode } from '../run.js';

interface StoredBackupName {
  readonly backup: string;
  /** Its public keys. Missing if it is not encrypted. */
  readonly recipients?: readonly string[];
}

export interface ListedBackup extends StoredBackupName {
  readonly cluster: string;
  readonly timeline: string;
  readonly index: number;
  /** The time of its last write. */
  readonly ends: string;
  /** The member that it came from. */
  readonly node?: string;
}

const SKIP_ADVICE = 'To deploy without backups, add --skip-backup';

export class DeployBackups {
  readonly #run: DeployRun;
  /** The deployment directory. */
  readonly #path: string;
  readonly #stores: readonly TargetNode[];
  readonly #scheduled: readonly TargetNode[];
  readonly #listed = new Map<TargetNode, readonly ListedBackup[]>();

  constructor(run: DeployRun, path: string, stores: readonly TargetNode[]) {
    this.#run = run;
    this.#path = path;
    this.#stores = run.options.skipsBackups ? [] : stores;
    this.#scheduled = this.#stores.filter(({ backupTo }) => backupTo !== '');
  }

  /** What checkLocations() has found. */
  get listed(): ListedBackup[] {
    return [...this.#listed.values()].flat();
  }

  /** Checks that every node can write backups, and read those of the others. */
  checkLocations(): Promise<void> {
    const { isDryRun } = this.#run.options;
    return forEachNode(this.#scheduled, async (node) => {
      const { id, link, backupDirectory: directory, backupTo } = node;
      if (directory !== '' && (await link.call('prepareBackupDirectory', directory, isDryRun))) {
        this.#run.say(
          `${id}: ${isDryRun ? 'would give' : 'gave'} ${directory} to the user ${SERVICE_USER}`,
        );
        if (isDryRun) return;
      }
      const { status, out, error } = await link.call(
        'runCli',
        ['--json', 'backup', 'check', `--to=${backupTo}`],
        {},
      );
      const advice =
        directory === ''
          ? `Check backup_to, and the credentials in ${id}/etc/backup.env`
          : `The user ${SERVICE_USER} must own the backups, and needs the same ID on all hosts that share them`;
      if (status !== 0)
        throw new CliError(`backup_to is unusable: ${error}\n${advice}. ${SKIP_ADVICE}`);
      this.#listed.set(node, JSON.parse(out));
    });
  }

  /** The backup gets its own folder, which retention and the new version's log never touch. */
  async beforeUpgrade(): Promise<void> {
    const { release, cluster, options, say } = this.#run;
    const folder = `before-${release.version.split('+')[0]}`;
    for (const node of this.#stores) {
      const { id, link, settings, backupTo, backupDirectory } = node;
      const data = `${dataDirectoryOf(settings)}/appendonlydir`;
      if (!(await link.call('changes')).program || !(await link.call('exists', data))) continue;
      const isOffline =
        !(await cluster.isServing()) && (await link.call('state')).state === 'stopped';
      const configured = isOffline ? backupDirectory : backupTo;
      // A copy of the files is not encrypted, so it stays beside them.
      const staysBeside = isOffline && isEncrypting(node);
      const target = staysBeside
        ? `${dataDirectoryOf(settings)}/copy-${folder}`
        : `${(configured || LOCAL_BACKUPS).replace(/\/+$/, '')}/${folder}`;
      say(`${id}: ${options.isDryRun ? 'would back' : 'backing'} up to ${target}`);
      if (options.isDryRun) return;
      if (configured === '' && !staysBeside)
        await link.call('prepareBackupDirectory', LOCAL_BACKUPS, false);
      if (isOffline) {
        await link.call(
          'copyData',
          data,
          `${target}/${id}-${isoTime(Date.now()).replaceAll(':', '')}`,
        );
        continue;
      }
      // The running nodes lack the keys that this run adds.
      const recipients = settings.value(atlasSettings.backupRecipients);
      return this.#load(node, await this.#create(node, target, recipients));
    }
  }

  /** Verifies the cluster's newest backup with the deployed keys, and takes one if there is none. */
  async verify({ info }: LiveNode): Promise<void> {
    const [first] = this.#scheduled;
    if (first === undefined) return;
    const [newest] = [...this.#listed]
      .flatMap(([node, backups]) => backups.map((backup) => ({ ...backup, holder: node })))
      .filter(
        ({ cluster, timeline }) =>
          cluster === info.get('raft_cluster_id') && timeline === info.get('raft_timeline'),
      )
      .filter((backup) => this.#scheduled.some((node) => hasKeysOf(node, backup)))
      .sort((a, b) => b.index - a.index);
    if (newest !== undefined && info.get('backup_overdue') !== '1') {
      return this.#load(newest.holder, newest);
    }
    this.#run.say(`${first.id}: backing up to ${first.backupTo}`);
    await this.#load(first, await this.#create(first, first.backupTo));
    // On shared storage, the other hosts must be able to read it.
    await this.checkLocations();
  }

  /** If encryption is on, names the backups of earlier upgrades that are in clear text. */
  async reportClearText(): Promise<void> {
    const { warn } = this.#run;
    const encrypting = this.#stores.filter(isEncrypting);
    for (const { id, link, settings, backupDirectory } of encrypting) {
      const directories = new Set([
        backupDirectory || LOCAL_BACKUPS,
        LOCAL_BACKUPS,
        dataDirectoryOf(settings),
      ]);
      try {
        for (const directory of directories) {
          for (const backup of await link.call('clearTextUpgradeBackups', directory))
            warn(`${id}: ${clearTextWarning(backup)}`);
        }
      } catch (error) {
        warn(`${id}: cannot look for backups in clear text: ${reasonOf(error)}`);
      }
    }
    // This machine may have no access to a bucket.
    const readers = new Map(encrypting.map(({ backupTo, link }) => [backupTo, link]));
    for (const [bucket, link] of [...readers].filter(([location]) => isBucket(location))) {
      const { status, error } = await link.call(
        'runCli',
        ['backup', 'list', `--from=${bucket}`],
        {},
      );
      for (const line of status === 0 ? error.split('\n').filter(Boolean) : []) warn(line);
    }
  }

  /** Without `recipients`, the backup gets the keys of the running nodes. */
  async #create(
    node: TargetNode,
    target: string,
    recipients: readonly string[] = [],
  ): Promise<StoredBackupName> {
    const keys = recipients.map((key) => `--recipient=${key}`);
    const args = ['--json', 'backup', 'create', `--to=${target}`, ...keys];
    return JSON.parse(await runBackupCommand(node, args, this.#run.cluster.profileFiles));
  }

  /** Loading a backup takes as much memory as the running node uses. */
  async #load(node: TargetNode, { backup, recipients = [] }: StoredBackupName): Promise<void> {
    const { cluster, say, warn } = this.#run;
    if (recipients.length > 0) return this.#checkEncrypted(node, backup, recipients);
    const status = await cluster.status(node);
    const needed = typeof status === 'string' ? 0 : 2 * numberIn(status.info, 'used_memory_rss');
    if ((await node.link.call('freeMemory')) < needed) {
      warn(
        `${node.id} has too little free memory to load ${backup}. Run "helios-cli backup verify" elsewhere`,
      );
      return;
    }
    say(
      `${node.id}: ${await runBackupCommand(node, ['backup', 'verify', `--from=${backup}`], {})}`,
    );
  }

  /** The host has no private key, so it checks only that no file is missing. */
  async #checkEncrypted(
    node: TargetNode,
    backup: string,
    recipients: readonly string[],
  ): Promise<void> {
    const { say, warn } = this.#run;
    const args = ['backup', 'verify', '--metadata-only', `--from=${backup}`];
    say(`${node.id}: ${await runBackupCommand(node, args, {})}`);
    // The operator has just supplied a key, and the standard input can be read only once.
    if (this.#run.options.restore?.identities.length) return;
    const variable = (name: string) => process.env[name];
    // The run needs no private key. The warning below covers one that is locked or unreadable.
    const sources = { files: [], variable, directory: this.#path, warn: () => {} };
    const keys = await readBackupKeys(sources).catch(() => []);
    if (keys.some(({ recipient }) => recipients.includes(recipient))) return;
    warn(
      'no key here can decrypt the backups. Check yours with "helios-cli backup verify --from ' +
        `${this.#path} --identity FILE"; if it has a passphrase, pipe "age -d" to --identity -. ` +
        'If it is lost, run "helios-cli backup keygen", add the new public key to ' +
        'backup_recipients, and deploy with --keep-release',
    );
  }
}

export function isEncrypting({ settings }: NodeFolder): boolean {
  return settings.value(atlasSettings.backupRecipients).length > 0;
}

function hasKeysOf({ settings }: TargetNode, { recipients = [] }: StoredBackupName): boolean {
  return haveSameKeys(settings.value(atlasSettings.backupRecipients), recipients);
}

async function runBackupCommand(
  { id, link }: TargetNode,
  args: readonly string[],
  profile: FileSet,
): Promise<string> {
  const { status, out, error } = await link.call('runCli', args, profile);
  if (status === 0) return out;
  throw new CliError(
    `${id}: helios-cli ${args.join(' ')} failed: ${[error, out].join(' ').trim()}\n${SKIP_ADVICE}`,
  );
}
