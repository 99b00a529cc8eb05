// The three parts of a bounce, and the sanitizing of untrusted text in its fields.

import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type BounceInput, composeBounce } from '../../../../src/mail/deliver/bounce.js';

const FACTS = {
  envelope: { from: 'alice@x.test', to: ['bob@y.test'], eightBit: false, smtpUtf8: false },
  sizeBytes: 1,
  receivedAt: Date.UTC(2026, 0, 2, 3, 4, 5),
  node: 'n1',
  clientIp: '127.0.0.1',
  helo: 'h',
  user: '',
};
const HEADER = `Received: from h\r\n\tby mx.test\r\nSubject: ${'Plans '.repeat(20)}=\r\nFrom: alice@x.test`;
const INPUT: BounceInput = {
  id: 'bounce1',
  now: Date.UTC(2026, 0, 2, 3, 5, 0),
  hostname: 'mx.test',
  nodeId: 'n1',
  original: { id: 'original1', facts: FACTS, attempt: 1, failures: [] },
  firstPart: Buffer.from(`${HEADER}\r\n\r\nthe secret text`),
  isWhole: true,
  retryUntil: Date.UTC(2026, 0, 7),
  notices: [{ to: 'bob@y.test', code: 550, reason: '550 5.1.1 no such user', action: 'failed' }],
};

/** The header and the parts, each with its own header. */
async function partsOf(input: BounceInput): Promise<string[]> {
  const text = (await composeBounce(input)).body.toString('latin1');
  const boundary = /boundary="?([^"\r\n;]+)/.exec(text)?.[1] ?? '';
  return text.split(`\r\n--${boundary}`).map((part) => part.replace(/^\r\n/, ''));
}

