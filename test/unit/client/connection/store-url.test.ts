// Parsing of VALKEY_URL.

import { describe, expect, it } from 'vitest';
import { describeStore, parseStoreUrl } from '../../../../src/client/connection/store-url.js';

const hostPort = (host: string, port = 6379): { host: string; port: number } => ({ host, port });
const defaults = { tls: false, username: '', password: '', db: 0 };

describe('VALKEY_URL', () => {
  it.each([
    ['valkey://elemta-valkey:6379', { ...defaults, hosts: [hostPort('elemta-valkey')] }],
    ['redis://127.0.0.1', { ...defaults, hosts: [hostPort('127.0.0.1')] }],
    ['valkeys://h:1', { ...defaults, hosts: [hostPort('h', 1)], tls: true }],
    ['rediss://h', { ...defaults, hosts: [hostPort('h')], tls: true }],
    ['VALKEY://h/3', { ...defaults, hosts: [hostPort('h')], db: 3 }],
    ['valkey://h/', { ...defaults, hosts: [hostPort('h')] }],
    ['valkey://:pw@host:6379', { ...defaults, hosts: [hostPort('host')], password: 'pw' }],
    [
      'valkey://me:pw@host',
      { ...defaults, hosts: [hostPort('host')], username: 'me', password: 'pw' },
    ],
    ['valkey://:p%40%3A%2F%25@h', { ...defaults, hosts: [hostPort('h')], password: 'p@:/%' }],
    [
      'valkey://m%C3%A9:a:b@h',
      { ...defaults, hosts: [hostPort('h')], username: 'mé', password: 'a:b' },
    ],
    ['valkey://@h', { ...defaults, hosts: [hostPort('h')] }],
    ['valkey://[::1]:7/1', { ...defaults, hosts: [hostPort('::1', 7)], db: 1 }],
    ['valkey://[fe80::1]', { ...defaults, hosts: [hostPort('fe80::1')] }],
    [
      ' valkey://a:1,b,[::2]:3/2 ',
      { ...defaults, hosts: [hostPort('a', 1), hostPort('b'), hostPort('::2', 3)], db: 2 },
    ],
  ])('%s', (text, expected) => {
    expect(parseStoreUrl(text)).toEqual(expected);
  });

  it.each([
    ['', /not a store URL/],
    ['localhost:6379', /not a store URL: expected scheme:\/\/host:port/],
    ['valkey+srv://h:6379', /bad name: expected one name with SRV records/],
    ['valkey+dns://h', /unknown scheme "valkey\+dns"/],
    ['http://h', /unknown scheme "http": expected valkey, valkeys, redis or rediss/],
    ['valkey://', /a host is missing/],
    ['valkey://a,,b', /a host is missing/],
    ['valkey://:secret@', /a host is missing/],
    ['valkey://h:0', /bad port: expected 1 to 65535/],
    ['valkey://h:65536', /bad port/],
    ['valkey://h:', /bad port/],
    ['valkey://h:x', /bad port/],
    ['valkey://::1:6379', /an IPv6 address in brackets/],
    ['valkey://[zz]:1', /bad host/],
    ['valkey://user@h', /a user without a password/],
    ['valkey://user:@h', /password after the user name is empty/],
    ['valkey://:%zz@h', /bad percent-encoding/],
    ['valkey://h/one', /bad database: expected a number/],
    ['valkey://h/0/1', /bad database/],
    ['valkey://h?db=1', /parameters after \?/],
  ])('rejects %j', (text, expected) => {
    const result = parseStoreUrl(text);
    expect(result).toMatch(expected);
    expect(result).not.toContain('secret');
  });

  it.each([
    'valkey://:Zk3v/Qx9t@h',
    'valkey://:Zk3v#Qx9t@h',
    'valkey://:Zk3v?Qx9t@h',
    'valkey://:Zk3v%Qx9t@h',
    'valkey://me:Zk3v@Qx9t/0@h',
    'valkey://Zk3v:Qx9t',
    'valkey://:Zk3v/Qx9t',
    'valkey://me:1/Zk3v',
    'valkey+srv://me:Zk3v',
    'valkey://me:Zk3v h:1',
  ])('explains the URL error without leaking the password: %s', (text) => {
    const result = parseStoreUrl(text);
    expect(result).toMatch(/%2F|before an @|bad name|is missing|bad host/);
    expect(result).not.toMatch(/Zk3v|Qx9t/);
  });

  it('accepts any percent-encoded password', () => {
    const password = 'Zk3v/Qx9+Tm#7w@B%2=: ?é';
    const url = `valkey://:${encodeURIComponent(password)}@h`;
    expect(parseStoreUrl(url)).toMatchObject({ password, hosts: [hostPort('h')] });
  });

  it('is logged without user and password', () => {
    const parsed = parseStoreUrl('rediss://me:secret@a:1,[::1]:2/3');
    expect(typeof parsed === 'string' ? parsed : describeStore(parsed)).toBe(
      'valkeys://a:1,[::1]:2/3',
    );
  });
});
