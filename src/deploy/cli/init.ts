// `init`: generates a production deployment, and later changes its hosts and credentials.

import { resolve } from 'node:path';
import { InvalidArgumentError } from 'commander';
import {
  type BucketLocation,
  isMeantAsUrl,
  parseBucketUrl,
} from '../../base/addresses/backup-location.js';
import { BACKUP_KEY_FILE, newBackupKey, parseRecipients } from '../../cli/backup/backup-keys.js';
import { CliError } from '../../cli/frame/errors.js';
import type { Answer, Flags, Subcommand, SubcommandOption } from '../../cli/frame/subcommand.js';
import { oneOf } from '../../cli/frame/values.js';
import type { Deployment, DeploymentAdditions } from '../init/deployment.js';
import { DeploymentDirectory } from '../init/directory.js';
import { LOCAL_BACKUPS, PROFILE_FILE, shellWord } from '../init/templates.js';

/** Stages changes, and returns the lines to print. */
type Action = (
  directory: DeploymentDirectory,
  given: Flags,
  hosts: readonly string[],
) => Promise<string[]>;

const DEFAULT_DIRECTORY = 'helios-deploy';

export const DIRECTORY_OPTION: SubcommandOption = {
  flags: '--dir <path>',
  help: `deployment directory (default: ${DEFAULT_DIRECTORY})`,
};

export function directoryOf({ dir }: Flags): DeploymentDirectory {
  return new DeploymentDirectory(resolve(String(dir ?? DEFAULT_DIRECTORY)));
}

const SSH_OPTION: SubcommandOption = {
  flags: '--ssh <host=destination...>',
  help: 'ssh destination of a new host, if it differs from its address',
};

const ADDITION_OPTIONS: readonly SubcommandOption[] = [
  { flags: '--mail <hosts...>', help: 'hosts of mail nodes' },
  { flags: '--client <names...>', help: 'applications that need a client certificate' },
  SSH_OPTION,
];

export const INIT_SUBCOMMANDS: readonly Subcommand[] = [
  initSubcommand(create, {
    name: 'init create',
    args: '<hosts...>',
    help: 'write configuration, secrets, certificates and systemd units for these store hosts, each [user@]host (default)',
    isDefault: true,
    options: [
      ...ADDITION_OPTIONS,
      {
        flags: '--backup-to <target>',
        help: `shared directory, s3://bucket/prefix or gs://bucket/prefix (default: ${LOCAL_BACKUPS} on each host)`,
        read: parseBackupTarget,
      },
      {
        flags: '--backup-credentials <source>',
        help: "environment: a key in etc/backup.env (default); metadata: the host's EC2 instance profile or Google service account",
        read: oneOf(['environment', 'metadata']),
      },
      {
        flags: '--encrypt-backups',
        help: `encrypt the backups to a new key in ${BACKUP_KEY_FILE}`,
      },
      {
        flags: '--backup-recipient <key>',
        help: 'encrypt the backups to this public key (age1...); may be repeated',
        isRepeatable: true,
        read: parseRecipients,
      },
    ],
  }),
  initSubcommand(add, {
    name: 'init add',
    args: '[hosts...]',
    help: 'add store hosts, a shard, mail hosts or client certificates',
    options: [
      ...ADDITION_OPTIONS,
      {
        flags: '--shard <number>',
        help: 'shard of the store hosts; a new number adds a shard',
        read: parseShard,
      },
      { flags: '--replica', help: 'add the store hosts as read replicas' },
    ],
  }),
  initSubcommand(replace, {
    name: 'init replace',
    args: '<old=new...>',
    help: 'replace nodes or hosts by new hosts with the same settings',
    options: [SSH_OPTION],
  }),
  initSubcommand(remove, {
    name: 'init remove',
    args: '<nodes...>',
    help: 'remove nodes, or all nodes of a host',
  }),
  initSubcommand(update, {
    name: 'init update',
    help: 'apply your edits of hosts.yaml',
  }),
  initSubcommand(renew, {
    name: 'init renew',
    help: "replace all keys and certificates except the CA's",
  }),
  initSubcommand(rotatePasswords, {
    name: 'init rotate-passwords',
    help: 'add new passwords for the administrator and the mail nodes',
    options: [
      { flags: '--finish', help: 'remove the old passwords, after deploying the new ones' },
    ],
  }),
];

