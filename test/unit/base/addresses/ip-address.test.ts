// Canonical client addresses.

import { describe, expect, it } from 'vitest';
import { canonicalIp } from '../../../../src/base/addresses/ip-address.js';

describe('canonicalIp', () => {
  it.each([
    ['172.20.0.1', '172.20.0.1'],
    ['::1', '::1'],
    ['0:0:0:0:0:0:0:1', '::1'],
    ['2001:DB8:0:0::0:1', '2001:db8::1'],
    ['::ffff:10.1.2.3', '10.1.2.3'],
    ['::FFFF:0A01:0203', '10.1.2.3'],
    ['::10.1.2.3', '::a01:203'],
    ['1:0:0:2:0:0:3:4', '1::2:0:0:3:4'],
    ['1:2:3:0:5:6:7:8', '1:2:3:0:5:6:7:8'],
    ['010.1.1.1', '010.1.1.1'],
    ['fe80::1%eth0', 'fe80::1'],
    ['not:an:address', 'not:an:address'],
  ])('converts %s to %s', (given, expected) => {
    expect(canonicalIp(given)).toBe(expected);
  });
});
