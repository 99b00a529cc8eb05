// Serves the dashboard's static files, and the members that a page may fail over to. Both are
// public, since a page needs them for its login.

import { z } from 'zod';
import { sha256 } from '../../platform/crypto/checksum.js';
import { HttpError } from '../../platform/http/http.js';
import { Response } from '../../service/response.js';
import type { Server } from '../../store/server/server.js';
import type { DashboardMembers } from '../api-types.js';
import { type PageFile, readPageFiles } from '../platform/page-files.js';
import { type Call, type Route, route } from '../route.js';

/** Matches gzip in Accept-Encoding, unless `q=0` refuses it. */
const ACCEPTS_GZIP = /\bgzip\b(?!\s*;\s*q=0(?:\.0*)?\s*(?:,|$))/i;

let cachedFiles: ReadonlyMap<string, PageFile> | null = null;

export const dashboardRoutes: readonly Route[] = [
  ...['/', '/cluster'].map((path) =>
    route(
      {
        method: 'GET',
        path,
        permission: 'public',
        summary: 'The dashboard',
      },
      (call) =>
        sendFile('page.html', call, { 'content-security-policy': securityPolicy(call.server) }),
    ),
  ),
  route(
    {
      method: 'GET',
      path: '/dashboard/{file}',
      permission: 'public',
      summary: 'The files of the dashboard',
      input: z.object({ file: z.string() }),
    },
    (call) => sendFile(call.input.file, call),
  ),
  route(
    {
      method: 'GET',
      path: '/v1/dashboard/members',
      permission: 'public',
      summary: 'The members that the dashboard may switch to',
    },
    ({ request, server: { group }, services }): DashboardMembers => {
      services.authentication.refuseCrossSite(request);
      const { clusterId, members } = group.membership();
      return {
        cluster: sha256(clusterId),
        node: group.status().nodeId,
        removed: group.removed,
        members: members.flatMap(({ id, httpUrl: url }) => (url === '' ? [] : [{ id, url }])),
      };
    },
  ),
];

function sendFile(name: string, { request }: Call, more: Record<string, string> = {}): Response {
  cachedFiles ??= readPageFiles();
  const file = cachedFiles.get(name);
  if (file === undefined) throw new HttpError(404, `the dashboard has no file ${name}`);
  const headers = {
    ...more,
    'content-type': file.type,
    'x-content-type-options': 'nosniff',
    // Browsers revalidate the ETag on every load.
    'cache-control': 'no-cache',
    etag: file.tag,
    vary: 'accept-encoding',
  };
  if (request.header('if-none-match') === file.tag) return new Response(304, '', headers);
  if (!ACCEPTS_GZIP.test(request.header('accept-encoding') ?? '')) {
    return new Response(200, file.text, headers);
  }
  return new Response(200, file.gzipped, { ...headers, 'content-encoding': 'gzip' });
}

/** The content security policy: assets from this node only, API calls to members only. */
function securityPolicy({ group }: Server): string {
  const members = group.membership().members.map(({ httpUrl }) => httpUrl);
  return [
    "default-src 'none'",
    "script-src 'self'",
    "style-src 'self'",
    "img-src 'self'",
    `connect-src 'self' ${members.join(' ')}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join('; ');
}
