// Header changes and actions requested by rspamd.

import { describe, expect, it } from 'vitest';
import { changeHeader } from '../../../../src/mail/filter/header-changes.js';
import { verdictOf } from '../../../../src/mail/filter/verdict.js';

const TEXT =
  'A: 1\r\nSubject: hi\r\n there\r\nX-Old: 1\r\nx-old : 2\r\nX-OLD: 3\r\n\r\nSubject: body\r\n';

/** The message after the reply of rspamd. */
function applyReply(reply: object, text = TEXT): string {
  const { changes } = verdictOf(JSON.stringify({ score: 1.5, ...reply }));
  return changeHeader(Buffer.from(text), changes).toString();
}

describe('rspamd header changes', () => {
  it.each([
    [{ 'X-Old': 0 }, []],
    [{ 'x-old': 1 }, ['x-old : 2', 'X-OLD: 3']],
    [{ 'X-Old': 3 }, ['X-Old: 1', 'x-old : 2']],
    [{ 'X-Old': -1 }, ['X-Old: 1', 'x-old : 2']],
    [{ 'X-Old': 4, Subj: 0 }, ['X-Old: 1', 'x-old : 2', 'X-OLD: 3']],
  ])('remove the fields %j', (names, left) => {
    const text = applyReply({ action: 'no action', milter: { remove_headers: names } });
    const lines = ['A: 1', 'Subject: hi', ' there', ...left, '', 'Subject: body', ''];
    expect(text).toBe(lines.join('\r\n'));
  });

  it('insert fields at the requested positions and prevent header injection', () => {
    const milter = {
      add_headers: {
        Top: { value: 'a;\n\tb', order: 0 },
        Second: { value: '\u00e4', index: 1 },
        End: 'x\r\n\r\nBcc: eve@far.test',
        Twice: ['1', { value: '2' }],
        'No name\r\nX': 'x',
      },
    };
    const lines = applyReply({ action: 'no action', milter }).split('\r\n');
    expect(lines.slice(0, 4)).toEqual(['Top: a;', '\tb', 'Second: \u00e4', 'A: 1']);
    const end = ['X-OLD: 3', 'End: x', '\tBcc: eve@far.test', 'Twice: 1', 'Twice: 2', ''];
    expect(lines.slice(8, 14)).toEqual(end);
  });

  it('mark spam with X-Spam or a rewritten subject', () => {
    const forged = `X-Spam: No\r\n${TEXT}`;
    const marked = applyReply({ action: 'add header' }, forged);
    expect(marked).toMatch(/^A: 1\r\n[\s\S]*\r\nX-Spam: Yes\r\n\r\nSubject: body/);
    const named = { action: 'add header', milter: { spam_header: { 'X-Mark': 'spam' } } };
    expect(applyReply(named)).toContain('\r\nX-Mark: spam\r\n\r\n');
    const subject = { action: 'rewrite subject', subject: '[SPAM] hi' };
    expect(applyReply(subject)).toMatch(/^A: 1\r\nSubject: \[SPAM\] hi\r\nX-Old: 1\r\n/);
    expect(applyReply(subject, 'A: 1\r\n\r\n')).toBe('A: 1\r\nSubject: [SPAM] hi\r\n\r\n');
  });

  it('do not remove a header field that is cut off at the end of the message chunk', () => {
    const reply = {
      action: 'no action',
      milter: { remove_headers: { B: 0 }, add_headers: { C: 'x' } },
    };
    expect(applyReply(reply, 'B: 1\r\nA: 1\r\nB: begi')).toBe('A: 1\r\nC: x\r\nB: begi');
  });
});

describe('an rspamd verdict', () => {
  const outcomeOf = (reply: object): unknown => {
    const { refusal, isDropped } = verdictOf(JSON.stringify(reply));
    return isDropped ? 'dropped' : refusal && `${refusal.responseCode} ${refusal.message}`;
  };

  it.each([
    [{ action: 'reject' }, '554 5.7.1 Spam message rejected'],
    [{ action: 'reject', messages: { smtp_message: 'No\r\n250 ok' } }, '554 5.7.1 No 250 ok'],
    [{ action: 'soft reject' }, '451 4.7.1 Try again later'],
    [{ action: 'greylist' }, null],
    [{ action: 'no action' }, null],
    [{ action: 'discard' }, 'dropped'],
    [{ action: 'reject', milter: { reject: 'discard' } }, 'dropped'],
    [{ action: 'reject', milter: { no_action: true } }, null],
  ])('is derived from the reply %j', (reply, result) => expect(outcomeOf(reply)).toBe(result));

  it.each(['', '{}', '[]', '{"action":1}'])(
    'cannot be parsed from the invalid reply %j',
    (text) => {
      expect(() => verdictOf(text)).toThrow();
    },
  );
});
