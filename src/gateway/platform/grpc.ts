// A server for unary and server-streaming gRPC calls. It accepts its own sockets and hands them to
// grpc-js, so that it has the connection limit, timeouts and reloadable certificate of http.ts.

import { createServer, type Socket } from 'node:net';
import {
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type StatusObject,
  status,
} from '@grpc/grpc-js';
import {
  loadSync,
  type MethodDefinition,
  type PackageDefinition,
  type ServiceDefinition,
} from '@grpc/proto-loader';
import { reasonOf } from '../../base/errors.js';
import { BodyBudget } from '../../platform/http/body-budget.js';
import {
  Connections,
  gracefulCloser,
  type HttpConnection,
  HttpError,
  type HttpListener,
  type HttpOptions,
  type HttpRequest,
  SILENCE_MS_MAX,
} from '../../platform/http/http.js';
import { limitClients } from '../../platform/network/descriptors.js';
import { listenOn } from '../../platform/network/net.js';
import { packagePath } from '../../platform/process.js';
import { RequestMessage } from './grpc-message.js';
import { findUnknownField, type MessageDescriptor } from './protobuf-fields.js';

export interface GrpcCall {
  /** The call as an HTTP request, with its metadata as headers. */
  readonly request: HttpRequest;
  /**
   * Receives and decodes the message. Rejects with an HttpError if it exceeds `max` bytes, or with
   * `isStrict`, if it has a field that the .proto file lacks.
   */
  message(max: number, isStrict?: boolean): Promise<object>;
  /** Sends a message of a streaming response. */
  send(message: object): void;
  /** False once the client has cancelled the call or the server is shutting down. */
  isOpen(): boolean;
}

export interface GrpcService {
  /** The .proto file, relative to src/. The build copies it to the same path in dist/. */
  readonly file: string;
  readonly name: string;
  /** The size limit of the largest request message, in bytes. */
  readonly messageMax: number;
  /** Resolves with the last response message. An HttpError becomes the matching gRPC status. */
  handle(method: string, call: GrpcCall): Promise<object>;
}

type Stream = ServerDuplexStream<Buffer, object>;
type RpcDefinition = MethodDefinition<object, object>;

interface Peer {
  readonly socket: Socket;
  readonly connection: HttpConnection;
}

/** Concurrent calls per connection. Clients queue further calls. */
const STREAMS_MAX = 100;

const GRPC_CODE_BY_HTTP_STATUS: Readonly<Record<number, status>> = {
  400: status.INVALID_ARGUMENT,
  401: status.UNAUTHENTICATED,
  403: status.PERMISSION_DENIED,
  404: status.NOT_FOUND,
  408: status.DEADLINE_EXCEEDED,
  409: status.FAILED_PRECONDITION,
  413: status.RESOURCE_EXHAUSTED,
  429: status.RESOURCE_EXHAUSTED,
  503: status.UNAVAILABLE,
  504: status.DEADLINE_EXCEEDED,
  507: status.RESOURCE_EXHAUSTED,
};
/** Error messages may quote the request, and clients limit the size of trailers. */
const DETAILS_BYTES_MAX = 1000;

/** Rejects with the system's error (EADDRINUSE, EACCES, ...). */
export async function listenGrpc(
  options: HttpOptions,
  services: readonly GrpcService[],
): Promise<HttpListener> {
  const connections = new Connections(options.connectionsMax);
  // grpc-js identifies a call's connection only by the peer's address and port.
  const byPeer = new Map<string, Peer>();
  const closing = new AbortController();
  const server = createGrpcServer(services, byPeer, closing.signal, options);
  const injector = server.createConnectionInjector(ServerCredentials.createInsecure());
  const accept = (socket: Socket): void => {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    if (byPeer.has(peer) || !connections.add(socket)) {
      socket.destroy();
      return;
    }
    byPeer.set(peer, { socket, connection: connections.of(socket) });
    socket.once('close', () => byPeer.delete(peer));
    injector.injectConnection(socket);
  };
  const acceptor = createServer({ noDelay: true, keepAlive: true }, (socket) => {
    socket.on('error', () => {});
    if (options.tls) options.tls.begin(socket, accept, 'h2');
    else accept(socket);
  });
  const closeAcceptor = gracefulCloser(acceptor);
  const listener = await listenOn(limitClients(acceptor), options);
  acceptor.on('error', (error) => options.onError?.(error));
  return {
    port: listener.port,
    async close() {
      closing.abort();
      // Sends GOAWAY; calls in progress still finish.
      injector.destroy();
      await closeAcceptor();
    },
  };
}

