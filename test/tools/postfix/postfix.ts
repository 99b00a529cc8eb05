// A private Postfix instance with its own configuration, queue and port. It accepts and discards
// mail for subdomains of ours.test. Postfix requires root.

import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePort } from '../../harness/ports.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { TiedProcess } from './tied-process.js';

const MASTER = '/usr/lib/postfix/sbin/master';

/** The reason why Postfix cannot run here, or null if it can. */
export function postfixUnavailableReason(): string | null {
  if (!existsSync(MASTER)) return 'needs Postfix';
  return process.getuid?.() === 0 ? null : 'needs root';
}

/** This configuration makes no DNS queries. */
const MAIN_CF = `compatibility_level = 3.6
myhostname = mx.ours.test
inet_interfaces = 127.0.0.1
inet_protocols = ipv4
mynetworks =
mydestination =
alias_maps =
relay_domains = ours.test
relay_transport = discard
default_transport = discard
disable_dns_lookups = yes
smtpd_peername_lookup = no
smtpd_authorized_xclient_hosts = 127.0.0.1
smtpd_relay_restrictions = permit_sasl_authenticated, reject_unauth_destination
`;

const SERVICES = `cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
bounce unix - - n - 0 bounce
defer unix - - n - 0 bounce
trace unix - - n - 0 bounce
error unix - - n - - error
retry unix - - n - - error
smtp unix - - n - - smtp
scache unix - - n - 1 scache
discard unix - - n - - discard
anvil unix - - n - 1 anvil
proxymap unix - - n - - proxymap
postlog unix-dgram n - n - 1 postlogd
`;

export class Postfix {
  readonly port: number;
  readonly #directory: string;
  readonly #master: TiedProcess;

  private constructor(directory: string, port: number) {
    this.#directory = directory;
    this.port = port;
    this.#master = new TiedProcess([MASTER, '-c', join(directory, 'etc'), '-s'], 'TERM');
  }

  /** `commands` edit the configuration before Postfix starts. */
  static async start(commands: readonly string[]): Promise<Postfix> {
    const directory = temporaryDirectory();
    // Its processes run as the user postfix.
    chmodSync(directory, 0o755);
    for (const name of ['etc', 'queue', 'data']) mkdirSync(join(directory, name));
    spawnSync('chown', ['postfix', join(directory, 'data')]);
    const port = await freePort();
    const places = `queue_directory = ${directory}/queue
data_directory = ${directory}/data
maillog_file = ${directory}/log
maillog_file_prefixes = ${directory}
`;
    writeFileSync(join(directory, 'etc/main.cf'), MAIN_CF + places);
    const smtp = `127.0.0.1:${port} inet n - n - - smtpd\n`;
    writeFileSync(join(directory, 'etc/master.cf'), smtp + SERVICES);
    const env = { ...process.env, MAIL_CONFIG: join(directory, 'etc') };
    for (const command of [...commands, 'postfix check']) {
      const { status, stderr } = spawnSync('sh', ['-c', command], { env, encoding: 'utf8' });
      if (status !== 0) throw new Error(`${command}: ${stderr}`);
    }
    const postfix = new Postfix(directory, port);
    await eventually('Postfix has started', () => /daemon started/.test(postfix.log));
    return postfix;
  }

  get log(): string {
    const file = join(this.#directory, 'log');
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  async stop(): Promise<void> {
    await this.#master.stop();
    rmSync(this.#directory, { recursive: true });
  }
}
