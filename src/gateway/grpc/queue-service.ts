// The gRPC service of queue.proto. Each method runs an HTTP route, so both APIs have the same
// authentication, permissions, validation and limits.

import { assert } from '../../base/assert.js';
import { SMALL_BODY_BYTES } from '../../platform/http/body-budget.js';
import type { HttpRequest, HttpResponse } from '../../platform/http/http.js';
import { elementsOf, fieldOf } from '../../service/json-source.js';
import { bodyMaxOf, type Input, validInput } from '../input.js';
import type { GrpcCall, GrpcService } from '../platform/grpc.js';
import type { Method, Route } from '../route.js';
import { apiRoutes } from '../routes/all-routes.js';
import { toStored, toWire, type WireContent } from './payload.js';

/** Authorizes the request, calls `read` for the input, and runs the route. */
type RunRoute = (
  request: HttpRequest,
  route: Route,
  read: () => Promise<Input>,
) => Promise<HttpResponse>;

interface RouteFields {
  readonly fields: object;
  /** For a route that takes its payload from the text of the body. */
  readonly text?: string;
}

/** By default, messages have the same fields as the route's input and response. */
interface Rpc {
  readonly route: Route;
  /** Default: the route's limit on the body */
  readonly messageMax?: number;
  request?(message: object): RouteFields;
  response?(body: string): object;
}

interface EnqueueRequest extends WireContent {
  readonly retry_policy: { readonly max_retries: number } | null;
}

interface LeaseRequest {
  readonly max_jobs: number;
  readonly visibility_ms: number;
}

export const QUEUE_SERVICE = 'rivetq.QueueService';

/**
 * Clients reject responses over 4 MB by default, and the jobs would lose an attempt unseen. This
 * leaves room for the IDs, queue names and protobuf framing of 1,000 jobs.
 */
const LEASE_BYTES_MAX = 3 * 1024 * 1024;

const RPCS: Readonly<Record<string, Rpc>> = {
  Enqueue: { route: findRoute('POST', '/v1/queues/{queue}/enqueue'), request: enqueueFields },
  Lease: {
    route: findRoute('POST', '/v1/queues/{queue}/lease'),
    request: leaseFields,
    response: toLeaseResponse,
  },
  // Unlike the route, the message has no result, so it never needs to wait behind large ones.
  Ack: { route: findRoute('POST', '/v1/ack'), messageMax: SMALL_BODY_BYTES },
  Nack: { route: findRoute('POST', '/v1/nack') },
  Stats: { route: findRoute('GET', '/v1/queues/{queue}/stats') },
  ListQueues: { route: findRoute('GET', '/v1/queues/') },
  SetRateLimit: { route: findRoute('POST', '/v1/queues/{queue}/rate_limit') },
  GetRateLimit: { route: findRoute('GET', '/v1/queues/{queue}/rate_limit') },
};

export function queueService(run: RunRoute): GrpcService {
  return {
    file: 'gateway/grpc/queue.proto',
    name: QUEUE_SERVICE,
    messageMax: Math.max(...Object.values(RPCS).map(({ route }) => bodyMaxOf(route))),
    async handle(method, call) {
      const rpc = RPCS[method]!;
      const { body } = await run(call.request, rpc.route, () => readRpcInput(call, rpc));
      assert(typeof body === 'string', 'queue routes respond with JSON text');
      return rpc.response?.(body) ?? (JSON.parse(body) as object);
    },
  };
}

function findRoute(method: Method, path: string): Route {
  const found = apiRoutes.find((route) => route.method === method && route.path === path);
  assert(found !== undefined, 'every gRPC method has a route');
  return found;
}

async function readRpcInput(call: GrpcCall, rpc: Rpc): Promise<Input> {
  const isChange = rpc.route.method !== 'GET';
  const max = rpc.messageMax ?? bodyMaxOf(rpc.route);
  const message: { queue_name?: string } = await call.message(max, isChange);
  const { fields, text = '' } = rpc.request?.(message) ?? { fields: message };
  return validInput(rpc.route, { ...fields, queue: message.queue_name }, text);
}

function enqueueFields(message: EnqueueRequest): RouteFields {
  const { payload, headers } = toStored(message);
  return {
    fields: { ...message, headers, max_retries: message.retry_policy?.max_retries },
    text: `{"payload":${payload}}`,
  };
}

/** Protobuf decodes an omitted number as 0, which selects the route's default here. */
function leaseFields({ max_jobs: max, visibility_ms: leaseMs }: LeaseRequest): RouteFields {
  return {
    fields: {
      max_jobs: max || undefined,
      max_bytes: LEASE_BYTES_MAX,
      visibility_ms: leaseMs || undefined,
    },
  };
}

function toLeaseResponse(body: string): object {
  const jobs = elementsOf(fieldOf(body, 'jobs')!).map((text) => {
    const job = JSON.parse(text) as { readonly headers?: WireContent['headers'] };
    return {
      ...job,
      ...toWire({ payload: fieldOf(text, 'payload')!, headers: job.headers ?? {} }),
    };
  });
  return { jobs };
}
