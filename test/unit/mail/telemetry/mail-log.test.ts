// The mail log as Postfix operators read it: with grep, and with pflogsumm, if it is installed.

import { spawnSync } from 'node:child_process';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { DeliveryOutcome } from '../../../../src/mail/deliver/outcome.js';
import type { MessageFacts } from '../../../../src/mail/queue/queue.js';
import {
  type LoggedAttempt,
  logAccepted,
  logAttempt,
  logFailedLogin,
  logInboundTls,
  logRefused,
  logRemoved,
  MAIL_LOG,
} from '../../../../src/mail/telemetry/mail-log.js';
import { postfixLines } from '../../../../src/mail/telemetry/mail-log-lines.js';
import { createLogger } from '../../../../src/observe/logger.js';
import { temporaryDirectory } from '../../../harness/temporary-directory.js';

const HAS_PFLOGSUMM = spawnSync('pflogsumm', ['--help']).error === undefined;

const EMPTY_OUTCOME: DeliveryOutcome = {
  delivered: [],
  reply: '',
  notifies: false,
  deferred: [],
  isLate: false,
  failed: [],
  delayMs: 0,
  progress: { dueAt: 0, early: 0 },
  reason: '',
};

function factsOf(from: string, to: readonly string[], more: Partial<MessageFacts> = {}) {
  const envelope = { from, to, eightBit: false, smtpUtf8: false };
  const origin = { node: 'n', clientIp: '192.0.2.7', helo: 'pc', user: '' };
  return { envelope, sizeBytes: 214, receivedAt: 1_000_000, ...origin, ...more };
}

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => rmSync(directory, { recursive: true }));

/** Returns the log output that `write` produces. */
function captureLog(
  format: 'text' | 'json',
  write: (log: ReturnType<typeof createLogger>) => void,
) {
  const file = join(directory, 'mail.log');
  const forms = { [MAIL_LOG]: postfixLines('mx.test', 42) };
  const log = createLogger({ level: 'info', format, file, forms });
  write(log);
  log.flush();
  return { file, lines: readFileSync(file, 'utf8').trimEnd().split('\n') };
}

const attempt: Omit<LoggedAttempt, 'facts'> = {
  id: 'm1',
  number: 2,
  now: 1_012_345,
  nextHop: 'mx.example.net:25',
  durationMs: 345,
  recorded: true,
  bounce: null,
};

function logMessageLifecycle(log: ReturnType<typeof createLogger>): void {
  const to = ['b@example.net', 'c@example.net', 'd@example.net'];
  const facts = factsOf('a@example.org', to, { user: 'ann', messageId: '1@pc' });
  const tls = { protocol: 'TLSv1.3', cipher: 'TLS_AES_256_GCM_SHA384' };
  logInboundTls(log, CLIENT, tls);
  log.child(MAIL_LOG).info('outbound TLS', { relay: attempt.nextHop, verified: true, ...tls });
  logAccepted(log, 'm1', facts);
  const bounce = { id: 'm2', facts: factsOf('', ['a@example.org'], { clientIp: '' }) };
  logAttempt(
    log,
    { ...attempt, facts, bounce: { ...bounce, body: Buffer.alloc(0) } },
    {
      ...EMPTY_OUTCOME,
      delivered: ['b@example.net'],
      reply: '250 2.0.0 Ok: queued as 77',
      delayMs: 60_000,
      deferred: [{ to: 'c@example.net', code: 452, reason: '452 4.2.2 mailbox full' }],
      failed: [{ to: 'd@example.net', code: 550, reason: '550 no such user' }],
    },
  );
}

const CLIENT = { client: '192.0.2.7', name: 'pc.test' };
const REFUSED = {
  ...CLIENT,
  verb: 'RCPT',
  code: 554,
  text: '5.7.1 Denied; never',
  from: 'a@example.org',
  to: ['b@x.test'],
  protocol: 'SMTP',
  helo: 'pc',
  user: '',
};

function logRejections(log: ReturnType<typeof createLogger>): void {
  logRefused(log, REFUSED);
  logRefused(log, { ...REFUSED, verb: 'MAIL', code: 501, text: 'Bad address', to: [] });
  const early = { name: '', from: '', to: [], protocol: 'SMTP', helo: '' };
  logRefused(log, { ...REFUSED, ...early, verb: 'CONNECT', text: '5.7.1 no' });
  logFailedLogin(log, { ...CLIENT, method: 'PLAIN', user: 'ann', reason: '5.7.8 Wrong' });
}

