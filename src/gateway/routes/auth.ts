// Login and logout routes for ACL users.

import { z } from 'zod';
import type { HttpRequest } from '../../platform/http/http.js';
import { json } from '../../service/response.js';
import { TOKEN_COOKIE } from '../access/authentication.js';
import { CODE_TTL_MS } from '../access/login-codes.js';
import { nameOf, roleOf } from '../access/roles.js';
import { TOKEN_TTL_MS } from '../access/tokens.js';
import type { ApiUser } from '../api-types.js';
import { type Route, route } from '../route.js';

export const authRoutes: readonly Route[] = [
  route(
    {
      method: 'POST',
      path: '/api/v1/auth/login',
      permission: 'public',
      summary: 'Logs in and returns a token, also as a cookie',
      input: z
        .object({
          username: z.string().default('default'),
          password: z.string().optional(),
          code: z.string().optional().describe('A one-time code, instead of username and password'),
        })
        .refine(({ password, code }) => (password === undefined) !== (code === undefined), {
          message: 'expected either password or code',
        }),
    },
    async ({ input, request, server, services: { authentication, tokens } }) => {
      authentication.refuseCrossSite(request);
      const { username, password = '', code } = input;
      const user = await (code === undefined
        ? authentication.logIn(request, username, password)
        : authentication.logInWithCode(request, code));
      const token = tokens.issue(user);
      const expires = { token, token_type: 'Bearer', expires_in: TOKEN_TTL_MS / 1000 };
      return json(
        200,
        { ...expires, username: nameOf(user), role: roleOf(server, user) },
        { 'set-cookie': sessionCookie(request, token, TOKEN_TTL_MS / 1000) },
      );
    },
  ),
  route(
    {
      method: 'GET',
      path: '/api/v1/auth/challenge',
      permission: 'public',
      summary: 'Returns the password challenge for a joining node',
    },
    ({ services: { authentication } }) => authentication.proofs.challenge(),
  ),
  route(
    {
      method: 'POST',
      path: '/api/v1/auth/code',
      permission: 'login',
      summary: 'Creates a one-time login code for this node',
    },
    ({ caller, services: { authentication } }) => ({
      code: authentication.codes.issue(caller!.user),
      expires_in: CODE_TTL_MS / 1000,
    }),
  ),
  route(
    {
      method: 'POST',
      path: '/api/v1/auth/logout',
      permission: 'login',
      summary: 'Revokes the current token on all nodes',
    },
    async ({ caller, request, services }) => {
      const { token } = caller!;
      if (token !== null) await services.tokens.revoke(token);
      return json(200, { success: true }, { 'set-cookie': sessionCookie(request, '', 0) });
    },
  ),
  route(
    {
      method: 'DELETE',
      path: '/api/v1/auth/cookie',
      permission: 'public',
      summary: 'Deletes the session cookie without revoking its token; needs no quorum',
    },
    ({ request, services: { authentication } }) => {
      authentication.refuseCrossSite(request);
      return json(200, { success: true }, { 'set-cookie': sessionCookie(request, '', 0) });
    },
  ),
  route(
    {
      method: 'GET',
      path: '/api/v1/auth/me',
      permission: 'login',
      summary: 'Returns the current user and their role, and the token of a session cookie',
    },
    ({ caller, server }) => {
      const { user, token, cookie } = caller!;
      const ms = token === null ? 0 : token.expires - server.group.now();
      const expires = token === null ? {} : { expires_in: Math.floor(ms / 1000) };
      const me: ApiUser = { username: nameOf(user), role: roleOf(server, user), ...expires };
      if (cookie === undefined) return me;
      // A browser sends the cookie only to this host, so the page needs the token to fail over.
      return json(200, { ...me, token: cookie }, { 'cache-control': 'no-store' });
    },
  ),
];

/** The session cookie, which cross-site requests do not carry. */
function sessionCookie({ connection }: HttpRequest, token: string, seconds: number): string {
  const secure = connection.encrypted ? '; Secure' : '';
  return `${TOKEN_COOKIE}=${token}; Path=/; Max-Age=${seconds}; HttpOnly; SameSite=Strict${secure}`;
}
