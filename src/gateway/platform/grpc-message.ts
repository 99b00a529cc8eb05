// Receives the request message of a gRPC call within the server's body budget. grpc-js does not
// tell a message's size in advance, so a call reserves its limit until the message has arrived.

import type { Socket } from 'node:net';
import type { ServerDuplexStream } from '@grpc/grpc-js';
import {
  type BodyBudget,
  type Reservation,
  SMALL_BODY_BYTES,
} from '../../platform/http/body-budget.js';
import { HttpError, REQUEST_MS_MAX, TOO_LATE } from '../../platform/http/http.js';

export class RequestMessage implements Disposable {
  readonly #stream: ServerDuplexStream<Buffer, object>;
  readonly #socket: Socket;
  readonly #bodies: BodyBudget;
  #reservation: Reservation | null = null;

  constructor(stream: ServerDuplexStream<Buffer, object>, socket: Socket, bodies: BodyBudget) {
    this.#stream = stream;
    this.#socket = socket;
    this.#bodies = bodies;
  }

  /** Rejects with an HttpError. `max` is the size that the message may reach. */
  async receive(max: number): Promise<Buffer> {
    const mayBeLarge = max > SMALL_BODY_BYTES;
    // HTTP/2 buffers the start of each waiting message, and a connection can have many calls.
    if (mayBeLarge && this.#bodies.isBacklogFull) {
      throw new HttpError(503, 'too many calls are waiting; try again later', {
        'retry-after': '1',
      });
    }
    const stream = this.#stream;
    const { promise, resolve, reject } = Promise.withResolvers<Buffer>();
    const missing = (): void => reject(new HttpError(400, 'the call has no request message'));
    const late = (): void => reject(new HttpError(408, TOO_LATE));
    const read = (): void => void stream.once('data', resolve);
    using _timeout = setTimeout(late, REQUEST_MS_MAX);
    if (stream.cancelled) missing();
    stream.once('end', missing).once('cancelled', missing);
    if (mayBeLarge) {
      const upload = { bytes: max, socket: this.#socket, onGranted: read, onStalled: late };
      this.#reservation = this.#bodies.reserve(upload);
    } else {
      read();
    }
    const bytes = await promise;
    stream.off('end', missing).off('cancelled', missing);
    this.#reservation?.arrived(bytes.length);
    return bytes;
  }

  /** Returns the message's share of the budget, once its call has been handled. */
  [Symbol.dispose](): void {
    this.#reservation?.release();
  }
}
