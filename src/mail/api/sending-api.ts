// Resend's API for sending, as a function from a request to its response:
//
//   POST /emails        queues a message
//   POST /emails/batch  queues up to 100
//   GET /emails/{id}    tells what has happened to a message of the same login
//
// The key is checked before the body is read.

import { hash } from 'node:crypto';
import { isLoopback } from '../../base/addresses/host-port.js';
import { AssertionError } from '../../base/assert.js';
import { reasonOf } from '../../base/errors.js';
import {
  type HttpConnection,
  HttpError,
  type HttpRequest,
  type HttpResponse,
} from '../../platform/http/http.js';
import { json } from '../../service/response.js';
import { loginScopeOf } from '../address/login-scope.js';
import type { MailHistory } from '../history/reader.js';
import { uuidOf } from '../message/queue-uuid.js';
import { KEY_LENGTH_MAX } from '../queue/idempotency-keys.js';
import type { InboundSession } from '../receive/inbound-session.js';
import type { Reception } from '../receive/reception.js';
import { ApiClient, type ApiOrigin } from './client.js';
import { emailStatus } from './email-status.js';
import { errorFields, SendingError } from './errors.js';
import { LoginTurns } from './login-turns.js';
import { parseRequestBody } from './request-body.js';
import { type SubmissionResult, submitMessages } from './submission.js';

/** The part of a request that the API reads. */
export type ApiRequest = Pick<HttpRequest, 'method' | 'path' | 'header' | 'body'> & {
  readonly connection: Pick<HttpConnection, 'onClose'>;
};

type ApiRoute = (session: InboundSession) => Promise<HttpResponse>;

const BATCH_MAX = 100;
const ROUTES = 'POST /emails, POST /emails/batch or GET /emails/{id}';
const KEY_FORM = 'expected Authorization: Bearer LOGIN:PASSWORD';
const NOT_ATTEMPTED = 'not queued, because another message has failed';

export class SendingApi {
  readonly #reception: Reception;
  readonly #history: MailHistory;
  readonly #loginTurns = new LoginTurns();
  readonly #clients = new WeakMap<ApiRequest['connection'], ApiClient>();

  constructor(reception: Reception, history: MailHistory) {
    this.#reception = reception;
    this.#history = history;
  }

