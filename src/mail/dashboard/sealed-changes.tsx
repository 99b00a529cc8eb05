// Changes logins and domains. The page encrypts each request with the operator's mail token, so the
// store only relays it to a mail node, and sees neither the token, nor a password or key.

import type { ComponentChildren } from 'preact';
import { Command } from '../../dashboard/components/advice.js';
import {
  type Confirmation,
  confirmAction,
  type Field,
  showResult,
} from '../../dashboard/components/dialog.js';
import { api } from '../../dashboard/connection.js';
import {
  claimOf,
  type MailNodeReply,
  type MailNodeRequest,
  openText,
  sealText,
} from '../base/sealed-request.js';

type Values = Readonly<Record<string, string>>;

interface SealedChange<Result> extends Omit<Confirmation, 'run'> {
  readonly request: (values: Values) => Omit<MailNodeRequest, 'at'>;
  /** What the operator has to read or copy afterwards. */
  readonly show?: (result: Result) => ComponentChildren;
}

const RELAY_ROUTE = 'POST v1/mail/sealed-requests';
/** A mail node may take long, as for the purge of a login. */
const RELAY_TIMEOUT_MS = 60_000;
/** The name of the last valid token in `api.secrets`. */
const TOKEN_SECRET = 'mail token';
const TOKEN = /^\w+\.\d+\.[\w.@+-]+\.[\w-]{43}$/;

async function send(token: string, request: Omit<MailNodeRequest, 'at'>): Promise<unknown> {
  if (!isSecureContext)
    throw new Error('This change needs encryption. Open the dashboard over HTTPS or on localhost.');
  // Other secrets, pasted by mistake, must not reach the store as a claim.
  if (!TOKEN.test(token))
    throw new Error('Enter a mail token, as helios-cli smtp token prints it.');
  const sealed = await sealText(token, { ...request, at: Date.now() });
  const body = { claim: claimOf(token), sealed };
  const answer = await api.change<{ sealed: string }>(RELAY_ROUTE, body, {
    msMax: RELAY_TIMEOUT_MS,
  });
  const reply = await openText<MailNodeReply>(token, answer.sealed, sealed);
  if (reply === null) throw new Error('The reply is not from a mail node. Check before you retry.');
  api.secrets.set(TOKEN_SECRET, token);
  if ('error' in reply) throw new Error(reply.error);
  return reply.result;
}

export async function confirmSealedChange<Result>(change: SealedChange<Result>): Promise<void> {
  const { request, show, fields = [], ...question } = change;
  const tokenField: Field = {
    name: 'token',
    label: 'Mail token',
    type: 'password',
    value: api.secrets.get(TOKEN_SECRET) ?? '',
    isRequired: true,
    hint: (
      <>
        From <Command text="helios-cli smtp token NAME" />
      </>
    ),
  };
  let result!: Result & { readonly warnings: readonly string[] };
  const isDone = await confirmAction({
    ...question,
    fields: [...fields, tokenField],
    run: async ({ token = '', ...values }) => {
      result = (await send(token.trim(), request(values))) as typeof result;
    },
  });
  if (isDone) await showResult(change.title, show?.(result), result.warnings);
}
