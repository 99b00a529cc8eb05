// Authenticates, audits and runs the routes of list-routes.ts. A request arrives at the node's HTTP
// port with a mail token, or through the store, sealed with that token (admin/relay.ts).
// metrics.token does not open these routes: deployments may share that password with the store.

import { z } from 'zod';
import { OperationalError, reasonOf } from '../../base/errors.js';
import { isErrorReply } from '../../base/protocol/error-replies.js';
import { RefusedChangeError } from '../../base/refused-change.js';
import { StoreUnavailableError } from '../../client/connection/store.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import { HttpError, type HttpRequest, type HttpResponse } from '../../platform/http/http.js';
import type { Clock } from '../../platform/time/clock.js';
import { json } from '../../service/response.js';
import { Router } from '../../service/router.js';
import { REQUEST_SKEW_MS_MAX, type RelayedRequest, takeRequest } from '../admin/relay.js';
import { secretIdOfClaim, tokenFor } from '../admin/token.js';
import {
  claimOf,
  type MailNodeReply,
  type MailNodeRequest,
  openText,
  SEALED_TEXT,
  sealText,
} from '../base/sealed-request.js';
import type { SealedStore } from '../lists/sealed-store.js';
import type { SharedLists } from '../lists/shared-lists.js';
import type { RequestAuditor } from './audit.js';
import { hasPassword } from './http-password.js';
import { LIST_ROUTES } from './list-routes.js';
import { parseFields, readJsonBody } from './request-fields.js';

export const LIST_PATHS = /^\/(?:logins|domains)(?:\/|$)/;

const ROUTER = new Router(LIST_ROUTES);
const RELAYED = z.object({
  claim: z.string(),
  sealed: z.string().regex(SEALED_TEXT),
  from: z.string(),
});
const ASK_FOR_TOKEN = { 'www-authenticate': 'Bearer' };
const NEW_TOKEN = '"helios-cli smtp token" prints one';

interface ListApiParts {
  readonly lists: SharedLists;
  readonly store: JobStore;
  readonly db: number;
  readonly namespace: string;
  readonly clock: Clock;
  readonly audit: RequestAuditor;
  readonly log: Logger;
}

/** A request whose sender has proved that they hold the token. */
interface ProvenRequest extends Omit<MailNodeRequest, 'at'> {
  readonly holder: string;
  readonly from: string;
}

export class ListApi {
  readonly #parts: ListApiParts;

  constructor(parts: ListApiParts) {
    this.#parts = parts;
  }

  async answerHttp(request: HttpRequest): Promise<HttpResponse> {
    const { lists, namespace } = this.#parts;
    const { sealed } = lists;
    if (sealed === null) throw new HttpError(403, 'this node has no lists.secret');
    const given = /^bearer +(\S+)$/i.exec(request.header('authorization') ?? '')?.[1] ?? '';
    const expected = tokenFor({ sealed, namespace }, claimOf(given));
    if (expected === null || !hasPassword(request, expected.token) || this.#hasExpired(expected)) {
      const why = 'the mail token is missing, wrong or expired';
      throw new HttpError(401, `${why}; ${NEW_TOKEN}`, ASK_FOR_TOKEN);
    }
    const { method, path, connection } = request;
    const body = await readJsonBody(request);
    const proven = { method, path, body, holder: expected.name, from: connection.remote };
    const result = await this.#run(sealed, proven).catch(throwAsHttpError);
    return json(200, result, { 'cache-control': 'no-store' });
  }

  /** Never rejects. `text` is the request field of the reserved key. */
  async answerRelayed(text: string): Promise<void> {
    const { lists, store, namespace, log } = this.#parts;
    try {
      const request = RELAYED.parse(JSON.parse(text));
      const { sealed } = lists;
      if (!sealed?.sealer.ids.includes(secretIdOfClaim(request.claim))) return;
      await takeRequest(store, namespace, request, () => this.#reply(sealed, request));
    } catch (error) {
      log.warn('Failed to answer a request from the dashboard', { reason: reasonOf(error) });
    }
  }

  async #reply(sealed: SealedStore, relayed: RelayedRequest): Promise<string | null> {
    const { namespace, clock } = this.#parts;
    const expected = tokenFor({ sealed, namespace }, relayed.claim);
    if (expected === null || this.#hasExpired(expected)) return null;
    const request = await openText<MailNodeRequest>(expected.token, relayed.sealed);
    if (request === null) return null;
    const reply: MailNodeReply =
      Math.abs(request.at - clock.now()) <= REQUEST_SKEW_MS_MAX
        ? await this.#run(sealed, { ...request, holder: expected.name, from: relayed.from }).then(
            (result) => ({ result }),
            (error: unknown) => ({ error: reasonOf(error) }),
          )
        : { error: "this computer's clock differs from the mail node's by more than 5 minutes" };
    return sealText(expected.token, reply, relayed.sealed);
  }

  #hasExpired({ expiresAt }: { readonly expiresAt: number }): boolean {
    return expiresAt <= this.#parts.clock.now();
  }

  async #run(sealed: SealedStore, request: ProvenRequest): Promise<object> {
    const { lists, store, db, namespace, clock, audit } = this.#parts;
    const { route, fields } = await ROUTER.find(request.method, request.path);
    if (fields.name !== undefined && 'name' in request.body)
      throw new HttpError(400, 'name: is already in the path');
    const input = parseFields(route.input, { ...request.body, ...fields });
    const warnings: string[] = [];
    const warn = (text: string): void => void warnings.push(text);
    const caller = { connection: { remote: `${request.from} with the token ${request.holder}` } };
    const result = await audit(caller, route.action(input), async () => {
      const { nodes } = await lookAtCluster(store, namespace);
      const access = { store, db, namespace, nodes, clock, warn, sealed };
      return route.run(access, input as never, lists);
    });
    return { ...(result as object), warnings };
  }
}

function throwAsHttpError(error: unknown): never {
  if (error instanceof RefusedChangeError) throw new HttpError(error.httpStatus, error.message);
  if (error instanceof StoreUnavailableError || isErrorReply(error))
    throw new HttpError(503, reasonOf(error));
  throw error instanceof OperationalError ? new HttpError(409, error.message) : error;
}
