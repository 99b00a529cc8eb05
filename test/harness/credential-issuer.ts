// A stand-in on loopback for the services that issue bucket credentials: STS, the container agent,
// the metadata services of EC2 and Google, and Google's token services. It checks each request as
// the provider's documentation describes it.

import { generateKeyPairSync, verify } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { ObjectStore } from './object-store.js';

export const TOKEN_LIFETIME_MS = 3_600_000;
/** Every secret that the stand-in hands out or expects contains this. */
export const SECRET_MARK = 'hush';

const PROOF = `${SECRET_MARK}-proof`;
const EC2_ROLES = '/latest/meta-data/iam/security-credentials/';
const GOOGLE_METADATA = '/computeMetadata/v1/instance/service-accounts/default/token';
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });

export const ISSUED_SOURCES = [
  'web identity',
  'container',
  'instance profile',
  'Google metadata',
  'Google service_account',
  'Google authorized_user',
  'Google external_account',
] as const;

export class CredentialIssuer {
  /** A refusal echoes the secrets of the request. */
  mode: 'issue' | 'refuse' | 'hang' = 'issue';
  requestCount = 0;
  /** Paths that are answered with this status and no body. */
  readonly statuses = new Map<string, number>();
  /** The expiry of each token that the store accepts. */
  readonly tokens = new Map<string, number>();
  #issued = 0;
  readonly #store: ObjectStore;
  readonly #now: () => number;
  readonly #server = createServer((request, response) => void this.#serve(request, response));

  private constructor(store: ObjectStore, now: () => number) {
    this.#store = store;
    this.#now = now;
    store.key.secret = `${SECRET_MARK}-key`;
    store.acceptsToken = (token) => (this.tokens.get(token) ?? 0) > now();
  }

  static async start(store: ObjectStore, now = Date.now): Promise<CredentialIssuer> {
    const issuer = new CredentialIssuer(store, now);
    await once(issuer.#server.listen(0, '127.0.0.1'), 'listening');
    return issuer;
  }

  async stop(): Promise<void> {
    this.#server.closeAllConnections();
    await once(this.#server.close(), 'close');
  }

  get #origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  /** Point every service at loopback, without choosing a source. */
  get endpoints(): Record<string, string> {
    const store = this.#store.env.AWS_ENDPOINT_URL!;
    return {
      AWS_ENDPOINT_URL_S3: store,
      STORAGE_EMULATOR_HOST: store,
      AWS_ENDPOINT_URL_STS: this.#origin,
      AWS_EC2_METADATA_SERVICE_ENDPOINT: this.#origin,
      GCE_METADATA_HOST: new URL(this.#origin).host,
    };
  }

  /** The variables that choose `source`. Writes the files that they name to `directory`. */
  configure(source: (typeof ISSUED_SOURCES)[number], directory: string): Record<string, string> {
    const proof = join(directory, 'proof');
    writeFileSync(proof, `${PROOF}\n`);
    const googleFile = (contents: object) => {
      const path = join(directory, 'google.json');
      const file = { type: source.slice('Google '.length), token_uri: `${this.#origin}/token` };
      writeFileSync(path, `\ufeff${JSON.stringify({ ...file, ...contents }, null, 2)}\r\n`);
      return { GOOGLE_APPLICATION_CREDENTIALS: path };
    };
    switch (source) {
      case 'web identity':
        return { AWS_WEB_IDENTITY_TOKEN_FILE: proof, AWS_ROLE_ARN: 'arn:backup' };
      case 'container':
        return {
          AWS_CONTAINER_CREDENTIALS_FULL_URI: `${this.#origin}/v1/credentials`,
          AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: proof,
        };
      case 'instance profile':
      case 'Google metadata':
        return { HELIOS_BACKUP_CREDENTIALS: 'metadata' };
      case 'Google service_account':
        return googleFile({
          client_email: 'backup@project.test',
          private_key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
        });
      case 'Google authorized_user':
        return googleFile({ client_id: 'id', client_secret: PROOF, refresh_token: PROOF });
      case 'Google external_account':
        return googleFile({
          audience: '//pool',
          subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
          token_url: `${this.#origin}/exchange`,
          service_account_impersonation_url: `${this.#origin}/impersonate`,
          credential_source: { file: proof },
        });
    }
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const body = await text(request);
    this.requestCount++;
    if (this.mode === 'hang') return;
    const status = this.statuses.get(request.url ?? '');
    if (status !== undefined) return void response.writeHead(status).end();
    const reply = this.mode === 'issue' && this.#answer(request, new URLSearchParams(body));
    if (reply) response.end(typeof reply === 'string' ? reply : JSON.stringify(reply));
    else {
      const echo = `${request.headers.authorization ?? ''} ${body}`;
      response.writeHead(403).end(JSON.stringify({ error: 'denied', error_description: echo }));
    }
  }

  #answer(
    { method, url, headers }: IncomingMessage,
    form: URLSearchParams,
  ): object | string | false {
    const hasSession = headers['x-aws-ec2-metadata-token'] === PROOF;
    const expiry = new Date(this.#now() + TOKEN_LIFETIME_MS).toISOString();
    const { id: AccessKeyId, secret: SecretAccessKey } = this.#store.key;
    const role = () => ({ AccessKeyId, SecretAccessKey, Token: this.#issue(), Expiration: expiry });
    const oauth = () => ({ access_token: this.#issue(), expires_in: TOKEN_LIFETIME_MS / 1000 });
    switch (`${method} ${url}`) {
      case 'POST /':
        return (
          form.get('WebIdentityToken') === PROOF &&
          Object.entries(role())
            .map(([name, value]) => [name.replace(/^Token/, 'SessionToken'), value])
            .map(([name, value]) => `<${name}>${value}</${name}>`)
            .join('')
        );
      case 'GET /v1/credentials':
        return headers.authorization === PROOF && role();
      case 'PUT /latest/api/token':
        return 'x-aws-ec2-metadata-token-ttl-seconds' in headers && PROOF;
      case `GET ${EC2_ROLES}`:
        return hasSession && 'backup';
      case `GET ${EC2_ROLES}backup`:
        return hasSession && role();
      case `GET ${GOOGLE_METADATA}`:
        return headers['metadata-flavor'] === 'Google' && oauth();
      case 'POST /token':
        return this.#isGrant(form) && oauth();
      case 'POST /exchange':
        return form.get('subject_token') === PROOF && { access_token: PROOF, expires_in: 60 };
      case 'POST /impersonate':
        return (
          headers.authorization === `Bearer ${PROOF}` && {
            accessToken: this.#issue(),
            expireTime: expiry,
          }
        );
      default:
        return false;
    }
  }

  #isGrant(form: URLSearchParams): boolean {
    if (form.get('grant_type') === 'refresh_token') return form.get('refresh_token') === PROOF;
    const [header, payload = '', signature = ''] = (form.get('assertion') ?? '').split('.');
    const signed = Buffer.from(`${header}.${payload}`);
    if (!verify('sha256', signed, publicKey, Buffer.from(signature, 'base64url'))) return false;
    const { aud, scope, iat, exp } = JSON.parse(Buffer.from(payload, 'base64url').toString());
    return (
      form.get('grant_type') === 'urn:ietf:params:oauth:grant-type:jwt-bearer' &&
      aud === `${this.#origin}/token` &&
      scope.includes('devstorage') &&
      exp * 1000 > this.#now() &&
      exp - iat <= 3_600
    );
  }

  #issue(): string {
    const token = `${SECRET_MARK}-${++this.#issued}`;
    this.tokens.set(token, this.#now() + TOKEN_LIFETIME_MS);
    return token;
  }
}