function initSubcommand(action: Action, spec: Omit<Subcommand, 'run'>): Subcommand {
  return {
    ...spec,
    options: [...(spec.options ?? []), DIRECTORY_OPTION],
    isOffline: true,
    async run({ args: hosts, given }): Promise<Answer> {
      const directory = directoryOf(given);
      const lines = await action(directory, given, hosts);
      if (action !== create) {
        const deployment = await open(directory);
        lines.unshift(...deployment.skippedNodes.map((line) => `Warning: ${line}.`));
      }
      return { lines, data: { directory: directory.path, files: directory.commit() } };
    },
  };
}

/** Loaded lazily, to keep its libraries out of the start-up of other subcommands. */
const loadDeployment = () => import('../init/deployment.js');

async function open(directory: DeploymentDirectory): Promise<Deployment> {
  return (await loadDeployment()).Deployment.open(directory);
}

async function create(directory: DeploymentDirectory, given: Flags, hosts: readonly string[]) {
  const { Deployment } = await loadDeployment();
  const additions = additionsOf(hosts, given);
  const backupTo = String(given.backupTo ?? LOCAL_BACKUPS);
  const bucket = parseBucketUrl(backupTo);
  if (bucket !== null && !/^[\w.:/-]+$/.test(backupTo)) {
    throw new CliError('--backup-to: expected a URL with letters, digits and . _ - /');
  }
  const usesMetadata = given.backupCredentials === 'metadata';
  if (usesMetadata && bucket === null) {
    throw new CliError('--backup-credentials needs a bucket in --backup-to');
  }
  const key = given.encryptBackups === true ? await newBackupKey() : null;
  const recipients = [key?.recipient ?? [], (given.backupRecipient ?? []) as string[]].flat();
  await Deployment.create(directory, additions, backupTo, { recipients, usesMetadata });
  if (key !== null) directory.stage(BACKUP_KEY_FILE, key.text);
  const lines = [`Wrote ${directory.path}. Keep it safe: it holds the CA key and all passwords.`];
  const { length } = additions.storeHosts;
  if (length < 3 || length % 2 === 0) lines.push('Warning: use three or five store hosts.');
  if (given.backupTo === undefined) {
    lines.push(`Warning: backups are lost with their host unless ${backupTo} is shared storage.`);
  }
  if (recipients.length > 0) {
    const file = key === null ? 'the private key' : resolve(directory.path, BACKUP_KEY_FILE);
    lines.push(
      `Backups are encrypted. Keep a copy of ${file} elsewhere: without it, they cannot be restored.`,
    );
  }
  if (bucket !== null) lines.push(credentialAdvice(bucket, usesMetadata));
  return [
    ...lines,
    'Every host needs Node, and ssh access as root or with passwordless sudo. Run:',
    deployCommand(directory),
    `  export HELIOS_PROFILE=${shellWord(resolve(directory.path, PROFILE_FILE))}`,
    '  helios-cli doctor',
  ];
}

function credentialAdvice({ scheme, title }: BucketLocation, usesMetadata: boolean): string {
  if (!usesMetadata) return "Put the bucket's credentials in each store node's etc/backup.env.";
  return scheme === 'gs'
    ? `Give the service account of the store hosts access to ${title}.`
    : `Give the instance profile of the store hosts access to ${title}, and set AWS_REGION in each store node's etc/backup.env.`;
}

