// Which sender addresses an authenticated user may use.

import { describe, expect, it } from 'vitest';
import { SenderRules } from '../../../../src/mail/access/sender-rules.js';
import { mailConfigOf } from '../../../harness/settings.js';

const { authSenders: rules } = mailConfigOf(`
smtp:
  auth:
    senders:
      - { user: ann, sender: Ann@Example.org }
      - { user: ann, sender: "@übung.test" }
      - app:*
      - bob:ann+sales@example.org
`);
const senders = new SenderRules(rules, [{ name: 'Ann+Desk@example.org' }]);

describe('a user', () => {
  it.each([
    ['ann', 'ann@example.org', true],
    ['ann', 'ANN@EXAMPLE.ORG', true],
    ['ann', 'anything@xn--bung-zra.test', true],
    ['ann', '', true],
    ['ann', 'Ann+Shop+2@example.org', true],
    ['ann', 'ann+sales@example.org', false],
    ['ann', 'ann+sales+eu@example.org', false],
    ['ann', 'ann+desk@example.org', false],
    ['ann', 'boss+ann@example.org', false],
    ['ann', 'ann+x@other.test@example.org', false],
    ['bob', 'ann+sales+eu@example.org', true],
    ['bob@example.org', 'bob+shop@example.org', true],
    ['ann', 'boss@example.org', false],
    ['ann', 'ann@sub.example.org', false],
    ['ann', 'ann@example.org@evil.test', false],
    ['bob', 'ann@example.org', false],
    ['bob@example.org', 'bob@example.org', true],
    ['bob@example.org', 'ann@example.org', false],
    ['app', 'boss@example.org', true],
    ['', 'boss@example.org', true],
  ])('%j may send as %j: %s', (user, sender, isAllowed) => {
    const refusal = senders.refuseSender(user, sender);
    expect(refusal?.message ?? null).toBe(
      isAllowed ? null : `5.7.1 Sender address rejected: not owned by user ${user}`,
    );
  });

  it.each([
    [['Ann <ann@example.org>'], true],
    [[], true],
    [['"boss@example.org" <ann@example.org>'], true],
    [['Boss <boss@example.org>'], false],
    [['ann@example.org, boss@example.org'], false],
    [['ann@example.org', 'boss@example.org'], false],
    [['Team: ann@example.org, boss@example.org;'], false],
    [['The Boss'], false],
    [['"ann@example.org"'], true],
    [['"<ann@example.org> <boss@example.org>"'], false],
    [['Ann ann@example.org>'], true],
    [['Ann <ann@example.org> via app'], true],
    [['Ann <ann@example.org> via boss@example.org'], false],
    [[' ann@example.org <ann@example.org>\r\n'], true],
    [["'ann@example.org' <ann@example.org>"], true],
    [['=?utf-8?q?ann@example.org?= <ann@example.org>'], true],
    [['=?utf-8?B?w4RubmU=?=\r\n <ann@example.org>'], true],
    [['"Ann \\"Boss\\" <boss@example.org>, Sales" <ann@example.org>'], true],
    [['ann@example.org (Ann, for boss@example.org)'], true],
    [['Smith, Ann B. [Sales] <ann@example.org>'], true],
    [['Ann :-) <ann@example.org>'], true],
    [['"ann"@example.org'], true],
    [['Support @ Acme Inc. <ann@example.org>'], true],
    [['Backup @ 03:00 <ann@example.org>'], true],
    [['Sale @ 9.99 <ann@example.org>'], true],
    [['Ann @ St. Mary <ann@example.org>'], true],
    [['Smith, Ann @ Home <ann@example.org>'], true],
    [['Ann @ Home, Sales <ann@example.org>'], true],
    [['Cron: root@web01 <ann@example.org>'], true],
    [['boss@example.org, Ann @ Home <ann@example.org>'], false],
    [['boss @ example . org, Ann <ann@example.org>'], false],
    [['boss @ example. org <ann@example.org>'], false],
    [['boss@ 1.Example.ORG <ann@example.org>'], false],
    [['Ann: boss @example.org <ann@example.org>'], false],
    [['boss @ (x)\r\n example.org, Ann <ann@example.org>'], false],
    [['boss @ [10.0.0.1] <ann@example.org>'], false],
    [['@ann <ann@example.org>'], true],
    [[' root@web01 <ann@example.org>\r\n'], true],
    [['=?utf-8?Q?J=C3=B6rg_@_Acme?= <ann@example.org>'], true],
    [['“ann@example.org” <ann@example.org>'], true],
    [["ann@example.org's Mac <ann@example.org>"], true],
    [['boss @ example.org <ann@example.org>'], false],
    [['boss@[10.0.0.1] <ann@example.org>'], false],
    [['boss@web01, <ann@example.org>'], false],
    [['<ann@example.org> <ann+shop@example.org>'], true],
    [['<ann@example.org> <boss@example.org>'], false],
    [['<ann@example.org><boss>'], false],
    [['ann@example.org boss@example.org'], false],
    [['boss@example.org <ann@example.org>'], false],
    [['<ann@example.org> "boss"@example.org'], false],
    [['<ann@example.org> boss (x) @\r\n example.org'], false],
    [['<ann@example.org boss@example.org>'], false],
    [['boss. ann@example.org'], false],
    [['ann@example.org (x).evil.test'], false],
    [['boss@example.org: ann@example.org;'], false],
    [['<ann@example.org> "<boss@example.org>'], false],
    [['<ann@example.org> (<boss@example.org>'], false],
    [['<ann@example.org> (") <boss@example.org> (")'], false],
    [['\\" <boss@example.org> \\"" <ann@example.org>'], false],
    [['=?utf-8?q?"?= <boss@example.org> =?utf-8?q?"?= <ann@example.org>'], false],
  ])('may use the From headers %j: %s', (from, isAllowed) => {
    expect(senders.refuseAuthors('ann', from) === null).toBe(isAllowed);
    expect(new SenderRules([], []).refuseAuthors('ann', from)).toBeNull();
    expect(senders.refuseAuthors('app', from)).toBeNull();
  });

  it('is told how to keep an address in a display name', () => {
    const replyTo = (from: string) => senders.refuseAuthors('ann', [from])?.message;
    expect(replyTo('bob@x.test via Form <ann@example.org>')).toContain('in double quotes');
    expect(replyTo('<boss@example.org>')).not.toContain('quotes');
  });

  it('may not hide an address beyond the part of From that is checked', () => {
    const padded = `<ann@example.org>${'\r\n (x)'.repeat(12_000)}`;
    expect(senders.refuseAuthors('ann', [padded])?.message).toContain('too long');
  });
});

