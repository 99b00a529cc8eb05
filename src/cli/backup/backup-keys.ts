// The keys of encrypted backups: creating them, and reading them from options and files. Key files
// have the format of age-keygen.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { InvalidArgumentError } from 'commander';
import { reasonOf } from '../../base/errors.js';
import { decodeTextLossily } from '../../base/text/text-encoding.js';
import { ageRecipient } from '../../config/age-recipient.js';
import { words } from '../../config/kinds.js';
import { InvalidValue } from '../../config/problem.js';
import { isoTime } from '../../platform/time/iso-time.js';
import type { BackupKey } from '../../store/backup/target.js';
import {
  AgeError,
  ageRecipientOf,
  generateAgeIdentity,
} from '../../store/platform/age/age-thread.js';
import { CliError, withCliError } from '../frame/errors.js';
import type { Answer, Subcommand, SubcommandOption } from '../frame/subcommand.js';

/** Relative to a deployment directory. `deploy` never copies `private/` to a host. */
export const BACKUP_KEY_FILE = 'private/backup.key';

const IDENTITY_VARIABLE = 'HELIOS_BACKUP_IDENTITY_FILE';
const STANDARD_INPUT = '-';

export const IDENTITY_OPTION: SubcommandOption = {
  flags: '--identity <file>',
  help: `private keys of encrypted backups; - reads standard input (or ${IDENTITY_VARIABLE})`,
  isRepeatable: true,
  read: (file, previous: readonly string[] = []) => [...previous, file],
};

export const KEYGEN_SUBCOMMAND: Subcommand = {
  name: 'backup keygen',
  args: '<file>',
  help: 'write a new private key for encrypted backups, and print its public key',
  isOffline: true,
  run: ({ session: { terminal }, args: [file = ''] }) => writeKeyFile(file, terminal.error),
};

/** Reads an option with public keys. It may be repeated, or list several keys. */
export function parseRecipients(text: string, previous: readonly string[] = []): string[] {
  const { parse, expected } = words(ageRecipient());
  const recipients = parse(text);
  if (recipients instanceof InvalidValue)
    throw new InvalidArgumentError(`${recipients.what}; expected ${expected}`);
  if (recipients.length === 0) throw new InvalidArgumentError(`expected ${expected}`);
  return [...previous, ...recipients];
}

/** `text` is the content of the key file. */
export async function newBackupKey(): Promise<{ recipient: string; text: string }> {
  const identity = await generateAgeIdentity();
  const recipient = await ageRecipientOf(identity);
  const text = `# created: ${isoTime(Date.now())}\n# public key: ${recipient}\n${identity}\n`;
  return { recipient, text };
}

async function writeKeyFile(file: string, advise: (line: string) => void): Promise<Answer> {
  if (existsSync(file))
    throw new CliError(`${file} exists, and older backups may need it. Choose another name`);
  if (!existsSync(dirname(file)))
    throw new CliError(`the directory ${dirname(file)} does not exist. Choose another location`);
  const { recipient, text } = await newBackupKey();
  withCliError(() => writeFileSync(file, text, { mode: 0o600, flag: 'wx', flush: true }));
  advise(`Keep a copy of ${file} elsewhere: without it, the backups cannot be restored.`);
  return { lines: [recipient], data: { file, recipient } };
}

export interface BackupKeySources {
  /** The values of --identity. They take precedence over the environment variable. */
  readonly files: readonly string[];
  readonly variable: (name: string) => string | undefined;
  /** A deployment directory, whose key is added if it has one. */
  readonly directory?: string | undefined;
  /** Told why the directory's key is unusable, if no other key was named. */
  readonly warn: (problem: string) => void;
}

/** Rejects with CliError. Errors never quote a key file. */
export async function readBackupKeys(sources: BackupKeySources): Promise<BackupKey[]> {
  const { files, variable, directory, warn } = sources;
  const named = files.length > 0 ? files : [variable(IDENTITY_VARIABLE) ?? ''].filter(Boolean);
  const inDirectory =
    directory === undefined ? [] : [join(directory, BACKUP_KEY_FILE)].filter(existsSync);
  const keys: BackupKey[] = [];
  for (const file of new Set([...named, ...inDirectory])) {
    try {
      keys.push(...(await readKeyFile(file)));
    } catch (error) {
      // The directory's key may have a passphrase, and the command may not need that key.
      if (named.includes(file) || !(error instanceof CliError)) throw error;
      if (named.length === 0) warn(error.message);
    }
  }
  return keys;
}

async function readKeyFile(file: string): Promise<BackupKey[]> {
  if (/^AGE-SECRET-KEY-/i.test(file))
    throw new CliError('expected the name of a key file, not the private key itself');
  const title = file === STANDARD_INPUT ? 'the standard input' : file;
  const lines = (await readKeyText(file)).split('\n').map((line) => line.trim());
  const keys: BackupKey[] = [];
  for (const [at, identity] of lines.entries()) {
    if (identity === '' || identity.startsWith('#')) continue;
    try {
      keys.push({ identity, recipient: await ageRecipientOf(identity) });
    } catch (error) {
      if (!(error instanceof AgeError)) throw error;
      throw new CliError(`line ${at + 1} of ${title} ${describeInvalidKey(identity)}`);
    }
  }
  if (keys.length === 0) throw new CliError(`${title} contains no private key`);
  return keys;
}

async function readKeyText(file: string): Promise<string> {
  try {
    if (file !== STANDARD_INPUT) return decodeTextLossily(readFileSync(file));
    return decodeTextLossily(Buffer.concat(await process.stdin.toArray()));
  } catch (error) {
    throw new CliError(`cannot read the key file ${file}: ${reasonOf(error)}`);
  }
}

function describeInvalidKey(line: string): string {
  if (line.startsWith('age1')) return 'is a public key; expected the private key';
  if (/^(?:age-encryption\.org|-----BEGIN AGE)/.test(line))
    return 'begins an encrypted file. Pipe the output of "age -d" to --identity -';
  if (line.startsWith('AGE-SECRET-KEY-')) return 'is an incomplete or mistyped private key';
  return 'is not a private key; expected AGE-SECRET-KEY-1...';
}