describe('a bounce', () => {
  it('contains an explanation, a delivery status report and the original header', async () => {
    const [head = '', explanation, report, header, end, ...rest] = await partsOf(INPUT);
    expect(head).toMatch(/^Content-Type: multipart\/report;\s+report-type=delivery-status;/m);
    expect(head).toMatch(/^From: Mail Delivery System <MAILER-DAEMON@mx\.test>\r$/m);
    expect(head).toMatch(/^To: alice@x\.test\r$/m);
    expect(head).toMatch(/^Date: Fri, 02 Jan 2026 03:05:00 \+0000\r$/m);
    expect(head).toMatch(/^X-Helios-Queue-Id: bounce1\r$/m);
    expect(explanation).toContain('<bob@y.test>\r\n    550 5.1.1 no such user\r\n');
    expect(report).toBe(
      'Content-Type: message/delivery-status\r\n\r\n' +
        'Reporting-MTA: dns; mx.test\r\nX-Helios-Queue-Id: original1\r\n' +
        'Arrival-Date: Fri, 02 Jan 2026 03:04:05 +0000\r\n\r\n' +
        'Final-Recipient: rfc822; bob@y.test\r\nAction: failed\r\nStatus: 5.1.1\r\n' +
        'Diagnostic-Code: smtp; 550 5.1.1 no such user\r\n',
    );
    expect(header).toMatch(/^Content-Type: text\/rfc822-headers\r\n/);
    expect(header).toContain(`\r\n\r\n${HEADER}\r\n`);
    expect([end, ...rest]).toEqual(['--\r\n']);
  });

  it("tells a login the status of an alias, and only other senders the alias's target", async () => {
    const envelope = { ...FACTS.envelope, originals: [['bob@y.test', ['team@x.test']]] as const };
    const notice = { ...INPUT.notices[0]!, reason: '550 5.1.1 <bob@y.test>', server: 'mx.y.test' };
    const textFor = async (user: string): Promise<string> => {
      const original = { ...INPUT.original, facts: { ...FACTS, envelope, user } };
      return (await partsOf({ ...INPUT, original, notices: [notice] })).join();
    };
    const text = await textFor('shop');
    expect(text).toContain('Recipient: rfc822; team@x.test\r\nAction: failed\r\nStatus: 5.1.1');
    expect(text).not.toContain('y.test');
    expect(await textFor('')).toContain('Final-Recipient: rfc822; bob@y.test');
  });

  it('is addressed to the sender and has a null return path', async () => {
    const { facts, body } = await composeBounce(INPUT);
    expect(facts.envelope).toMatchObject({ from: '', to: ['alice@x.test'] });
    expect(facts.sizeBytes).toBe(body.length);
    expect(body.toString()).not.toContain('secret text');
  });

  it.each([
    [550, '550 no such user', '5.0.0', 'smtp'],
    [554, 'part 0 is missing', '5.0.0', 'x-helios'],
    [550, '5.1.2 domain y.test does not exist', '5.1.2', 'x-helios'],
    [452, '452 4.2.2 mailbox full', '4.2.2', 'smtp'],
    [452, '452 later', '4.0.0', 'smtp'],
    [550, '550 4.7.1 no', '5.0.0', 'smtp'],
    [0, 'h:25: connect ECONNREFUSED 192.0.2.1:25', '4.4.0', 'x-helios'],
  ])('gives code %i with %j the status %s', async (code, reason, status, type) => {
    const notices = [{ to: 'bob@y.test', code, reason, action: 'failed' }] as const;
    const parts = await partsOf({ ...INPUT, notices });
    expect(parts[2]).toContain(`Status: ${status}\r\nDiagnostic-Code: ${type}; ${reason}\r\n`);
  });

  it("reports each recipient's status and retry deadline", async () => {
    const dsn = {
      envid: 'mine',
      recipients: { 'b@y.test': { orcpt: 'rfc822;old@y.test' } },
    };
    const facts = { ...FACTS, envelope: { ...FACTS.envelope, dsn } };
    const notices = [
      { to: 'a@y.test', code: 250, reason: '250 ok', action: 'relayed' },
      { to: 'b@y.test', code: 451, reason: '451 4.7.1 later', action: 'delayed' },
    ] as const;
    const input = { ...INPUT, original: { ...INPUT.original, facts }, notices };
    const [head, text, report] = await partsOf(input);
    expect(head).toMatch(/^Subject: Delayed mail, still being retried\r$/m);
    expect(text).toMatch(/has not been delivered.*<b@y\.test>.*was passed on.*<a@y\.test>/s);
    expect(report).toContain('\r\n\r\nOriginal-Envelope-Id: mine\r\nReporting-MTA: ');
    expect(report).toMatch(/a@y\.test\r\nAction: relayed\r\nStatus: 2\.0\.0\r\n/);
    expect(report).toContain(
      'Original-Recipient: rfc822; old@y.test\r\nFinal-Recipient: rfc822; b@y.test\r\n' +
        'Action: delayed\r\nStatus: 4.7.1\r\nDiagnostic-Code: smtp; 451 4.7.1 later\r\n' +
        'Will-Retry-Until: Wed, 07 Jan 2026 00:00:00 +0000\r\n',
    );
  });

  it('returns the whole message if the sender asked for that', async () => {
    const facts = { ...FACTS, envelope: { ...FACTS.envelope, dsn: { full: true } } };
    const firstPart = Buffer.from('Subject: x\r\n\r\nthe secret täxt\r\n');
    const original = { ...INPUT.original, facts };
    const bounce = await composeBounce({ ...INPUT, original, firstPart });
    expect(bounce.facts.envelope.eightBit).toBe(true);
    expect(bounce.body.toString().split('\r\n\r\n')[0]).toMatch(
      /^Content-Transfer-Encoding: 8bit$/m,
    );
    expect(bounce.body.toString()).toMatch(
      /\r\nContent-Type: message\/rfc822\r\n.*8bit\r\n\r\nSubject: x\r\n\r\nthe secret täxt\r\n\r\n--/,
    );
    const cut = await composeBounce({ ...INPUT, original, firstPart, isWhole: false });
    expect(cut.body.toString()).not.toContain('secret');
  });

  it('preserves the bytes of the original header', async () => {
    const header = 'Subject: Gr\xfc\xdfe\r\nFrom: a@x.test\r\n';
    const firstPart = Buffer.from(`${header}\r\ntext`, 'latin1');
    const part = (await partsOf({ ...INPUT, firstPart }))[3] ?? '';
    const [fields = '', content = ''] = part.split('\r\n\r\n');
    expect(fields).toMatch(/^Content-Transfer-Encoding: quoted-printable$/m);
    const bytes = content.replace(/=([0-9A-F]{2})/g, (_, hex: string) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    expect(bytes).toBe(header);
  });

  it('escapes a non-ASCII address', async () => {
    const notices = [{ to: 'jö@y.test', code: 550, reason: '550 nö', action: 'failed' }] as const;
    const report = (await partsOf({ ...INPUT, notices }))[2];
    expect(report).toContain('Final-Recipient: utf-8; j\\x{F6}@y.test\r\n');
    expect(report).toContain('Diagnostic-Code: smtp; 550 n?\r\n');
  });

  it('has ASCII parts whatever the sender, the replies and the header are', async () => {
    const text = fc.string({ unit: 'binary', maxLength: 40 });
    const bytes = fc.uint8Array({ maxLength: 200 });
    const check = async (from: string, reason: string, firstPart: Uint8Array): Promise<void> => {
      const facts = { ...FACTS, envelope: { ...FACTS.envelope, from: `${from}@x.test` } };
      const original = { ...INPUT.original, facts };
      const notices = [{ to: `${from}@y.test`, code: 550, reason, action: 'failed' }] as const;
      const input = { ...INPUT, original, notices, firstPart: Buffer.from(firstPart) };
      const parts = await partsOf(input);
      expect(parts).toHaveLength(5);
      expect(
        parts[2]?.match(/^(?:Final-Recipient|Status|Action|Diagnostic-Code): /gm),
      ).toHaveLength(4);
      expect(parts.slice(1).join('')).toMatch(/^[\t\r\n -\x7f]*$/);
    };
    await fc.assert(fc.property(text, text, bytes, check), { numRuns: 200 });
  });
});
