// A push message for many clients, encoded lazily once per protocol version. A long message is kept
// in a Buffer that all sockets share.

import { encodeReply, type Protocol } from './encoder.js';
import type { PushReply } from './reply.js';

/** Shorter messages stay strings, because copying them is cheaper than a separate write. */
const BUFFER_THRESHOLD = 16 * 1024;

export class SharedPush {
  readonly #reply: PushReply;
  readonly #encodings: (string | Buffer | undefined)[] = [];

  constructor(reply: PushReply) {
    this.#reply = reply;
  }

  /** Returns a latin1 string or a Buffer. Throws a RangeError if the message is too long. */
  encoded(protocol: Protocol): string | Buffer {
    let form = this.#encodings[protocol];
    if (form === undefined) {
      const text = encodeReply(this.#reply, protocol);
      form = text.length < BUFFER_THRESHOLD ? text : Buffer.from(text, 'latin1');
      this.#encodings[protocol] = form;
    }
    return form;
  }
}
