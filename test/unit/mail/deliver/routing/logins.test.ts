// Smarthost credentials and TLS requirements, including Postfix formats. No error leaks a password.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ConfigError } from '../../../../../src/config/problem.js';
import { infoText } from '../../../../../src/config/show.js';
import { Routing } from '../../../../../src/mail/deliver/routing/routing.js';
import { loadMailConfig } from '../../../../../src/mail/settings/config.js';
import { MAIL } from '../../../../../src/mail/settings/settings.js';
import { mailConfigOf } from '../../../../harness/settings.js';
import { temporaryDirectory } from '../../../../harness/temporary-directory.js';

const SECRET_PART = 'Zk3vQx9';

/** Where mail for a@b.test goes with these settings below `next_hop`. */
function routeOf(nextHop: string, to = 'a@b.test') {
  const { name, tls, login } = new Routing(mailConfigOf(`next_hop: { ${nextHop} }`)).destinationOf(
    to,
  );
  return [name, tls, login === null ? 'no login' : `${login.user} ${login.password} ${login.tls}`];
}

function fileWith(text: string): string {
  const file = join(temporaryDirectory(), 'sasl_passwd');
  writeFileSync(file, text);
  return file;
}

const LOGIN = "logins: ['[smtp.isp.test]:587 ann:a b:c,d']";
const EXPECTED_LOGIN = 'ann a b:c,d required';

describe('a next hop', () => {
  it.each([
    ["host: '[smtp.isp.test]:587'", 'smtp.isp.test:587'],
    ["host: '[smtp.isp.test]', port: 587", 'smtp.isp.test:587'],
    ["host: 'smtp.isp.test:587', port: 26", 'smtp.isp.test:587'],
    ["host: 'smtp:[smtp.isp.test]:587'", 'smtp.isp.test:587'],
    ["host: 'relay:[10.0.0.5]'", '10.0.0.5:25'],
    ["host: '[smtp.isp.test]:submission'", 'smtp.isp.test:587'],
    ["host: 'lmtp:[imap.test]'", 'lmtp:imap.test:24'],
    ["host: 'lmtp:2525'", 'lmtp:2525'],
    ["host: '::1'", '[::1]:25'],
    ["host: '[::1]:26'", '[::1]:26'],
    ["host: 'exämple.test'", 'xn--exmple-cua.test:25'],
    ["routes: ['b.test:[smtp.isp.test]:587']", 'smtp.isp.test:587'],
    ["routes: [{ domain: b.test, host: '[smtp.isp.test]' }]", 'smtp.isp.test:25'],
  ])('is parsed from %s', (settings, name) => {
    expect(routeOf(settings)[0]).toBe(name);
  });

  it.each(['a b', 'http://relay.test', 'relay.test:x', '[a', 'a/b'])(
    'is rejected if its host is %j',
    (host) => {
      expect(() => mailConfigOf(`next_hop: { host: '${host}' }`)).toThrow(
        /next_hop\.host: .*expect/,
      );
    },
  );
});

describe('a login', () => {
  it.each([
    [`host: 'smtp.isp.test:587', ${LOGIN}`, 'required', EXPECTED_LOGIN],
    [`routes: ['b.test:SMTP.isp.test:587'], ${LOGIN}`, 'required', EXPECTED_LOGIN],
    [`host: smtp.isp.test, ${LOGIN}`, 'opportunistic', 'no login'],
    [`routes: ['b.test:mx'], ${LOGIN}`, 'opportunistic', 'no login'],
    [
      `host: 'h.test:465', logins: [{ host: h.test, user: u, password: 1e3 }]`,
      'implicit',
      'u 1e3 required',
    ],
    ["host: h.test, logins: ['h.test u:any', 'h.test:25 u:own']", 'required', 'u own required'],
    ["host: 127.0.0.1, logins: ['127.0.0.1 u:p']", 'opportunistic', 'u p none'],
    [
      "host: h.test, tls_rules: ['h.test:opportunistic'], logins: ['h.test u:p']",
      'opportunistic',
      'u p required',
    ],
    [
      "host: h.test, tls_rules: ['.test:opportunistic'], logins: ['h.test u:p']",
      'required',
      'u p required',
    ],
    ['host: h.test, user: u, password: p', 'required', 'u p required'],
    ['host: 127.0.0.1, user: u, password: p', 'opportunistic', 'u p none'],
    [
      "host: h.test, user: u, password: p, tls_rules: ['h.test:opportunistic']",
      'opportunistic',
      'u p required',
    ],
    ['host: h.test, user: u, password: p, tls: none', 'none', 'u p none'],
  ])('uses the expected credentials and TLS mode with %s', (settings, tls, login) => {
    expect(routeOf(settings).slice(1)).toEqual([tls, login]);
  });

  it('is read from a Postfix sasl_passwd table', () => {
    const file = fileWith(
      `# our provider\r\n\r\n[smtp.isp.test]:587\tann:pass word\r\n  # not here\r\nh.test\r\n   bob:#1\r\n`,
    );
    expect(routeOf(`host: '[smtp.isp.test]:587', logins_file: ${file}`)[2]).toMatch(
      /^ann pass word /,
    );
    expect(routeOf(`host: h.test, logins_file: ${file}`)[2]).toMatch(/^bob #1 /);
  });

  it.each([
    `logins: ['h.test ${SECRET_PART}']`,
    `logins: ['h.test:x ann:${SECRET_PART}']`,
    `logins: [{ host: h.test, user: ann, pasword: ${SECRET_PART} }]`,
    `logins_file: ${fileWith(`h.test ann:x\n${SECRET_PART}\n`)}`,
  ])('is rejected without leaking the password if malformed (%s)', (settings) => {
    try {
      mailConfigOf(`next_hop: { ${settings} }`);
    } catch (error) {
      expect(error).toBeInstanceOf(ConfigError);
      expect(String(error)).toMatch(/next_hop\.logins.*expected/);
      expect(String(error)).not.toContain(SECRET_PART);
      return;
    }
    expect.unreachable();
  });

  it.each(['\n', '\r\n'])('that is malformed is reported with its line (%j)', (end) => {
    const lines = [
      '\ufeff# logins',
      '',
      '@a.test',
      '  ann:x',
      '[h.test]:submission u:p',
      'h.test u',
    ];
    expect(() => routeOf(`logins_file: ${fileWith(lines.join(end))}`)).toThrow(/line 6 /);
  });

  it('with OAuth is read from a file', () => {
    const file = fileWith(
      '# app\r\nhost=h.test user=u token_url=https://id.test/t?a=b\r\n\tclient_id=c client_secret=x,y==\r\n',
    );
    expect(mailConfigOf(`next_hop: { oauth_file: ${file} }`).nextHopOauth).toMatchObject([
      { user: 'u', oauth: { tokenUrl: 'https://id.test/t?a=b', clientSecret: 'x,y==' } },
    ]);
  });

  it('is redacted in the output of -check-config', () => {
    const argv = ['-check-config', `-next-hop-logins=h.test ann:${SECRET_PART}`];
    const command = loadMailConfig({ argv, env: {} }, 'machine');
    expect(infoText(MAIL, command)).toContain('logins: "(redacted)"');
    expect(infoText(MAIL, command)).not.toContain(SECRET_PART);
  });
});
