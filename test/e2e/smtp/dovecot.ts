// Debian's Dovecot 2.3 as an LMTP server. Its users are `ann`, `bob` and `full` (over quota).

import { type ChildProcess, spawn } from 'node:child_process';
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../harness/ports.js';
import { eventually } from '../../harness/waiting.js';
import { SmtpClient } from './client.js';
import { endProcess } from './node.js';

/** Dovecot switches users, so it needs root. */
export const HAS_DOVECOT = existsSync('/usr/lib/dovecot/lmtp') && process.getuid?.() === 0;

const USERS = 'ann:::::::\nbob:::::::\nfull:::::::userdb_quota_rule=*:bytes=1024\n';

function configOf(directory: string, port: number): string {
  return `
base_dir = ${directory}/run
state_dir = ${directory}/state
log_path = ${directory}/log
protocols = lmtp
listen = 127.0.0.1
hostname = imap.test
ssl = no
auth_username_format = %n
mail_location = maildir:${directory}/%n
mail_uid = nobody
mail_gid = nogroup
mail_plugins = quota
plugin {
  quota = maildir
}
passdb {
  driver = passwd-file
  args = ${directory}/users
}
userdb {
  driver = passwd-file
  args = ${directory}/users
  default_fields = home=${directory}/%n
}
service lmtp {
  inet_listener lmtp {
    port = ${port}
  }
}
`;
}

export class Dovecot {
  readonly port: number;
  /** Outside the usual test directory, which Dovecot's unprivileged users cannot access. */
  readonly #directory = mkdtempSync('/tmp/helios-dovecot-');
  readonly #child: ChildProcess;

  private constructor(port: number) {
    this.port = port;
    const file = join(this.#directory, 'dovecot.conf');
    chmodSync(this.#directory, 0o1777);
    writeFileSync(join(this.#directory, 'users'), USERS);
    writeFileSync(file, configOf(this.#directory, port));
    this.#child = spawn('/usr/sbin/dovecot', ['-F', '-c', file], { stdio: 'inherit' });
  }

  static async start(): Promise<Dovecot> {
    const dovecot = new Dovecot(await freePort());
    const greets = async (): Promise<boolean> => {
      const client = SmtpClient.open(dovecot.port);
      return (await client.reply().finally(() => client.end())).startsWith('220');
    };
    await eventually('Dovecot greets', greets).catch(async (error: unknown) => {
      await dovecot.stop();
      throw error;
    });
    return dovecot;
  }

  get socket(): string {
    return join(this.#directory, 'run/lmtp');
  }

  mailOf(user: string): string[] {
    const folder = join(this.#directory, user, 'new');
    return readdirSync(folder).map((name) => readFileSync(join(folder, name), 'utf8'));
  }

  async stop(): Promise<void> {
    await endProcess(this.#child, 'SIGTERM');
    rmSync(this.#directory, { recursive: true });
  }
}
