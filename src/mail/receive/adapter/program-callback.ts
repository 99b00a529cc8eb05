// Calls a callback of a program, and turns whatever it does into a result or a refusal.

import type { SMTPServer } from 'smtp-server';
import { reasonOf } from '../../../base/errors.js';
import { SmtpReply } from '../../smtp-reply.js';
import type { Reception } from '../reception.js';

export type CallbackDone<Result> = (error?: Error | null, result?: Result) => void;
export type ProgramCallback<Args extends unknown[], Result = never> = (
  ...args: [...Args, CallbackDone<Result>]
) => unknown;

export const CALLBACK_FAILED = new SmtpReply(451, '4.3.0 Local error, please try again later');

export class CallbackCaller {
  readonly #server: SMTPServer;
  readonly #reception: Reception;

  constructor(server: SMTPServer, reception: Reception) {
    this.#server = server;
    this.#reception = reception;
  }

  /** Resolves with the callback's refusal or result. `code` is that of an error without one. */
  ask<Args extends unknown[], Result>(
    code: number,
    callback: ProgramCallback<Args, Result> | undefined,
    ...args: Args
  ): Promise<SmtpReply | Result | undefined> {
    if (!callback) return Promise.resolve(undefined);
    return new Promise((resolve) => {
      const done: CallbackDone<Result> = (error, result) =>
        resolve(error ? replyOf(error, code) : result);
      const call = async (): Promise<unknown> => callback.call(this.#server, ...args, done);
      call().catch((error: unknown) => {
        resolve(error instanceof SmtpReply ? error : this.report(error, CALLBACK_FAILED));
      });
    });
  }

  /** Logs the failure of a callback, and returns `reply`. */
  report(error: unknown, reply: SmtpReply): SmtpReply {
    const reason = reasonOf(error);
    this.#reception.options.log.error('A callback of the custom SMTP server failed', { reason });
    return reply;
  }
}

function replyOf(error: Error & { responseCode?: number }, code: number): SmtpReply {
  if (error instanceof SmtpReply) return error;
  return new SmtpReply(error.responseCode ?? code, reasonOf(error));
}