async function add(directory: DeploymentDirectory, given: Flags, hosts: readonly string[]) {
  const additions = additionsOf(hosts, given);
  const deployment = await open(directory);
  const lines = await deployment.add(additions);
  if (lines.length === 0) throw new CliError('nothing to add; name hosts, --mail or --client');
  if (additions.storeHosts.length + additions.mailHosts.length === 0) return lines;
  const { shard } = additions;
  const { length } = deployment.logins.filter((node) => node.shard === shard);
  const isSharded = deployment.logins.some((node) => node.shard > 0 && node.shard !== shard);
  if (isSharded && length === additions.storeHosts.length && length > 0)
    lines.push('Warning: with a new shard, clients need Cluster mode. See: helios-cli shards');
  return withNextStep(directory, lines);
}

async function replace(directory: DeploymentDirectory, given: Flags, pairs: readonly string[]) {
  const deployment = await open(directory);
  return withNextStep(directory, await deployment.replace(splitList(pairs), splitList(given.ssh)));
}

async function remove(directory: DeploymentDirectory, _given: Flags, names: readonly string[]) {
  const deployment = await open(directory);
  return withNextStep(directory, await deployment.remove(splitList(names)));
}

async function update(directory: DeploymentDirectory) {
  const lines = await (await open(directory)).update();
  return withNextStep(directory, [...lines, 'The peer lists and URLs follow hosts.yaml.']);
}

function withNextStep(directory: DeploymentDirectory, lines: readonly string[]): string[] {
  return [...lines, 'Run:', `${deployCommand(directory)} --keep-release`];
}

async function renew(directory: DeploymentDirectory) {
  const skipped = await (await open(directory)).renew();
  const { CERTIFICATE_DAYS } = await import('../init/certificates.js');
  const advice = 'Renew it yourself, or delete it and repeat this command.';
  return [
    ...skipped.map((folder) => `Warning: kept another CA's certificate in ${folder}. ${advice}`),
    `Renewed this CA's certificates for ${CERTIFICATE_DAYS} days. Give each client its folder, and run:`,
    `${deployCommand(directory)} --keep-release`,
  ];
}

async function rotatePasswords(directory: DeploymentDirectory, given: Flags) {
  const deployment = await open(directory);
  if (given.finish === true) {
    deployment.finishRotation();
    return [
      'The profile has the new password. To revoke the old ones:',
      `${deployCommand(directory)} --keep-release`,
    ];
  }
  deployment.beginRotation();
  return [
    'Added new passwords, which private/state.json lists. The old ones stay valid. Run:',
    `${deployCommand(directory)} --keep-release`,
    `  helios-cli init rotate-passwords --finish --dir ${shellWord(directory.path)}`,
  ];
}

function additionsOf(hosts: readonly string[], given: Flags): DeploymentAdditions {
  return {
    storeHosts: splitList(hosts),
    mailHosts: splitList(given.mail),
    clients: splitList(given.client),
    ssh: splitList(given.ssh),
    shard: given.shard as number | undefined,
    areReplicas: given.replica === true,
  };
}

function splitList(words: unknown = []): string[] {
  return (words as readonly string[]).flatMap((word) => word.split(','));
}

function parseShard(text: string): number {
  if (/^[1-9]\d{0,3}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('expected a number from 1 to 9999');
}

function parseBackupTarget(text: string): string {
  // create() parses a URL, because an error here would quote the credentials in it.
  if (isMeantAsUrl(text)) return text;
  if (!/^\/\w[\w./-]*$/.test(text)) {
    throw new InvalidArgumentError(
      'expected an absolute path with letters, digits and . _ - /, s3://bucket/prefix or gs://bucket/prefix',
    );
  }
  if (/^\/(?:home|root|tmp|var\/tmp)(?:\/|$)/.test(text)) {
    throw new InvalidArgumentError('the service cannot use home or temporary directories');
  }
  return text;
}

function deployCommand({ path }: DeploymentDirectory): string {
  return `  ${shellWord(resolve(path, 'deploy.sh'))}`;
}
