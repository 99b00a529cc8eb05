// Postfix as a submission server for benchmarks: STARTTLS, AUTH against Cyrus SASL's database, DKIM
// through OpenDKIM, and delivery to a smarthost. Its queue is in the temporary directory.

import { execFileSync } from 'node:child_process';
import { chmodSync, existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Certificate } from '../../harness/certificates.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { eventually } from '../../harness/waiting.js';
import { Postfix, postfixUnavailableReason } from './postfix.js';
import { TiedProcess } from './tied-process.js';

const OPENDKIM = '/usr/sbin/opendkim';
const SASLPASSWD = '/usr/sbin/saslpasswd2';
const REALM = 'ours.test';

export interface SubmissionPlan {
  readonly sinkPort: number;
  readonly dkim: { readonly domain: string; readonly selector: string; readonly file: string };
  readonly user: string;
  readonly password: string;
  /** Without a certificate, clients log in without TLS. */
  readonly tls?: Certificate;
}

export interface SubmissionServer {
  readonly port: number;
  stop(): Promise<void>;
}

/** The reason why startSubmissionServer() cannot work here, or null if it can. */
function submissionUnavailableReason(): string | null {
  if (existsSync(OPENDKIM) && existsSync(SASLPASSWD)) return postfixUnavailableReason();
  return "needs Debian's postfix, opendkim, sasl2-bin and libsasl2-modules";
}

export async function startSubmissionServer(plan: SubmissionPlan): Promise<SubmissionServer> {
  const reason = submissionUnavailableReason();
  if (reason !== null) throw new Error(`the comparison with Postfix ${reason}`);
  const directory = temporaryDirectory();
  // Postfix's processes run as the user postfix.
  chmodSync(directory, 0o755);
  addLogin(directory, plan);
  const signer = await startSigner(directory, plan);
  const postfix = await Postfix.start([
    ...settingsOf(directory, plan).map((setting) => `postconf -e '${setting}'`),
    // Debian's Postfix looks for the settings of SASL here.
    `mkdir "$MAIL_CONFIG/sasl" && cp ${directory}/smtpd.conf "$MAIL_CONFIG/sasl"`,
    "postconf -M 'tlsmgr/unix = tlsmgr unix - - n 1000? 1 tlsmgr'",
    // A message that was locked returns to the incoming queue, which a wakeup rescans.
    "postconf -F 'qmgr/unix/wakeup = 1'",
  ]);
  return {
    port: postfix.port,
    async stop() {
      await postfix.stop();
      await signer.stop();
      rmSync(directory, { recursive: true });
    },
  };
}

function settingsOf(directory: string, { sinkPort, tls }: SubmissionPlan): string[] {
  const tlsSettings = tls && [
    'smtpd_tls_security_level = encrypt',
    `smtpd_tls_chain_files = ${tls.key}, ${tls.cert}`,
  ];
  return [
    ...(tlsSettings ?? []),
    'smtpd_sasl_auth_enable = yes',
    `smtpd_sasl_local_domain = ${REALM}`,
    'mynetworks = 127.0.0.0/8',
    'smtpd_relay_restrictions = permit_mynetworks, permit_sasl_authenticated, reject',
    `smtpd_milters = unix:${directory}/opendkim.socket`,
    'default_transport = smtp',
    `relayhost = [127.0.0.1]:${sinkPort}`,
    'message_size_limit = 50000000',
    // Tuning for a busy server: no pauses, few new processes, and reused connections.
    'in_flow_delay = 0',
    'max_use = 10000',
    'initial_destination_concurrency = 20',
    `smtp_connection_cache_destinations = [127.0.0.1]:${sinkPort}`,
  ];
}

/** The database holds the password as it is, so that checking it costs one lookup. */
function addLogin(directory: string, { user, password }: SubmissionPlan): void {
  const database = join(directory, 'sasldb');
  execFileSync(SASLPASSWD, ['-p', '-c', '-f', database, '-u', REALM, user], { input: password });
  chmodSync(database, 0o644);
  const settings = `pwcheck_method: auxprop
auxprop_plugin: sasldb
sasldb_path: ${database}
mech_list: PLAIN LOGIN
`;
  writeFileSync(join(directory, 'smtpd.conf'), settings);
}

async function startSigner(directory: string, { dkim }: SubmissionPlan): Promise<TiedProcess> {
  const file = join(directory, 'opendkim.conf');
  const socket = join(directory, 'opendkim.socket');
  const settings = `Mode s
Canonicalization relaxed/relaxed
Domain ${dkim.domain}
Selector ${dkim.selector}
KeyFile ${dkim.file}
RequireSafeKeys no
Socket local:${socket}
UMask 0
`;
  writeFileSync(file, settings);
  // OpenDKIM takes up to five seconds to react to SIGTERM.
  const signer = new TiedProcess([OPENDKIM, '-f', '-x', file], 'KILL');
  await eventually('OpenDKIM listens', () => existsSync(socket));
  return signer;
}
