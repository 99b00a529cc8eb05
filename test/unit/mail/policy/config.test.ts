// Settings of helios-policy, including limits that the policy protocol cannot support.

import { describe, expect, it } from 'vitest';
import { ConfigError } from '../../../../src/config/problem.js';
import { policyConfigOf } from '../../../harness/settings.js';

function problemsOf(...argv: readonly string[]): string {
  try {
    policyConfigOf(...argv);
  } catch (error) {
    if (error instanceof ConfigError) return error.message;
    throw error;
  }
  return '';
}

describe('policy.listen', () => {
  it.each([
    ['127.0.0.1:10031', { host: '127.0.0.1', port: 10031 }],
    ['inet:[::1]:10031', { host: '::1', port: 10031 }],
    ['10031', { host: '', port: 10031 }],
    ['unix:/run/helios/policy', '/run/helios/policy'],
    ['/run/helios/policy', '/run/helios/policy'],
  ])('accepts %s', (text, expected) => {
    expect(policyConfigOf(`-policy-listen=${text}`).listen).toEqual(expected);
  });

  it.each([
    ['unix:private/policy', /is not an absolute path; expected host:port, or the absolute path/],
    ['localhost', /has no port/],
    [`/${'x'.repeat(107)}`, /more than 107 bytes/],
  ])('rejects %s', (text, expected) => {
    expect(problemsOf(`-policy-listen=${text}`)).toMatch(expected);
  });
});

it('rejects unsupported limits and suggests an alternative', () => {
  const row = (of: string, more = ''): string => `name=x of=${of} by=client max=5 ${more}`;
  const problems = (text: string): string => problemsOf(`-limits=${text}`);
  expect(problems(row('connections', 'per=1m'))).toMatch(
    /^-limits: x: .* about connections; .* smtpd_client_connection_rate_limit in main.cf$/,
  );
  expect(problems(row('open-connections'))).toMatch(/smtpd_client_connection_count_limit/);
  expect(problems(row('failed-logins', 'per=1m'))).toMatch(/smtpd_client_auth_rate_limit/);
  expect(problems(row('messages', 'per=1m algorithm=leaky-bucket'))).toMatch(/token-bucket$/);
  const twice = `${row('messages', 'per=1m')},${row('recipients', 'per=1m')}`;
  expect(problems(twice)).toMatch(/two limits are called x/);
  expect(problems(row('messages', 'per=1m'))).toBe('');
});

it('loads examples/policy.yaml', () => {
  const config = policyConfigOf('-config=examples/policy.yaml');
  expect(config.limits.map(({ name }) => name)).toEqual(['user', 'client']);
  expect(config.greylistMs).toBe(300_000);
});
