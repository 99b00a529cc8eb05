// The SMTP node's configuration: every kind of mistake and its message.

import { describe, expect, it } from 'vitest';
import { ConfigError } from '../../../../src/config/problem.js';
import { loadMailConfig } from '../../../../src/mail/settings/config.js';
import { blockWith } from '../../../harness/manual.js';
import { mailConfigOf } from '../../../harness/settings.js';
import { authUser } from '../../../harness/smtp-user.js';

function problems(...args: Parameters<typeof mailConfigOf>): readonly string[] {
  try {
    mailConfigOf(...args);
  } catch (error) {
    if (error instanceof ConfigError) return error.problems.map(withoutFolder);
    throw error;
  }
  return [];
}

function withoutFolder(line: string): string {
  return line.replace(/^\S*\/n\.yaml/, 'n.yaml');
}

describe('configuration of the SMTP node', () => {
  it("has Elemta's defaults", () => {
    expect(mailConfigOf('')).toMatchObject({
      nodeId: 'machine',
      hostname: 'machine',
      ratePrefix: 'elemta:ratelimit:',
      limits: [
        { name: 'ip', of: 'connections', by: 'client', max: 100, perMs: 60_000 },
        { name: 'logins', of: 'failed-logins', by: 'client', max: 10, perMs: 900_000 },
      ],
      smtpHost: '127.0.0.1',
      smtpPort: 2525,
      metricsHost: '127.0.0.1',
      metricsPort: 8080,
      tlsCert: null,
      authUsers: [],
    });
  });

  it('gives flags precedence over environment variables, then the file, then defaults', () => {
    const text = 'node_id: from-file\nsmtp: { port: 1 }\nmetrics: { port: 2 }\n';
    const env = { NODE_ID: 'from-env', SMTP_PORT: '3', VALKEY_KEY_PREFIX: '' };
    const config = mailConfigOf(text, ['--node-id=from-flag'], env);
    expect(config).toMatchObject({ nodeId: 'from-flag', smtpPort: 3, metricsPort: 2 });
    expect(config.ratePrefix).toBe('elemta:ratelimit:');
  });

  it('reads lists, durations and sizes', () => {
    const config = mailConfigOf(
      [
        'queue:',
        '  retry_schedule:',
        '    - 100ms',
        '    - 1h30m',
        'smtp:',
        '  max_message_size: 64kb',
        '  relay_domains: [Example.ORG, b.test]',
        '  mynetworks: [10.0.0.0/8, "::1"]',
        '  auth:',
        '    allow_without_tls: yes',
        '    users:',
        '      - "a:$scrypt$ln=14,r=8,p=5$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA"',
        '      - { name: b, hash: "$scrypt$ln=4,r=8,p=5$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA" }',
      ].join('\n'),
    );
    expect(config.retryScheduleMs).toEqual([100, 5_400_000]);
    expect(config.maxMessageBytes).toBe(65_536);
    expect(config.relayDomains).toEqual(['example.org', 'b.test']);
    expect(config.mynetworks.map(({ text }) => text)).toEqual(['10.0.0.0/8', '::1']);
    expect(config.authUsers).toMatchObject([
      { name: 'a', password: { ln: 14, r: 8, p: 5 } },
      { name: 'b', password: { ln: 4, r: 8, p: 5 } },
    ]);
  });

  it('accepts the example in the manual', () => {
    const example = blockWith('docs/mail/mail-nodes.md', 'relay_domains');
    const hash = '$scrypt$ln=14,r=8,p=5$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA';
    const config = mailConfigOf(example.replace(/\$scrypt[^"]*/, () => hash));
    expect(config).toMatchObject({
      smtpPorts: [{ port: 25 }, { port: 587 }, { port: 465 }],
      authUsers: [{ name: 'ann' }],
    });
  });

  it('accepts values in Postfix main.cf syntax', () => {
    const config = mailConfigOf(`
smtp:
  mynetworks: 127.0.0.0/8 [::ffff:127.0.0.0]/104 [::1]/128 172.17.0.0/16
  relay_domains: mail.office.test, office.test, , localhost
next_hop: { host: "[smtp.provider.test]:587" }
`);
    expect(config.mynetworks.map(({ address }) => address.kind()).join()).toBe(
      'ipv4,ipv4,ipv6,ipv4',
    );
    expect(config.relayDomains).toEqual(['mail.office.test', 'office.test', 'localhost']);
    expect([config.nextHopHost?.host, config.nextHopPort]).toEqual(['smtp.provider.test', 587]);
  });

  it.each([
    ['smtp: { hostname: "mx example" }', '"mx example" is not a host name or IP address'],
    ['smtp: { host: "10.0.0.5:25" }', '"10.0.0.5:25" is not a host name or IP address'],
    ['smtp: { host: 10.0.0 }', '"10.0.0" is not a host name or IP address'],
    ['proxy: { address: "http://mx" }', '"http://mx" is not a host name or IP address'],
    ['smtp: { ports: [25, 587] }', 'submission port 587 has no users; expected smtp.auth.users'],
    ['smtp: { ports: [465] }', 'port 465 uses implicit TLS; expected smtp.tls.cert'],
    ['smtp: { ports: [25, 25] }', 'has the port 25 twice'],
    ['smtp: { ports: [25], port: 26 }', 'expected only one of them'],
    ['smtp: { ports: [smtps:465] }', '"smtps:465" is not valid'],
  ])('refuses %s', (yaml, reason) => {
    expect(() => mailConfigOf(yaml)).toThrow(reason);
  });

  it('assigns each port its relay or submission role', () => {
    const user = 'ann:$scrypt$ln=14,r=8,p=5$AAAAAAAAAAA$AAAAAAAAAAAAAAAAAAAAAA';
    const config = mailConfigOf(`smtp:
  ports: [25, 587, submission:2587, relay:465, 2525, { purpose: submission, port: 26 }]
  auth: { users: ["${user}"], allow_without_tls: true }
`);
    expect(config.smtpPorts.map(({ port, purpose }) => `${purpose} ${port}`)).toEqual([
      'relay 25',
      'submission 587',
      'submission 2587',
      'relay 465',
      'relay 2525',
      'submission 26',
    ]);
  });

  it('reads routes and rules for TLS', () => {
    const config = mailConfigOf(`
next_hop:
  routes: [{ domain: Example.org, host: "10.0.0.5:2525" }, ".b.test:mx", "c.test:[::1]"]
  tls_rules: [{ domain: exämple.net, tls: required }]
  dns: [127.0.0.1, "[::1]:5353"]
`);
    expect(config.nextHopHost).toBeNull();
    expect(config.nextHopRoutes.map(([domain, { host }]) => [domain, host])).toEqual([
      ['example.org', { host: '10.0.0.5', port: 2525 }],
      ['.b.test', null],
      ['c.test', { host: '::1', port: 25 }],
    ]);
    expect(config.nextHopTlsRules).toEqual([['xn--exmple-cua.net', 'required']]);
    expect(config.nextHopDns).toEqual(['127.0.0.1', '[::1]:5353']);
  });

  it.each<[string, RegExp]>([
    ['smtp:\n  port: high\n', /^n\.yaml:2:9: smtp\.port: "high" is not a whole number; expected/],
    ['smtp: { port: 70000 }', /^n\.yaml:1:15: smtp\.port: 70000 is out of range; expected .*65535/],
    ['queue:\n  lease: 60\n', /^n\.yaml:2:10: queue\.lease: "60" has no unit; expected a duration/],
    [
      'queue: { retry_schedule: [1m, 2x] }',
      /^n\.yaml:1:31: queue\.retry_schedule\[1\]: "2x" is not a duration; expected/,
    ],
    ['smpt: {}', /^n\.yaml:1:1: smpt: unknown key \(did you mean "smtp"\?\)$/],
    ['smtp: { prot: 1 }', /^n\.yaml:1:9: smtp\.prot: unknown key \(did you mean "smtp\.port"\?\)/],
    ['smtp: 5', /^n\.yaml:1:7: smtp: this is not a map; expected host, port/],
    [
      'queue: { retry_schedule: [...] }',
      /\.\.\. repeats the previous delay; expected it once, at the end$/,
    ],
    [
      'queue: { retry_schedule: [1m, ..., 2m] }',
      /\.\.\. repeats the previous delay; expected it once, at/,
    ],
    ['smtp: { port: [1, {}] }', /smtp\.port: is a list or map; expected one value/],
    ['smtp: { port: }', /smtp\.port: has no value; expected one/],
    ['a: [', /^n\.yaml:1:\d+: .*; expected valid YAML/],
    ['smtp: {}\nsmtp: {}', /^n\.yaml:2:1: this key appears twice/],
    ['store: { url: "valkey://:s3cret@h:0" }', /^n\.yaml:1:15: store\.url: bad port/],
    [
      'store: { namespace: "a{b}" }',
      /store\.namespace: "a{b}" is not valid; expected text without spaces and braces/,
    ],
    ['lists: { secret: s3cret }', /lists\.secret.*is too short; expected at least 32/],
    [
      `lists: { secret: ${'x'.repeat(32)} }\nsmtp: { ports: [587] }`,
      /lists\.secret: logins need TLS/,
    ],
    ['smtp: { tls: { cert: c.pem } }', /smtp\.tls\.cert: is set without smtp\.tls\.key/],
    [
      'smtp: { auth: { users: [s3cret] } }',
      /auth\.users\[0\]: is not a user name with a supported hash; expected name:hash, with the hash that helios-s/,
    ],
    [
      'smtp: { auth: { users: ["a:s3cret"] } }',
      /auth\.users\[0\]: is not a user name with a supported hash; expec/,
    ],
    ['smtp: { deny: [10.0.0.0/33] }', /smtp\.deny\[0\]: "10\.0\.0\.0\/33" has a prefix of over 32/],
    [
      'smtp: { deny: [a.test/24] }',
      /smtp\.deny\[0\]: "a\.test\/24" is not a network; expected addr/,
    ],
    [
      'smtp: { relay_domains: [a.test/b] }',
      /relay_domains\[0\]: "a\.test\/b" is not valid; expect/,
    ],
    ['smtp: { deny: [1.2.3.4.5] }', /smtp\.deny\[0\]: "1\.2\.3\.4\.5" is not valid; expected addr/],
    [
      'smtp: { auth: { required: true } }',
      /requires logins, but there are no users; expected smtp\.auth\.users/,
    ],
    [
      `smtp: { auth: { users: ["${authUser('a', 'b')}"] } }`,
      /logins need TLS; expected smtp\.tls\.cert/,
    ],
    ['store: { cluster: true, url: "valkey://h/2" }', /a Redis Cluster has only database 0/],
    ['smtp: { mynetworks: [10.0.0.1/8] }', /"10\.0\.0\.1\/8" has host bits set/],
    ['smtp: { mynetworks: [10.0.0.0/33] }', /has a prefix of over 32 bits; expected networks/],
    ['smtp: { mynetworks: [example.org] }', /"example\.org" is not a network; expected networks/],
    ['smtp: { proxy_from: [0.0.0.0/0] }', /would let every host impersonate any client/],
    ['smtp: { proxy_from: ["::ffff:0:0/96"] }', /would let every host impersonate any client/],
    ['next_hop: { source_address: 192.0.2.1 192.0.2.2 }', /two addresses of one IP version/],
    ['rewrite: { remove_headers: [Received] }', /Received must stay.*rewrite\.hide_client/],
    ['rewrite: { set_headers: ["X-Site: Köln"] }', /X-Site is not printable ASCII/],
    ['rewrite: { redirect_to: qa }', /"qa" is not an address; expected an address with a domain/],
    ['dkim: { keys: ["a.test:s1"] }', /"a\.test:s1" is not valid; expected domain:selector:file/],
    ['next_hop: { routes: [example.org] }', /"example\.org" does not begin with a domain; exp/],
    ['next_hop: { routes: ["a b:mx"] }', /routes\[0\]: "a b:mx" does not begin with a domain; exp/],
    ['next_hop: { routes: ["a.test:b:x"] }', /"x" is not a port; expected domain:host, where/],
    ['next_hop: { routes: [{ domain: a.test }] }', /\.host: is missing; expected domain and host/],
    ['next_hop: { tls_rules: ["a.test:yes"] }', /"yes" is not known; expected .* none, opp/],
    ['next_hop: { dns: [ns.test] }', /"ns\.test" is not the address of a server; expected an/],
    ['next_hop: { user: me }', /next_hop\.user: is set without next_hop\.password/],
  ])('refuses %j', (text, expected) => {
    const found = problems(text);
    expect(found.join('\n')).toMatch(expected);
    expect(found.join('\n')).not.toContain('s3cret');
  });

  it('reports all invalid settings at once, each with its file position, variable or flag', () => {
    const env = { SMTP_PORT: 'x', VALKEY_URL: 'host' };
    const found = problems('queue: { lease: x }', ['--metrics-port=-1'], env);
    expect(found.map((line) => line.split(': ')[0])).toEqual([
      'n.yaml:1:17',
      'SMTP_PORT',
      'VALKEY_URL',
      '-metrics-port',
    ]);
  });
});

describe('a removed setting fails with its name', () => {
  it.each([
    ['smtp: { recipient_domains: [a.test] }', 'smtp.recipient_domains: unknown key'],
    ['rate_limit: { max: 9 }', 'rate_limit: unknown key'],
    ['queue: { poll_interval: 1s }', 'queue.poll_interval: unknown key'],
    ['recipients: { ask_next_hop: always }', 'recipients.ask_next_hop: unknown key'],
    ['filter: { when_away: accept }', 'filter.when_away: unknown key'],
    ['limits: [{ name: a, when_store_is_away: open }]', 'unknown key "when_store_is_away"'],
  ])('%s', (yaml, message) => {
    expect(problems(yaml)).toEqual([expect.stringContaining(message)]);
  });

  it.each(['-key-prefix', '-recipients-ask-next-hop', '-filter-when-away'])('%s', (flag) => {
    expect(problems('', [`${flag}=x`])).toEqual([expect.stringContaining(`${flag}: unknown`)]);
  });

  it.each(['RECIPIENTS_ASK_NEXT_HOP', 'FILTER_WHEN_AWAY'])('%s, unless it is empty', (name) => {
    expect(problems('', [], { [name]: 'x' })).toEqual([
      expect.stringContaining(`${name}: has been removed; expected`),
    ]);
    expect(problems('', [], { [name]: '' })).toEqual([]);
  });
});

it('says what to use instead of ELEMTA_CONFIG_PATH', () => {
  const loaded = (path: string) =>
    loadMailConfig({ argv: [], env: { ELEMTA_CONFIG_PATH: path } }, 'machine');
  expect(loaded('/app/config/elemta.toml')).toMatchObject({
    config: { notes: [expect.stringMatching(/^ELEMTA_CONFIG_PATH: .* HELIOS_SMTP_CONFIG/)] },
  });
  expect(loaded('')).toMatchObject({ config: { notes: [] } });
});
