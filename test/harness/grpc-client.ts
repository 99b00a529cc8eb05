// A gRPC client that grpc-js generates from queue.proto.

import { join } from 'node:path';
import {
  type ChannelCredentials,
  credentials,
  Metadata,
  makeClientConstructor,
} from '@grpc/grpc-js';
import { loadSync, type ServiceDefinition } from '@grpc/proto-loader';
import { REPOSITORY } from './repository.js';

export const PROTO_FOLDER = join(REPOSITORY, 'src/gateway/grpc');
export const SERVICE = 'rivetq.QueueService';

export interface GrpcJob {
  readonly id: string;
  readonly payload: Buffer;
  readonly headers: Readonly<Record<string, string>>;
  readonly lease_id: string;
}

/** Each response has some of these fields. */
export interface GrpcResponse {
  readonly job_id: string;
  readonly jobs: readonly GrpcJob[];
}

const definitions = loadSync(join(PROTO_FOLDER, 'queue.proto'), { keepCase: true, defaults: true });
const Stub = makeClientConstructor(definitions[SERVICE] as ServiceDefinition, SERVICE);

export class GrpcClient {
  readonly #stub: InstanceType<typeof Stub>;

  /** Uses the first of `ports` that answers. */
  constructor(ports: readonly number[], tls: ChannelCredentials = credentials.createInsecure()) {
    this.#stub = new Stub(`ipv4:${ports.map((port) => `127.0.0.1:${port}`).join(',')}`, tls, {
      'grpc.enable_http_proxy': 0,
      'grpc.use_local_subchannel_pool': 1,
      'grpc.default_authority': 'localhost',
      'grpc.ssl_target_name_override': 'localhost',
    });
  }

  call(method: string, message: object, authorization = ''): Promise<GrpcResponse> {
    const metadata = new Metadata();
    if (authorization !== '') metadata.set('authorization', authorization);
    return new Promise((resolve, reject) => {
      this.#stub[method]!(message, metadata, (error: Error | null, response: GrpcResponse) =>
        error ? reject(error) : resolve(response),
      );
    });
  }

  /** Sends and receives encoded messages, in hex. */
  raw(method: string, hex: string): Promise<string | undefined> {
    return new Promise((resolve, reject) => {
      this.#stub.makeUnaryRequest(
        `/${SERVICE}/${method}`,
        (text: string) => Buffer.from(text.replaceAll(' ', ''), 'hex'),
        (bytes) => bytes.toString('hex'),
        hex,
        (error, response) => (error ? reject(error) : resolve(response)),
      );
    });
  }

  close(): void {
    this.#stub.close();
  }
}