function createGrpcServer(
  services: readonly GrpcService[],
  byPeer: ReadonlyMap<string, Peer>,
  closing: AbortSignal,
  { onError, bodyBytesMax }: HttpOptions,
): Server {
  const bodies = new BodyBudget(bodyBytesMax);
  const server = new Server({
    'grpc.enable_channelz': 0,
    'grpc.max_concurrent_streams': STREAMS_MAX,
    'grpc.max_connection_idle_ms': SILENCE_MS_MAX,
    'grpc.max_receive_message_length': Math.max(...services.map(({ messageMax }) => messageMax)),
  });
  for (const service of services) {
    const types = loadTypes(service);
    for (const [name, rpc] of Object.entries(types[service.name] as ServiceDefinition)) {
      const serve = async (stream: Stream): Promise<void> => {
        try {
          const peer = byPeer.get(stream.getPeer());
          if (peer === undefined) throw new HttpError(503, 'the connection is closed');
          using incoming = new RequestMessage(stream, peer.socket, bodies);
          const call = wrapCall(stream, { rpc, types, incoming }, peer.connection, closing);
          stream.write(await service.handle(name, call));
          stream.end();
        } catch (error) {
          if (!(error instanceof HttpError)) onError?.(error);
          stream.emit('error', toGrpcStatus(error));
        }
      };
      // On the wire, every call is a bidirectional stream. A stream handler starts before the
      // request is read, so it can refuse an unauthenticated client without buffering its message.
      server.register(rpc.path, serve, rpc.responseSerialize, (bytes) => bytes, 'bidi');
    }
  }
  return server;
}

function loadTypes({ file }: GrpcService): PackageDefinition {
  const path = packagePath(`dist/${file}`);
  return loadSync(path, { keepCase: true, longs: Number, defaults: true });
}

function wrapCall(
  stream: Stream,
  {
    rpc,
    types,
    incoming,
  }: { rpc: RpcDefinition; types: PackageDefinition; incoming: RequestMessage },
  connection: HttpConnection,
  closing: AbortSignal,
): GrpcCall {
  const request: HttpRequest = {
    method: 'POST',
    path: rpc.path,
    query: new URLSearchParams(),
    connection,
    header: (name) =>
      name === 'host' ? stream.getHost() : stream.metadata.get(name).join(', ') || undefined,
    // Only the Proof scheme reads the body, and it does so before the client is authenticated.
    body: () => Promise.reject(new HttpError(401, 'expected Basic or Bearer credentials')),
    get hasLeft() {
      return stream.cancelled;
    },
    onLeave(run) {
      if (stream.cancelled) run();
      else stream.once('cancelled', run);
    },
    onEnd(run) {
      if (stream.destroyed) run();
      else stream.once('close', run);
    },
  };
  return {
    request,
    send: (message) => void stream.write(message),
    isOpen: () => !stream.cancelled && !closing.aborted,
    async message(max, isStrict = false) {
      const bytes = await incoming.receive(max);
      if (bytes.length > max) {
        throw new HttpError(413, `the message is too large; expected at most ${max} bytes`);
      }
      const message = decode(rpc, bytes);
      const type = rpc.requestType.type as MessageDescriptor;
      const unknown = isStrict ? findUnknownField(bytes, type, types) : null;
      if (unknown !== null) throw new HttpError(400, `${unknown} is unknown; nothing was changed`);
      return message;
    },
  };
}

function decode(rpc: RpcDefinition, bytes: Buffer): object {
  try {
    return rpc.requestDeserialize(bytes);
  } catch (error) {
    throw new HttpError(400, `the message is not valid protobuf: ${reasonOf(error)}`);
  }
}

function toGrpcStatus(error: unknown): Partial<StatusObject> {
  if (!(error instanceof HttpError)) return { code: status.INTERNAL, details: 'internal error' };
  const metadata = new Metadata();
  const retryAfter = error.headers['retry-after'];
  if (retryAfter !== undefined) metadata.set('retry-after', retryAfter);
  const details = Buffer.from(error.message).toString('utf8', 0, DETAILS_BYTES_MAX);
  return { code: GRPC_CODE_BY_HTTP_STATUS[error.status] ?? status.UNKNOWN, details, metadata };
}
