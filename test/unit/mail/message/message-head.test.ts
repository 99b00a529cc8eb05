// The header fields that a node adds.

import { describe, expect, it } from 'vitest';
import { buildHead, missingFields } from '../../../../src/mail/message/message-head.js';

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

  it('adds missing Date, From and Message-ID fields', () => {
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
  ])('records %s as %s when SMTPUTF8 is used', (protocol, name) => {
    const utf8 = { ...facts, envelope: { ...facts.envelope, smtpUtf8: true } };
    const head = buildHead('id1', utf8, { hostname: 'mx', protocol, clientName: '' });
    expect(head.toString()).toContain(` with ${name} id id1;`);
  });

  it("sanitizes the client's HELO name", () => {
    const options = { hostname: 'mx', protocol: 'ESMTP', clientName: '' };
    expect(buildHead('id1', facts, options).toString()).toBe(
      'Received: from evil??X:?y (unknown [IPv6:2001:db8::1])\r\n\tby mx (Helios, node n1) with ESMTP id id1;\r\n' +
        '\tSat, 21 Nov 2026 01:02:03 +0000\r\nX-Helios-Queue-Id: id1\r\n',
    );
  });
});
