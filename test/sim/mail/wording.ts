// The replies of receivers. A behaviour (provider.ts) names its cause, and a wording turns that
// into a reply. The texts are model-written in each provider's style; they are not quotations.

import type { RefusalCause } from './ledger.js';

export const WORDINGS = ['postfix', 'gmail', 'microsoft', 'meaningless', 'misleading'] as const;
export type Wording = (typeof WORDINGS)[number] | 'postscreen';

/** TO and IP stand for the recipient and the client's address. */
type Replies = Readonly<Record<Exclude<RefusalCause, 'stale'>, string>>;

const POSTFIX: Replies = {
  dead: '550 5.1.1 <TO>: Recipient address rejected: User unknown in virtual mailbox table',
  full: '552 5.2.2 <TO>: Recipient address rejected: Mailbox is full',
  busy: '450 4.2.1 <TO>: Recipient address rejected: Mailbox is locked',
  spam: '554 5.7.1 Spam message rejected',
  greylisted: '450 4.2.0 <TO>: Recipient address rejected: Greylisted',
  sporadic: '451 4.3.0 Temporary service failure',
  'unknown domain': '450 4.1.2 <TO>: Recipient address rejected: Domain not found',
  'relay denied': '454 4.7.1 <TO>: Relay access denied',
  throttled: '450 4.7.1 Error: too much mail from IP',
  'throttled author': '451 4.7.1 Mail of the sending domain news.test is rate limited',
  'throttled return path': '451 4.7.1 Mail of the sending domain returns.test is rate limited',
  'over quota': '452 4.2.2 <TO>: Recipient address rejected: Mailbox is full',
  quota: '451 4.7.1 Rate limit reached, try again later',
  connections: '421 4.7.0 Error: too many connections from IP',
  listed: '554 5.7.1 Service unavailable; Client host [IP] blocked using bl.test',
  'no reverse DNS': '450 4.7.25 Client host rejected: cannot find your hostname, [IP]',
  account: '553 5.7.1 Sender address rejected: not owned by user',
};

const REPLIES: Readonly<Record<Wording, Replies>> = {
  postfix: POSTFIX,
  postscreen: { ...POSTFIX, greylisted: '450 4.3.2 Service currently unavailable' },
  gmail: {
    ...POSTFIX,
    dead: '550 5.1.1 The email account that you tried to reach does not exist',
    full: '552 5.2.2 The inbox is out of storage space and inactive',
    busy: '450 4.2.1 The user is receiving mail too quickly',
    spam: '550 5.7.1 This message is likely unsolicited mail, and was blocked as spam',
    throttled: '421 4.7.28 Unusual rate of mail from your IP address; mail is rate limited',
    listed: '550 5.7.1 [IP] The IP you are using to send mail is not authorized',
    'no reverse DNS': '550 5.7.25 [IP] The sending IP address has no PTR record',
  },
  microsoft: {
    ...POSTFIX,
    dead: '550 5.4.1 Recipient address rejected: Access denied',
    throttled: '451 4.7.500 Server busy. Please try again later from [IP]',
    connections: '421 4.3.2 The maximum number of concurrent connections has exceeded a limit',
    listed: '550 5.7.606 Access denied, banned sending IP [IP]',
  },
  meaningless: {
    dead: '550 No',
    full: '550 No',
    busy: '450 Not now',
    spam: '550 No',
    greylisted: '450 Not now',
    sporadic: '450 Not now',
    'unknown domain': '450 Not now',
    'relay denied': '450 Not now',
    throttled: '450 Not now',
    'throttled author': '450 Not now',
    'throttled return path': '450 Not now',
    'over quota': '450 Not now',
    quota: '450 Not now',
    connections: '421 Not now',
    listed: '550 No',
    'no reverse DNS': '450 Not now',
    account: '550 No',
  },
  misleading: {
    ...POSTFIX,
    spam: '550 5.7.1 [IP] Our system has blocked this message as likely unsolicited mail',
    throttled: '450 4.2.1 Please try again later',
    quota: '550 5.1.1 <TO>: Recipient address rejected',
    listed: '550 5.1.1 <TO>: Recipient address rejected: User unknown',
  },
};

export function replyFor(wording: Wording, cause: RefusalCause, to: string, ip: string): string {
  const reply = REPLIES[wording][cause === 'stale' ? 'dead' : cause];
  return reply.replace('<TO>', `<${to}>`).replace(/(?<=\[|from )IP\b/, ip);
}
