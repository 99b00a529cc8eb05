// The input fields that mail's routes share.

import { z } from 'zod';
import { DEFAULT_MAIL_NAMESPACE } from '../../base/protocol/key-declarations.js';
import type { Call } from '../../gateway/route.js';

/** A request for the mail keys of one namespace. */
export type MailCall<Input = unknown> = Call<{ readonly namespace: string } & Input>;

export const namespace = z
  .string()
  .default(DEFAULT_MAIL_NAMESPACE)
  .describe('store.namespace of the mail nodes');

/** A GET ignores unknown fields, but a portal would show the result to the wrong customer. */
export const refusedLogin = z
  .never('this route covers all logins, and cannot be filtered by one')
  .optional()
  .describe('Refused: this route covers all logins');