  /** `onLogin` is called once the key has turned out to be valid. */
  async answer(
    request: ApiRequest,
    origin: ApiOrigin,
    onLogin = (): void => {},
  ): Promise<HttpResponse> {
    try {
      const route = this.#routeOf(request);
      const key = this.#keyOf(request, origin);
      return await this.#clientOf(request.connection).serve(key, origin, (session) => {
        onLogin();
        return route(session);
      });
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      if (error instanceof HttpError) return json(error.status, errorFields(error), error.headers);
      this.#reception.options.log.error('API request failed', { reason: reasonOf(error) });
      return json(500, errorFields(new HttpError(500, 'internal error')));
    }
  }

  #routeOf(request: ApiRequest): ApiRoute {
    const { method, path } = request;
    const [found, id] = /^\/emails(?:\/([^/]+))?\/?$/.exec(path) ?? [];
    if (found === undefined)
      throw new SendingError(404, `${path} was not found; expected ${ROUTES}`);
    if (method === 'POST' && id === undefined) return (session) => this.#send(request, session);
    if (method === 'POST' && id === 'batch') return (session) => this.#sendBatch(request, session);
    if (method === 'GET' && id !== undefined) return (session) => this.#show(id, session);
    throw new SendingError(405, `${method} ${path} is not supported; expected ${ROUTES}`);
  }

  #keyOf(request: ApiRequest, { address, isSecure }: ApiOrigin): string {
    if (!isSecure && !isLoopback(address) && !this.#reception.options.config.authInsecure) {
      throw new SendingError(403, 'an API key needs TLS; expected an https URL', 'security_error');
    }
    const [, key] = /^Bearer +(.+)$/i.exec(request.header('authorization') ?? '') ?? [];
    if (key === undefined) throw new SendingError(401, `the API key is missing; ${KEY_FORM}`);
    if (key.includes(':')) return key;
    throw new SendingError(403, `the API key is invalid; ${KEY_FORM}`, 'invalid_api_key');
  }

  #clientOf(connection: ApiRequest['connection']): ApiClient {
    return this.#clients.getOrInsertComputed(connection, () => {
      const client = new ApiClient(this.#reception, this.#loginTurns);
      connection.onClose(() => client.close());
      return client;
    });
  }

  async #send(request: ApiRequest, session: InboundSession): Promise<HttpResponse> {
    const { value, key, bytes } = await this.#read(request, session);
    const submission = { messages: [value], isStrict: true, key, bytes };
    const [id] = await submitMessages(this.#reception.options, session, submission);
    if (id instanceof SendingError) throw id;
    return json(200, { id: uuidOf(id!) });
  }

  async #sendBatch(request: ApiRequest, session: InboundSession): Promise<HttpResponse> {
    const mode = request.header('x-batch-validation') ?? 'strict';
    if (mode !== 'strict' && mode !== 'permissive') {
      throw new SendingError(422, 'x-batch-validation: expected strict or permissive');
    }
    const { value: messages, key, bytes } = await this.#read(request, session);
    if (!Array.isArray(messages) || messages.length === 0 || messages.length > BATCH_MAX) {
      throw new SendingError(422, `expected a list of 1 to ${BATCH_MAX} messages`);
    }
    const isStrict = mode === 'strict';
    const results = await submitMessages(this.#reception.options, session, {
      messages,
      isStrict,
      key,
      bytes,
    });
    return batchResponse(results, isStrict);
  }

  async #read(request: ApiRequest, { link: { user } }: InboundSession) {
    const key = request.header('idempotency-key');
    if (key !== undefined && (key === '' || key.length > KEY_LENGTH_MAX)) {
      const what = `Idempotency-Key: expected 1 to ${KEY_LENGTH_MAX} characters`;
      throw new SendingError(400, what, 'invalid_idempotency_key');
    }
    const { maxMessageBytes } = this.#reception.options.config;
    const body = await request.body(maxMessageBytes, user);
    // The hash comes first, because the parser overwrites the body.
    return {
      key: key === undefined ? null : { user, key, content: hash('sha256', body), recipients: [] },
      value: parseRequestBody(body),
      bytes: body.length,
    };
  }

  async #show(id: string, { link: { user } }: InboundSession): Promise<HttpResponse> {
    const message = await this.#history.message(id, loginScopeOf(user)).catch((error: unknown) => {
      throw new SendingError(503, `the history is not available: ${reasonOf(error)}`);
    });
    // The files may have two logins whose names differ only in case.
    if (message?.user !== user) throw new SendingError(404, `${id} was not found`);
    return json(200, emailStatus(message));
  }
}

/** `data` lists the queued messages in their order, and `errors` all others, also in an error. */
function batchResponse(results: readonly SubmissionResult[], isStrict: boolean): HttpResponse {
  const data = results.flatMap((id) => (typeof id === 'string' ? { id: uuidOf(id) } : []));
  const errors = results.flatMap((result, index) =>
    typeof result === 'string' ? [] : { index, message: result?.message ?? NOT_ATTEMPTED },
  );
  const error = results.find((result) => result instanceof SendingError);
  if (error === undefined) return json(200, isStrict ? { data } : { data, errors });
  // If a quota or an outage has stopped all messages, the status tells the client to retry.
  const isRetried = data.length === 0 && 'retry-after' in error.headers;
  if (!isStrict && !isRetried) return json(200, { data, errors }, error.headers);
  const queued = `${data.length} of ${results.length} messages were queued`;
  const message = `message ${results.indexOf(error)}: ${error.message}; ${queued}`;
  return json(error.status, { ...errorFields(error), message, data, errors }, error.headers);
}
