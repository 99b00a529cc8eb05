// Reading reports, and matching them with the history. The simulator covers the rest of their path.

import { describe, expect, it } from 'vitest';
import type { MailEvent } from '../../../../src/mail/history/history-types.js';
import { reportTokensIn } from '../../../../src/mail/message/report-token.js';
import { matchReport, sealedTransaction } from '../../../../src/mail/reports/report-match.js';
import { parseReport, type StatusReport } from '../../../../src/mail/reports/status-report.js';
import { complaintText } from '../../../harness/feedback-report.js';

/** As version 0.11.0 has sent it: without a seal. */
const FIELD = `X-Helios-Report-Token: q1.1.${'0a'.repeat(12)}\r\n`;
const TOKEN = reportTokensIn(FIELD)[0]!;
const RETURNED = `${FIELD}Message-ID: <42@app.test>\r\n\r\nHello\r\n`;
const GONE = 'Final-Recipient: rfc822; gone@b.test\nAction: failed\nStatus: 5.1.1';

function multipart(boundary: string, ...parts: string[]): string {
  const body = parts.map((part) => `--${boundary}\n${part}\n`).join('');
  return `Content-Type: multipart/report; boundary=${boundary}\n\n${body}--${boundary}--\n`;
}

function reportOf(
  fields: string,
  returned = `Content-Type: message/rfc822\n\n${RETURNED}`,
): string {
  const status = `Content-Type: message/delivery-status\n\nReporting-MTA: dns; gw.test\n\n${fields}`;
  return multipart('b', status, returned);
}

async function read(text: string): Promise<StatusReport> {
  const report = await parseReport(Buffer.from(text));
  if (report.is !== 'report') throw new Error(JSON.stringify(report));
  return report;
}

async function failuresOf(fields: string, to = 'gone@b.test') {
  const report = await read(reportOf(fields));
  const event = { id: '1-0', at: 1, queueId: 'q1', from: 'a@app.test', to, tags: { a: 'b' } };
  const events: MailEvent[] = [{ ...event, type: 'delivered', tokenHash: TOKEN.hash }];
  const match = matchReport(report, { ...report.tokens[0]!, sealed: null }, events);
  return match.is === 'matched' ? match.failures : [];
}

describe('parseReport', () => {
  it('finds the token in an encoded header, and before a body of any size', async () => {
    const encoded = Buffer.from(RETURNED).toString('base64');
    for (const returned of [
      `Content-Type: text/rfc822-headers\nContent-Transfer-Encoding: base64\n\n${encoded}`,
      `Content-Type: message/global\n\n${RETURNED}${`${'x'.repeat(70)}\n`.repeat(100_000)}`,
    ]) {
      expect(await read(reportOf(GONE, returned))).toMatchObject({
        reportingServer: 'gw.test',
        messageId: '42@app.test',
        tokens: [{ queueId: 'q1', recipients: 1, hash: TOKEN.hash }],
      });
    }
  });

  it('ignores a token that the returned body quotes', async () => {
    const returned = `Content-Type: message/rfc822\n\nSubject: Fwd\n\n${RETURNED}`;
    expect((await read(reportOf(GONE, returned))).tokens).toEqual([]);
  });

  it('takes no feedback ID as proof of a failure', async () => {
    const returned = `Content-Type: message/rfc822\n\nCFBL-Feedback-ID: q1:1:${'0a'.repeat(12)}\n`;
    expect((await read(reportOf(GONE, returned))).tokens).toEqual([]);
  });

  it('separates recipients without an empty line between them', async () => {
    const { recipients } = await read(reportOf(`${GONE}\n${GONE.replace('gone', 'lost')}`));
    expect(recipients.map((one) => one.finalAddress)).toEqual(['gone@b.test', 'lost@b.test']);
  });

  it('takes a missing diagnostic from the text, where OpenSMTPD has it', async () => {
    const text =
      'Content-Type: text/plain\n\nann@b.test: 552 5.2.2 Full\ngone@b.test: 550 5.1.1 No';
    const { recipients } = await read(reportOf(GONE.replace('5.1.1', '5.0.0'), text));
    expect(recipients).toMatchObject([{ status: '5.1.1', diagnostic: '550 5.1.1 No' }]);
  });

  it('reads a report that gateways have wrapped, up to the limit of nesting', async () => {
    const wrapped = (levels: number): string =>
      levels === 0 ? reportOf(GONE) : multipart(`w${levels}`, wrapped(levels - 1));
    expect((await parseReport(Buffer.from(wrapped(8)))).is).toBe('report');
    expect((await parseReport(Buffer.from(wrapped(11)))).is).toBe('unreadable');
  });

  it.each([
    ['nothing', ''],
    ['an auto-reply', `Auto-Submitted: auto-replied\n\n${GONE}\n`],
    ['an attached report', multipart('a', `Content-Type: message/rfc822\n\n${reportOf(GONE)}`)],
    ['a report without recipients', reportOf('Action: failed')],
    ['too many parts', multipart('a', ...Array<string>(200).fill('\n'), reportOf(GONE))],
  ])('cannot read %s', async (_, text) => {
    expect((await parseReport(Buffer.from(text))).is).toBe('unreadable');
  });
});