describe('a return domain in From', () => {
  const returnDomains = ['bounces.example.org', '.returns.example.org', 'example.com'];

  it.each([
    ['a@bounces.example.org', ['@bounces.example.org', '@acme.test'], false],
    ['a@bounces.example.org', ['a@bounces.example.org', 'a@acme.test'], false],
    ['a@x.returns.example.org', ['@x.returns.example.org', '@acme.example.org'], false],
    ['a@bounces.example.org', ['@bounces.example.org', '@example.org', '@acme.test'], true],
    ['a@bounces.example.org', ['@bounces.example.org'], true],
    ['a@bounces.example.org', ['*'], true],
    ['a@example.com', ['@example.com', '@acme.test'], true],
  ])('%s, for the owner of %j, is allowed: %s', (author, owned, isAllowed) => {
    const own = owned.map((sender) => ({ user: 'app', sender }));
    const checked = new SenderRules(own, [], returnDomains);
    expect(checked.refuseSender('app', author)).toBeNull();
    expect(checked.refuseAuthors('app', [`Billing <${author}>`]) === null).toBe(isAllowed);
  });
});

describe('Sender and the Resent fields', () => {
  const keys = {
    signingDomainOf: (domain: string) =>
      ['example.org', 'xn--bung-zra.test'].find((key) => `.${domain}`.endsWith(`.${key}`)) ?? null,
  };
  const refusal = (user: string, value: string) =>
    senders.refuseAgents(user, [{ name: 'Sender', value }], keys)?.message ?? null;

  it.each([
    ['ann', 'Ann <ann+lists@example.org>'],
    ['ann', 'bounces@lists.übung.test'],
    ['ann', 'somebody@elsewhere.test'],
    ['ann', 'Cron Daemon'],
    ['app', 'boss@example.org'],
    ['', 'boss@example.org'],
  ])('let user "%s" name %s', (user, value) => {
    expect(refusal(user, value)).toBeNull();
  });

  it.each([
    'boss@example.org',
    'boss@mail.EXAMPLE.org',
    'somebody@elsewhere.test, Boss <boss@example.org>',
    `${' '.repeat(20_000)}boss@example.org`,
  ])("refuse another's address in a signed domain (%#)", (value) => {
    expect(refusal('ann', value)).toMatch(/^5\.7\.1 Sender address rejected: .*Sender/);
  });
});
