// The configuration files that `init` generates.

import { createHash, randomBytes } from 'node:crypto';
import { type BucketLocation, CREDENTIALS_VARIABLE } from '../../base/addresses/backup-location.js';
import { formatEndpoint } from '../../config/endpoint.js';
import type { Peer } from '../../config/peers.js';

export interface DeployedNode {
  readonly id: string;
  readonly host: string;
}

/** The store's users: the administrator, and the mail programs. */
export const USERS = ['default', 'smtp'] as const;
export type UserPasswords = Readonly<Record<(typeof USERS)[number], string>>;

export const LOCAL_BACKUPS = '/var/backups/helios';
export const PROFILE_FILE = 'admin/profile.yaml';
export const LISTS_SECRET_FILE = 'admin/lists.secret';
export const RAFT_PORT = 7000;
const CLIENT_PORT = 6379;

export function peerText({ id, address }: Peer): string {
  return `{ id: ${id}, address: "${formatEndpoint(address)}" }`;
}

/** `recipients` are the public keys for encrypted backups. */
export function storeConfig(
  { id, host }: DeployedNode,
  backupTo: string,
  recipients: readonly string[] = [],
): string {
  const encryption =
    recipients.length > 0 ? `\n  backup_recipients: [${recipients.join(', ')}]` : '';
  return `# A store node. Edit this file in the deployment directory, then run deploy.sh.
# docs/reference/configuration.md lists all settings.
atlas:
  data_dir: /var/lib/helios/atlasd

  # Port 0 disables plaintext. Clients need TLS, a certificate from the CA, and a password.
  listen: ":0"
  advertise_addr: "${formatEndpoint({ host, port: CLIENT_PORT })}"
  tls_port: ${CLIENT_PORT}
  tls_cert_file: /etc/helios/atlasd.pem
  tls_key_file: /etc/helios/atlasd.key
  tls_ca_cert_file: /etc/helios/ca.pem
  tls_auth_clients: "yes"
  # The administrator (default) and the user of the mail nodes (smtp), with hashed passwords.
  aclfile: /etc/helios/users.acl

  # A full backup every day, and the new log entries every minute.
  backup_to: "${backupTo}"${encryption}
  backup_interval: 24h
  backup_log_interval: 1m
  backup_keep: 7

  # Members authenticate each other with this secret. Never use ca.pem as raft.tls_ca_file:
  # every client could then join the cluster.
  cluster_secret_file: /etc/helios/cluster.secret
  raft:
    enabled: true
    node_id: ${id}
    bind_addr: ":${RAFT_PORT}"
    # An empty node finds its cluster through this list, which follows hosts.yaml.
    peers:
      - ${peerText({ id, address: { host, port: RAFT_PORT } })}

# The dashboard and the HTTP API, over HTTPS. To open it, run: helios-cli dashboard
gateway:
  listen: ":8443"
  # Uncomment to let browsers log in without a client certificate.
  # tls_auth_clients: "no"

observability:
  # Metrics need no password. Use ":9090" if Prometheus runs on another host.
  metrics_port: 127.0.0.1:9090
`;
}

export function mailConfig({ id, host }: DeployedNode, hasListsSecret: boolean): string {
  return `# A mail node. Edit this file in the deployment directory, then run deploy.sh.
# docs/reference/mail-configuration.md lists all settings.
node_id: ${id}

# helios-proxy and helios-policy accept the same section.
store:
  url_file: /etc/helios/store.url
  tls: { ca: /etc/helios/ca.pem, cert: /etc/helios/smtp.pem, key: /etc/helios/smtp.key }

# Decrypts the logins and DKIM keys of helios-cli smtp logins and smtp domains.
${hasListsSecret ? '' : '# '}lists: { secret_file: /etc/helios/lists.secret }

smtp:
  host: "${host.includes(':') ? '::' : '0.0.0.0'}"
  # Add 587 and 465 once there are users.
  ports: [25]
  # The sending API takes the mail of users over HTTPS.
  # api: { port: 2580 }
  # Only these networks and authenticated users may relay.
  mynetworks: [127.0.0.0/8, "::1"]
  # If mail clients do not trust ca.pem, use other files here, from a public CA.
  tls: { cert: /etc/helios/smtp.pem, key: /etc/helios/smtp.key }
  # The name in the greeting. The default is the host name.
  # hostname: mx.example.org
  # Domains for which anyone may send mail.
  # relay_domains: [example.org]
  # Logins for this node only. helios-smtp -hash-password prints a hash.
  # auth: { users: [{ name: ann, hash: "HASH" }], senders: ["ann:ann@example.org"] }

# Without a smarthost, mail goes to the MX hosts of each recipient's domain.
# next_hop: { host: smtp.example.org, port: 25 }
`;
}

export function newSecret(): string {
  return randomBytes(32).toString('hex');
}

/** The ACL rule that adds a password by its hash. */
export function passwordRule(password: string): string {
  return `#${createHash('sha256').update(password).digest('hex')}`;
}

export function aclFile(passwords: UserPasswords): string {
  const keys = '~helios:mail:* ~elemta:ratelimit:* db=0';
  const commands = '+@all -@admin -@dangerous -function -script|flush +info';
  return `user default on ${passwordRule(passwords.default)} ~* &* +@all
user smtp on ${passwordRule(passwords.smtp)} ${keys} ${commands}
`;
}

export function storeUrl(user: string, password: string, nodes: readonly DeployedNode[]): string {
  const hosts = nodes.map(({ host }) => formatEndpoint({ host, port: CLIENT_PORT }));
  return `valkeys://${user}:${password}@${hosts.join(',')}`;
}

export function adminProfile(url: string): string {
  return `# For helios-cli --profile or HELIOS_PROFILE. Paths are relative to this file.
url: "${url}"
cacert: ca.pem
cert: client.pem
key: client.key
lists_secret_file: lists.secret
`;
}

/** `program` is the helios-cli that wrote the directory, which may not be on the PATH. */
export function deployScript(program: string): string {
  return `#!/bin/sh
# Runs "helios-cli deploy" on this directory. See: deploy.sh --help
cli=$(command -v helios-cli) || cli=${shellWord(program)}
exec "$cli" deploy --dir "$(dirname "$0")" "$@"
`;
}

export function shellWord(text: string): string {
  return /^[\w./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}

const KEY_TEMPLATES = {
  s3: `# AWS_ACCESS_KEY_ID=
# AWS_SECRET_ACCESS_KEY=
`,
  gs: `# A service account's key, which you save as etc/google.json in this node's folder:
# GOOGLE_APPLICATION_CREDENTIALS=/etc/helios/google.json
# Or HMAC keys:
# GS_ACCESS_KEY_ID=
# GS_SECRET_ACCESS_KEY=
`,
};

const S3_ADDRESS_TEMPLATE = `# AWS_REGION=us-east-1
# AWS_ENDPOINT_URL=https://store.example:9000
`;

/** The text of etc/backup.env. */
export function bucketEnvironment({ scheme }: BucketLocation, usesMetadata: boolean): string {
  const credentials = usesMetadata ? `${CREDENTIALS_VARIABLE}=metadata\n` : KEY_TEMPLATES[scheme];
  return `# Credentials for backup_to.\n${credentials}${scheme === 's3' ? S3_ADDRESS_TEMPLATE : ''}`;
}
