// Parses `smtp.ports`. A well-known port number implies its purpose, and the reverse.

import { type Kind, kind } from '../../config/kinds.js';
import { InvalidValue, quoted } from '../../config/problem.js';

/**
 * `relay` takes mail from other servers and from mynetworks. The others are for users, who log in
 * first (RFC 6409): `submission` after STARTTLS, `submissions` with TLS from the start (RFC 8314).
 */
export type Purpose = 'relay' | 'submission' | 'submissions';

export interface MailPort {
  readonly port: number;
  readonly purpose: Purpose;
}

const PORTS: Readonly<Record<Purpose, number>> = { relay: 25, submission: 587, submissions: 465 };
const PURPOSES = Object.keys(PORTS) as readonly Purpose[];

/** `25`, `submission` or `submission:2587`. Any other bare number is a relay port. */
export const portKind: Kind<MailPort> = kind(
  'port|purpose:port',
  `a port such as 25, 587 or 465, or a purpose (${PURPOSES.join(', ')}) with its port, such as submission:2587`,
  (text) => {
    const [, word = '', digits = ''] = /^(?:([a-z]+)(?::|$))?(\d*)$/i.exec(text) ?? [];
    const named = PURPOSES.find((one) => one === word.toLowerCase());
    const port = digits === '' ? (named === undefined ? -1 : PORTS[named]) : Number(digits);
    const purpose = named ?? PURPOSES.find((one) => PORTS[one] === port) ?? 'relay';
    const isKnown = word === '' || named !== undefined;
    return isKnown && port >= 0 && port <= 65_535
      ? { port, purpose }
      : new InvalidValue(`${quoted(text)} is not valid`);
  },
  { itemKeys: ['purpose', 'port'] },
);

/** True for submission ports, where every client must log in. */
export function isSubmission(purpose: Purpose): boolean {
  return purpose !== 'relay';
}

/** The reply when no file descriptor is left for a client. A TLS port cannot send one. */
export function overloadReply(purpose: Purpose): string {
  return purpose === 'submissions' ? '' : '421 4.3.2 Too many clients, please try again later\r\n';
}
