// A minimal S3 server on loopback: simple and multipart uploads, range reads and paginated lists.
// It verifies signatures with an independent implementation, and can imitate Google's XML API.

import { createHash, createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

const LIST_PAGE_SIZE = 3;

/** May damage the body or the connection. Returns true if it has answered the request itself. */
export type Interceptor = (
  request: IncomingMessage,
  response: ServerResponse,
  body: Buffer,
) => boolean;

interface Upload {
  readonly name: string;
  readonly initiated: Date;
  readonly parts: Map<number, Buffer>;
}

export class ObjectStore {
  readonly key = { id: 'key', secret: 'secret' };
  readonly bucket = 'bucket';
  readonly objects = new Map<string, Buffer>();
  /** HTTP status and S3 error code with which the next requests fail. */
  readonly failures: (readonly [status: number, code: string])[] = [];
  /** Requests as `PUT name?query`. */
  readonly requests: string[] = [];
  /** Unfinished multipart uploads, by id. */
  readonly uploads = new Map<string, Upload>();
  intercept: Interceptor = () => false;
  /** If set, every request needs a session token or bearer token for which this returns true. */
  acceptsToken: ((token: string) => boolean) | null = null;
  /** Answers 404 to the deletion of a missing object. */
  isGoogle = false;
  /** Ignores `list-type=2`, as older versions of Ceph do. */
  listsWithMarkers = false;
  readonly #server: Server;

  private constructor() {
    this.#server = createServer((request, response) => void this.#serve(request, response));
  }

  static async start(host = '127.0.0.1'): Promise<ObjectStore> {
    const store = new ObjectStore();
    store.#server.listen(0, host);
    await once(store.#server, 'listening');
    return store;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    this.#server.close();
    await once(this.#server, 'close');
  }

  /** Environment variables that point a client at this server. */
  get env(): Readonly<Record<string, string>> {
    const { address, port } = this.#server.address() as AddressInfo;
    return {
      AWS_ACCESS_KEY_ID: this.key.id,
      AWS_SECRET_ACCESS_KEY: this.key.secret,
      AWS_ENDPOINT_URL: `http://${address}:${port}`,
    };
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const chunks: Buffer[] = [];
    for await (const chunk of request) chunks.push(chunk as Buffer);
    const url = new URL(request.url!, 'http://store');
    const [, bucket, ...words] = decodeURIComponent(url.pathname).split('/');
    const name = words.join('/');
    this.requests.push(`${request.method} ${name}${url.search}`);
    const body = Buffer.concat(chunks);
    if (this.intercept(request, response, body)) return;
    const checksum = request.headers['content-md5'];
    const failure = this.failures.shift();
    const denial = this.#authenticate(request, url);
    const refuse = (status: number, code: string): void => {
      const text = `<Error><Code>${code}</Code><Message>no</Message></Error>`;
      response.writeHead(status).end(request.method === 'HEAD' ? undefined : text);
    };
    if (failure !== undefined) refuse(...failure);
    else if (denial !== null) refuse(...denial);
    else if (bucket !== this.bucket) refuse(404, 'NoSuchBucket');
    // As in a bucket with Object Lock, every upload needs a checksum.
    else if (
      request.method === 'PUT' &&
      checksum !== createHash('md5').update(body).digest('base64')
    ) {
      refuse(400, checksum === undefined ? 'InvalidRequest' : 'BadDigest');
    } else if (
      url.searchParams.has('uploadId') &&
      !this.uploads.has(url.searchParams.get('uploadId')!)
    ) {
      refuse(404, 'NoSuchUpload');
    } else if (name === '' && url.searchParams.has('uploads'))
      response.end(this.#listUploads(url.searchParams));
    else if (name === '') response.end(this.#list(url.searchParams));
    else if (!this.#answer(request, response, name, url.searchParams, body)) {
      refuse(404, 'NoSuchKey');
    }
  }

  #answer(
    { method, headers }: IncomingMessage,
    response: ServerResponse,
    name: string,
    query: URLSearchParams,
    body: Buffer,
  ): boolean {
    const id = query.get('uploadId') ?? '';
    const parts = this.uploads.get(id)?.parts;
    if (query.has('uploads')) {
      const uploadId = String(this.requests.length);
      this.uploads.set(uploadId, { name, initiated: new Date(), parts: new Map() });
      response.end(`<X><UploadId>${uploadId}</UploadId></X>`);
    } else if (method === 'PUT' && parts !== undefined) {
      parts.set(Number(query.get('partNumber')), body);
      response.setHeader('etag', `"${createHash('md5').update(body).digest('hex')}"`).end();
    } else if (method === 'POST' && parts !== undefined) {
      const numbers = [...body.toString().matchAll(/<PartNumber>(\d+)</g)].map(([, n]) =>
        Number(n),
      );
      this.objects.set(name, Buffer.concat(numbers.map((number) => parts.get(number)!)));
      this.uploads.delete(id);
      response.end('<CompleteMultipartUploadResult></CompleteMultipartUploadResult>');
    } else if (method === 'PUT') {
      this.objects.set(name, body);
      response.end();
    } else if (method === 'DELETE') {
      if (id === '' && !this.objects.delete(name) && this.isGoogle) return false;
      this.uploads.delete(id);
      response.writeHead(204).end();
    } else {
      const object = this.objects.get(name);
      if (object === undefined) return false;
      const [, from, to] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '') ?? [];
      const part = from === undefined ? object : object.subarray(Number(from), Number(to) + 1);
      response.setHeader('content-length', part.length);
      response.writeHead(from === undefined ? 200 : 206).end(method === 'HEAD' ? undefined : part);
    }
    return true;
  }

  #listUploads(query: URLSearchParams): string {
    const items = [...this.uploads]
      .filter(([, { name }]) => name.startsWith(query.get('prefix') ?? ''))
      .map(
        ([id, { name, initiated }]) =>
          `<Upload><Key>${name}</Key><UploadId>${id}</UploadId>` +
          `<Initiated>${initiated.toISOString()}</Initiated></Upload>`,
      );
    return `<ListMultipartUploadsResult>${items.join('')}</ListMultipartUploadsResult>`;
  }

  #list(query: URLSearchParams): string {
    const prefix = query.get('prefix') ?? '';
    const names = new Set<string>();
    for (const name of this.objects.keys()) {
      if (!name.startsWith(prefix)) continue;
      const end = name.indexOf('/', prefix.length);
      names.add(end < 0 ? name : name.slice(0, end + 1));
    }
    const sorted = [...names].sort();
    const from = this.listsWithMarkers
      ? sorted.filter((name) => name <= (query.get('marker') ?? '')).length
      : Number(query.get('continuation-token') ?? 0);
    const page = sorted.slice(from, from + LIST_PAGE_SIZE);
    const items = page.map((name) => {
      const text = name.replaceAll('&', '&amp;');
      if (name.endsWith('/')) return `<CommonPrefixes><Prefix>${text}</Prefix></CommonPrefixes>`;
      const bytes = this.objects.get(name)!.length;
      return `<Contents><Key>${text}</Key><Size>${bytes}</Size></Contents>`;
    });
    const next = from + LIST_PAGE_SIZE;
    const more = this.listsWithMarkers
      ? `<IsTruncated>true</IsTruncated><NextMarker>${page.at(-1)}</NextMarker>`
      : `<NextContinuationToken>${next}</NextContinuationToken>`;
    const token = next < names.size ? more : '';
    return `<ListBucketResult>${items.join('')}${token}</ListBucketResult>`;
  }

  /** The status and error code if the request is not authorized. */
  #authenticate(request: IncomingMessage, url: URL): readonly [number, string] | null {
    const [, bearer] = /^Bearer (.+)/.exec(request.headers.authorization ?? '') ?? [];
    if (bearer !== undefined) {
      return this.acceptsToken?.(bearer) ? null : [401, 'AuthenticationRequired'];
    }
    if (!this.#isSigned(request, url)) return [403, 'SignatureDoesNotMatch'];
    const token = String(request.headers['x-amz-security-token']);
    return this.acceptsToken?.(token) === false ? [400, 'ExpiredToken'] : null;
  }

  /** Signature version 4 with an unsigned payload. */
  #isSigned({ method, headers }: IncomingMessage, url: URL): boolean {
    const [, scope = '', names = '', signature] =
      /Credential=[^/]+\/(\S+), SignedHeaders=(\S+), Signature=(\w+)/.exec(
        headers.authorization ?? '',
      ) ?? [];
    const query = url.search.slice(1).split('&').filter(Boolean).sort();
    const lines = names.split(';').map((name) => `${name}:${String(headers[name])}\n`);
    const payloadHash = String(headers['x-amz-content-sha256']);
    const canonicalRequest = [
      method,
      url.pathname,
      query.join('&'),
      lines.join(''),
      names,
      payloadHash,
    ].join('\n');
    const digest = createHash('sha256').update(canonicalRequest).digest('hex');
    const text = ['AWS4-HMAC-SHA256', headers['x-amz-date'], scope, digest].join('\n');
    const key = scope
      .split('/')
      .reduce<string | Buffer>(
        (secret, word) => createHmac('sha256', secret).update(word).digest(),
        `AWS4${this.key.secret}`,
      );
    return createHmac('sha256', key).update(text).digest('hex') === signature;
  }
}
