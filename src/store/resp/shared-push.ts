// A push for many clients. Each protocol's form is made once, at first use, and a long one is kept
// as bytes, which the sockets of all clients share.

import { encodeReply, type Protocol } from './encoder.js';
import type { PushReply } from './reply.js';

/** Characters from which on the form is bytes: copies of short ones cost less than a write each. */
const LONG = 16 * 1024;

export class SharedPush {
  readonly #reply: PushReply;
  readonly #forms: (string | Buffer | undefined)[] = [];

  constructor(reply: PushReply) {
    this.#reply = reply;
  }

  /** Latin1 text or bytes. Throws as encodeReply. */
  encoded(protocol: Protocol): string | Buffer {
    let form = this.#forms[protocol];
    if (form === undefined) {
      const text = encodeReply(this.#reply, protocol);
      form = text.length < LONG ? text : Buffer.from(text, 'latin1');
      this.#forms[protocol] = form;
    }
    return form;
  }
}
