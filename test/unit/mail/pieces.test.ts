// Small parts of the SMTP node.

import { describe, expect, it } from 'vitest';
import { canonicalIp } from '../../../src/mail/address/ip-address.js';
import { buildHead, missingFields } from '../../../src/mail/message/message-head.js';
import { afterFailure, retryDelayMs } from '../../../src/mail/queue/retry.js';
import { newQueueId } from '../../../src/mail/receive/intake.js';

describe('canonicalIp', () => {
  it.each([
    ['172.20.0.1', '172.20.0.1'],
    ['::1', '::1'],
    ['0:0:0:0:0:0:0:1', '::1'],
    ['2001:DB8:0:0::0:1', '2001:db8::1'],
    ['::ffff:10.1.2.3', '10.1.2.3'],
    ['::FFFF:0A01:0203', '10.1.2.3'],
    ['fe80::1%eth0', 'fe80::1'],
    ['not:an:address', 'not:an:address'],
  ])('converts %s to %s', (given, expected) => {
    expect(canonicalIp(given)).toBe(expected);
  });
});

describe('retryDelayMs', () => {
  it('follows the schedule within 10 %, then ends', () => {
    const schedule = [60_000, 300_000];
    expect(retryDelayMs(schedule, 1, () => 0.5)).toBe(60_000);
    expect(retryDelayMs(schedule, 1, () => 0)).toBe(54_000);
    expect(retryDelayMs(schedule, 2, () => 1)).toBe(330_000);
    expect(retryDelayMs(schedule, 3, () => 0.5)).toBeNull();
  });

  it('ends at the maximum age, with one attempt at that time', () => {
    const settings = { retryScheduleMs: [60_000, 300_000], maxAgeMs: 100_000 };
    const next = (attempt: number, ageMs: number): number | string =>
      afterFailure(settings, { attempt, ageMs }, () => 0.5);
    expect(next(1, 1_000)).toBe(60_000);
    expect(next(2, 61_000)).toBe(39_000);
    expect(next(2, 100_000)).toBe('too old for another attempt');
    expect(next(3, 1_000)).toBe('no attempts left');
  });
});

describe('message head', () => {
  const facts = {
    envelope: { from: '', to: [], eightBit: false, smtpUtf8: false },
    sizeBytes: 1,
    receivedAt: Date.UTC(2026, 10, 21, 1, 2, 3),
    node: 'n1',
    clientIp: '2001:db8::1',
    helo: 'evil\r\nX: y',
    user: '',
  };

  it('completes what devices submit', () => {
    const envelope = { ...facts.envelope, from: 'ups@office.test' };
    const missing = (names: string[], from = envelope.from): string => {
      const message = { ...facts, envelope: { ...envelope, from } };
      return missingFields('id1', message, { names: new Set(names) }, 'mx');
    };
    const date = 'Date: Sat, 21 Nov 2026 01:02:03 +0000\r\n';
    expect(missing([])).toBe(`From: <ups@office.test>\r\n${date}Message-ID: <id1@mx>\r\n`);
    expect(missing(['date', 'message-id'], 'ups@bücher.test')).toBe(
      'From: <ups@xn--bcher-kva.test>\r\n',
    );
    expect(missing(['message-id'], '')).toBe(date);
    expect(missing(['date', 'from', 'message-id'])).toBe('');
  });

  it.each([
    ['ESMTP', 'UTF8SMTP'],
    ['ESMTPSA', 'UTF8SMTPSA'],
  ])('calls %s with SMTPUTF8 %s', (protocol, name) => {
    const utf8 = { ...facts, envelope: { ...facts.envelope, smtpUtf8: true } };
    const head = buildHead('id1', utf8, { hostname: 'mx', protocol, clientName: '' });
    expect(head.toString()).toContain(` with ${name} id id1;`);
  });

  it("cannot be broken by the client's HELO", () => {
    const options = { hostname: 'mx', protocol: 'ESMTP', clientName: '' };
    expect(buildHead('id1', facts, options).toString()).toBe(
      'Received: from evil??X:?y (unknown [IPv6:2001:db8::1])\r\n\tby mx (Helios, node n1) with ESMTP id id1;\r\n' +
        '\tSat, 21 Nov 2026 01:02:03 +0000\r\nX-Helios-Queue-Id: id1\r\n',
    );
  });
});

describe('names', () => {
  it('of messages sort by time and are unique', () => {
    const early = newQueueId(1_700_000_000_000);
    expect(early < newQueueId(1_700_000_000_001)).toBe(true);
    expect(early).toMatch(/^[0-9a-z]{22}$/);
    const many = Array.from({ length: 1_000 }, () => newQueueId(5));
    expect(new Set(many).size).toBe(1_000);
  });
});