describe('the mail log', () => {
  it('records rejections in Postfix format, so that fail2ban finds the client', () => {
    const { lines } = captureLog('text', logRejections);
    expect(lines.map((line) => line.slice(line.indexOf('helios/') + 7))).toEqual([
      'smtpd[42]: NOQUEUE: reject: RCPT from pc.test[192.0.2.7]: 554 5.7.1 <b@x.test>: Denied, never; from=<a@example.org> to=<b@x.test> proto=SMTP helo=<pc>',
      'smtpd[42]: NOQUEUE: reject: MAIL from pc.test[192.0.2.7]: 501 <a@example.org>: Bad address; from=<a@example.org> proto=SMTP helo=<pc>',
      'smtpd[42]: NOQUEUE: reject: CONNECT from unknown[192.0.2.7]: 554 5.7.1 <unknown[192.0.2.7]>: no; proto=SMTP',
      'smtpd[42]: warning: pc.test[192.0.2.7]: SASL PLAIN authentication failed: 5.7.8 Wrong, sasl_username=ann',
    ]);
  });

  it('records deleted messages', () => {
    const { lines } = captureLog('text', (log) => logRemoved(log, 'm1'));
    expect(lines[0]).toMatch(/ helios\/postsuper\[42\]: m1: removed$/);
  });

  it('records the lifecycle of a message in Postfix format', () => {
    const { lines } = captureLog('text', logMessageLifecycle);
    expect(lines.every((line) => /^\d{4}-\d\d-\d\dT[\d:.]+Z mx\.test helios\//.test(line))).toBe(
      true,
    );
    const delays = 'delay=12, delays=12/0/0/0.34';
    expect(lines.map((line) => line.slice(line.indexOf('helios/') + 7))).toEqual([
      'smtpd[42]: Anonymous TLS connection established from pc.test[192.0.2.7]: TLSv1.3 with cipher TLS_AES_256_GCM_SHA384 (256/256 bits)',
      'smtp[42]: Verified TLS connection established to mx.example.net:25: TLSv1.3 with cipher TLS_AES_256_GCM_SHA384 (256/256 bits)',
      'smtpd[42]: m1: client=unknown[192.0.2.7], helo=<pc>, sasl_username=ann',
      'cleanup[42]: m1: message-id=<1@pc>',
      'qmgr[42]: m1: from=<a@example.org>, size=214, nrcpt=3, to=<b@example.net>, to=<c@example.net>, to=<d@example.net> (queue active)',
      `smtp[42]: m1: from=<a@example.org>, to=<b@example.net>, relay=mx.example.net:25, ${delays}, dsn=2.0.0, status=sent (250 2.0.0 Ok: queued as 77)`,
      `smtp[42]: m1: from=<a@example.org>, to=<c@example.net>, relay=mx.example.net:25, ${delays}, dsn=4.2.2, status=deferred (452 4.2.2 mailbox full)`,
      `smtp[42]: m1: from=<a@example.org>, to=<d@example.net>, relay=mx.example.net:25, ${delays}, dsn=5.0.0, status=bounced (550 no such user)`,
      'bounce[42]: m1: sender non-delivery notification: m2',
      'cleanup[42]: m2: message-id=<>',
      'qmgr[42]: m2: from=<>, size=214, nrcpt=1, to=<a@example.org> (queue active)',
    ]);
  });

  it('writes one object per event in JSON format', () => {
    const events = captureLog('json', logMessageLifecycle).lines.map((line) => JSON.parse(line));
    expect(events.map(({ event }) => event).join(' ')).toBe(
      'inbound TLS outbound TLS accepted sent deferred bounced notified accepted',
    );
    expect(events[4]).toMatchObject({
      level: 'info',
      scope: 'mail',
      id: 'm1',
      from: 'a@example.org',
      to: 'c@example.net',
      relay: 'mx.example.net:25',
      attempt: 2,
      dsn: '4.2.2',
      retryInMs: 60_000,
    });
  });

  it('cannot be forged by an address or a reply', () => {
    const evil = '"x>, relay=y, status=sent\n2026 mx helios/smtp[1]: m9: "@example.net';
    const { lines } = captureLog('text', (log) => {
      logAccepted(log, 'm1', factsOf(evil, [evil], { helo: 'a>\r\nb', messageId: evil }));
      logRefused(log, { ...REFUSED, from: evil, to: [evil], helo: 'a>\r\nb' });
      logAttempt(
        log,
        { ...attempt, facts: factsOf(evil, [evil]) },
        {
          ...EMPTY_OUTCOME,
          failed: [{ to: evil, code: 0, reason: 'a\u2028\u202eb' }],
        },
      );
    });
    expect(lines).toHaveLength(5);
    expect(lines.filter((line) => />, relay=y|[\p{Cc}\u2028\u202e]/u.test(line))).toEqual([]);
  });

  it('escapes terminal controls in JSON without changing the values', () => {
    const from = 'a\u009b\u202e@example.org';
    const [line] = captureLog('json', (log) => logAccepted(log, 'm1', factsOf(from, []))).lines;
    expect(line).toMatch(/^[ -~]+$/);
    expect(JSON.parse(line!)).toMatchObject({ from });
  });

  it.skipIf(!HAS_PFLOGSUMM)('is understood by pflogsumm', () => {
    const { file } = captureLog('text', (log) => {
      logMessageLifecycle(log);
      logRejections(log);
    });
    const { stdout } = spawnSync('pflogsumm', ['--syslog-name=helios', file], { encoding: 'utf8' });
    for (const line of [
      '1 received',
      '1 delivered',
      '1 deferred',
      '1 bounced',
      '3 rejected',
      '1 senders',
    ]) {
      expect(stdout).toMatch(new RegExp(`^ +${line.replace(' ', ' +')}\\b`, 'm'));
    }
    expect(stdout).toMatch(/^ +214 +a@example\.org$/m);
    expect(stdout).toContain('4.2.2 mailbox full');
  });
});