describe('parseReport with feedback', () => {
  const ABUSE = complaintText(RETURNED, ['Feedback-Type: abuse']);
  const parse = (text: string) => parseReport(Buffer.from(text));

  it('reads the fields as providers write them', async () => {
    const fields = ['feedback-type: Abuse (spam)', 'User-Agent: Loop/1.0'].concat(
      ['<ann@b.test>', 'redacted', 'rfc822; bob@b.test'].map((to) => `Original-Rcpt-To: ${to}`),
    );
    const text = complaintText(RETURNED, fields).replace('message/rfc822', 'text/rfc822-header');
    expect(await parse(text)).toMatchObject({
      feedbackType: 'abuse',
      userAgent: 'Loop/1.0',
      addresses: ['ann@b.test', 'bob@b.test'],
      tokens: [{ hash: TOKEN.hash }],
    });
  });

  it('bounds the number of addresses and the length of a field', async () => {
    const addresses = Array<string>(3_000).fill('Original-Rcpt-To: a@b.test');
    const fields = [`User-Agent: ${'x'.repeat(50_000)}`, ...addresses];
    expect(await parse(complaintText(RETURNED, fields))).toMatchObject({
      userAgent: 'x'.repeat(2_000),
      addresses: Array(1_001).fill('a@b.test'),
    });
  });

  it.each([
    ['is attached', multipart('a', `Content-Type: message/rfc822\n\n${ABUSE}`)],
    ['follows too many parts', multipart('a', ...Array<string>(200).fill('\n'), ABUSE)],
    ['follows 256 KB', multipart('a', `\n${'x\n'.repeat(140_000)}`, ABUSE)],
  ])('cannot read a report that %s', async (_, text) => {
    expect((await parse(text)).is).toBe('unreadable');
  });
});

describe('matchReport', () => {
  it.each([
    ['5.1.1', '', '550 5.1.1', 'mailbox'],
    ['5.0.0', 'smtp; 550 5.1.1 No\n such user', '550 5.1.1 No such user', 'mailbox'],
    ['5.1.1', 'X-Postfix; unknown user: "gone"', '550 5.1.1 unknown user: "gone"', 'mailbox'],
    ['5.7.1', 'smtp; 554 5.7.1 Spam', '554 5.7.1 Spam', 'content'],
    ['4.4.7', 'X-Postfix; delivery time expired', undefined, undefined],
    ['5.0.0', 'smtp; 450 Try later', undefined, undefined],
  ])('judges the status %s with "%s"', async (status, diagnostic, reason, cause) => {
    const fields = `${GONE.replace('5.1.1', status)}\nDiagnostic-Code: ${diagnostic}`;
    const [failure] = await failuresOf(fields);
    expect([failure!.refusal?.reason, failure!.event.cause]).toEqual([reason, cause]);
  });

  it.each([
    ['RFC822;<Gone@B.test>', 'gone@b.test'],
    ['rfc822; gone@xn--bcher-kva.test', 'gone@bücher.test'],
    ['utf-8; j\\x{F6}rg@b.test', 'jörg@b.test'],
  ])('recognizes %s', async (written, to) => {
    const [failure] = await failuresOf(GONE.replace('rfc822; gone@b.test', written), to);
    expect(failure?.refusal?.to).toBe(to);
  });

  it('gives a late bounce the tags of its delivery', async () => {
    expect(await failuresOf(GONE)).toMatchObject([{ event: { tags: { a: 'b' } } }]);
  });

  it('does not suppress a list for its dead members', async () => {
    const member = `Original-Recipient: rfc822; team@b.test\n${GONE}`;
    const failures = await failuresOf(`${member}\n\n${member}`, 'team@b.test');
    expect(failures).toMatchObject([{ event: { to: 'team@b.test', late: true }, refusal: null }]);
  });
});

it('keeps the tags for a report about a delivery that a crashed node has not recorded', () => {
  const delivery = { queueId: 'q1', from: 'a@app.test', to: 'b@example.org' };
  const accepted = { ...delivery, id: '1-0', at: 1, type: 'accepted', tags: { a: 'b' } };
  const token = { queueId: 'q1', recipients: 1, sealed: delivery };
  expect(sealedTransaction(token, [accepted], [])?.sole).toMatchObject({ tags: { a: 'b' } });
});
