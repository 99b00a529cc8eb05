// The gRPC service of health.proto. Like /readyz and /livez, it needs no credentials.

import { type HttpConnection, HttpError } from '../../platform/http/http.js';
import { pause } from '../../platform/time/deadline.js';
import type { Server } from '../../store/server/server.js';
import type { GrpcCall, GrpcService } from '../platform/grpc.js';
import { QUEUE_SERVICE } from './queue-service.js';

type ServingStatus = 'SERVING' | 'NOT_SERVING' | 'SERVICE_UNKNOWN';

const POLL_MS = 500;
const WATCHES_PER_CONNECTION_MAX = 4;
/** Bounds memory use: grpc-js may buffer as much as a whole job for each incomplete request. */
const INCOMPLETE_REQUESTS_MAX = 128;

export class HealthService implements GrpcService {
  readonly file = 'gateway/grpc/health.proto';
  readonly name = 'grpc.health.v1.Health';
  readonly messageMax = 1024;
  readonly #server: Pick<Server, 'clock' | 'readiness'>;
  readonly #watchCounts = new WeakMap<HttpConnection, number>();
  /** The `reject` function of each call that awaits its request, oldest first. */
  readonly #incompleteRequests = new Set<(error: HttpError) => void>();

  constructor(server: Pick<Server, 'clock' | 'readiness'>) {
    this.#server = server;
  }

  async handle(method: string, call: GrpcCall): Promise<object> {
    const { service = '' } = await this.#receiveRequest(call);
    if (method === 'Watch') return this.#watch(service, call);
    const status = await this.#statusOf(service);
    if (status === 'SERVICE_UNKNOWN') throw new HttpError(404, `unknown service ${service}`);
    return { status };
  }

  /** Drops the oldest incomplete request if needed, so that slow clients cannot block probes. */
  #receiveRequest(call: GrpcCall): Promise<{ readonly service?: string }> {
    if (this.#incompleteRequests.size >= INCOMPLETE_REQUESTS_MAX) {
      const [oldest] = this.#incompleteRequests;
      this.#incompleteRequests.delete(oldest!);
      oldest!(new HttpError(429, 'too many incomplete health checks'));
    }
    return new Promise((resolve, reject) => {
      this.#incompleteRequests.add(reject);
      call
        .message(this.messageMax)
        .finally(() => this.#incompleteRequests.delete(reject))
        .then(resolve, reject);
    });
  }

  async #statusOf(service: string): Promise<ServingStatus> {
    if (service === 'liveness') return 'SERVING';
    if (service !== '' && service !== QUEUE_SERVICE) return 'SERVICE_UNKNOWN';
    return (await this.#server.readiness.check()) === null ? 'SERVING' : 'NOT_SERVING';
  }

  async #watch(service: string, call: GrpcCall): Promise<object> {
    const { connection } = call.request;
    const watches = this.#watchCounts.get(connection) ?? 0;
    if (watches >= WATCHES_PER_CONNECTION_MAX) {
      throw new HttpError(429, `this connection already has ${watches} health watches`);
    }
    this.#watchCounts.set(connection, watches + 1);
    let sent: ServingStatus | null = null;
    while (call.isOpen()) {
      const status = await this.#statusOf(service);
      if (status !== sent) call.send({ status });
      sent = status;
      await pause(this.#server.clock, POLL_MS);
    }
    this.#watchCounts.set(connection, this.#watchCounts.get(connection)! - 1);
    return { status: 'NOT_SERVING' };
  }
}
