// Extracts the message attributes from a policy request, and decides what to charge at its stage.

import { hash } from 'node:crypto';
import { isIP } from 'node:net';
import { canonicalIp } from '../../base/addresses/ip-address.js';
import { domainOf } from '../address/domains.js';
import type { Counted } from '../limits/limit.js';
import type { Caller } from '../limits/uses.js';
import type { PolicyRequest } from './protocol.js';

export interface Mail {
  /** Identifies the message across its requests. */
  readonly id: string;
  /** The smtpd process that receives the message; null if the request has no `instance`. */
  readonly process: string | null;
  /** True with `policy_context=refund`: Postfix is configured to send END-OF-MESSAGE requests. */
  readonly promisesEnd: boolean;
  /** The recipients that Postfix has accepted; 0 before DATA. */
  readonly recipientCount: number;
  readonly caller: Required<Caller>;
  /** The forward-confirmed reverse DNS name, or `unknown`. */
  readonly clientName: string;
  readonly sender: string;
  readonly recipient: string;
  readonly stage: string;
  /** The events and amounts to charge at this stage, in order. */
  readonly counts: readonly (readonly [of: readonly Counted[], amount: number])[];
  /** Returns an idempotency key, so that a repeated request is charged once. */
  readonly nameOf: (of: Counted) => string;
}

/** Bounds the work of one request. Postfix accepts 1,000 recipients by default. */
const RECIPIENTS_MAX = 10_000;

/** `unique` generates an id if the request has no `instance` attribute. */
export function readMail(request: PolicyRequest, unique: () => string): Mail {
  const read = (name: string): string => request.get(name) ?? '';
  const client = canonicalIp(read('client_address'));
  const sender = read('sender');
  const recipient = read('recipient');
  const stage = read('protocol_state').toUpperCase();
  const instance = read('instance') || unique();
  const message = shortHash(instance);
  const names: Partial<Record<Counted, string>> = {
    messages: `m:${message}`,
    recipients: `r:${stage === 'RCPT' ? shortHash(`${instance}\n${recipient}`) : message}`,
    bytes: `b:${message}`,
  };
  const count = (name: string): number => (/^\d{1,15}$/.test(read(name)) ? Number(read(name)) : 0);
  return {
    id: message,
    // An instance is `pid.seconds.microseconds.sequence`.
    process: read('instance') === '' ? null : instance.slice(0, instance.indexOf('.') + 1),
    promisesEnd: read('policy_context') === 'refund',
    recipientCount: count('recipient_count'),
    caller: {
      client: isIP(client) === 0 ? '' : client,
      user: read('sasl_username'),
      senderDomain: domainOf(sender),
      recipientDomain: domainOf(recipient),
    },
    clientName: read('client_name'),
    sender,
    recipient,
    stage,
    // Without an instance, nothing tells whether the recipients were counted at RCPT.
    counts: chargesAtStage(
      stage,
      read('instance') === '' ? 0 : count('recipient_count'),
      count('size'),
    ),
    nameOf: (of) => names[of] ?? message,
  };
}

function chargesAtStage(stage: string, recipients: number, bytes: number): Mail['counts'] {
  if (stage === 'RCPT') return [[['messages', 'recipients'], 1]];
  if (stage !== 'DATA' && stage !== 'END-OF-MESSAGE') return [];
  const counts: Mail['counts'] = [
    [['messages'], 1],
    [['recipients'], Math.min(recipients, RECIPIENTS_MAX)],
    // At DATA, the size is only what the client has announced.
    [['bytes'], stage === 'DATA' ? 0 : bytes],
  ];
  return counts.filter(([, amount]) => amount > 0);
}

function shortHash(text: string): string {
  return hash('sha256', text, 'base64url').slice(0, 16);
}
