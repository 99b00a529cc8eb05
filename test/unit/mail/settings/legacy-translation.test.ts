// Translation of 0.1.0 configurations to current settings.

import { join } from 'node:path';
import { expect, it } from 'vitest';
import { loadMailConfig } from '../../../../src/mail/settings/config.js';
import { REPOSITORY } from '../../../harness/repository.js';
import { mailConfigOf } from '../../../harness/settings.js';

it('loads a 0.1.0 configuration and notes what has changed', () => {
  const file = join(REPOSITORY, 'test/releases/fixtures/0.1.0/smtp.yaml');
  const command = loadMailConfig({ argv: [`-config=${file}`], env: {} }, 'machine');
  if (command.do !== 'run') throw new Error(command.do);
  const { values, notes } = command.config;
  expect(values.relayDomains).toEqual(['example.org']);
  expect(values.mynetworks).toEqual([]);
  expect(values.limits).toMatchObject([
    { name: 'ip', of: 'messages', by: 'client', max: 2, perMs: 60_000 },
    { name: 'logins' },
  ]);
  expect(values.allow).toHaveLength(1);
  expect(notes).toEqual([
    expect.stringMatching(/queue\.poll_interval: has no effect: the store notifies idle nodes/),
    expect.stringMatching(
      /^smtp\.host: only this machine can connect; the default of 0\.1\.0 is 0\.0\.0\.0$/,
    ),
    expect.stringMatching(/^metrics\.host: only this machine can connect/),
    expect.stringMatching(/^next_hop\.host: mail goes to the mail exchangers .*127\.0\.0\.1$/),
  ]);
});

it('a legacy rate_limit with max: 0 creates no rate limit', () => {
  const { limits } = mailConfigOf('rate_limit: { max: 0, window: 5m }');
  expect(limits.map(({ name }) => name)).toEqual(['logins']);
});

it('gives current flags and environment variables precedence over legacy keys', () => {
  const text = 'smtp: { recipient_domains: [a.test] }\nrate_limit: { max: 5 }';
  const config = mailConfigOf(text, ['--smtp-relay-domains=b.test'], { LIMITS: '' });
  expect(config.relayDomains).toEqual(['b.test']);
  expect(config.limits[0]).toMatchObject({ name: 'ip', of: 'connections', max: 5 });
});

it('says what to use instead of ELEMTA_CONFIG_PATH', () => {
  const loaded = (path: string) =>
    loadMailConfig({ argv: [], env: { ELEMTA_CONFIG_PATH: path } }, 'machine');
  expect(loaded('/app/config/elemta.toml')).toMatchObject({
    config: { notes: [expect.stringMatching(/^ELEMTA_CONFIG_PATH: .* HELIOS_SMTP_CONFIG/)] },
  });
  expect(loaded('')).toMatchObject({ config: { notes: [] } });
});
