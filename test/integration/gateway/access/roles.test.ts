// Checks the role of every route in the table of docs/reference/http-routes.md (update: vitest -u).

import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  mayRun,
  ROLE_ACL_RULES,
  ROLES,
  type UserRole,
} from '../../../../src/gateway/access/roles.js';
import type { Route } from '../../../../src/gateway/route.js';
import { ALL_ROUTES, type Headers, startGateway, type TestGateway } from '../test-gateway.js';

let gateway: TestGateway;
const logins = {} as Record<UserRole, Headers>;
beforeAll(async () => {
  gateway = await startGateway();
  for (const role of ROLES) logins[role] = gateway.user(role, ...ROLE_ACL_RULES[role]);
  gateway.group.machine.users.set('default', ['resetpass'], Date.now());
});
afterAll(() => gateway.close());

function allowsRole({ permission }: Route, role: UserRole): boolean {
  const user = gateway.server.access.users.find(role)!;
  const isForAll = permission === 'public' || permission === 'login';
  return isForAll || mayRun(gateway.server, user, permission);
}

/** ROLES is ordered from the most privileged to the least. */
function lowestRoleOf(route: Route): UserRole {
  return ROLES.findLast((role) => allowsRole(route, role))!;
}

/** Sends no input, so that routes with required fields have no effect. */
async function statusOf({ method, path }: Route, headers: Headers): Promise<number> {
  const controller = new AbortController();
  const url = gateway.url + path.replace(/\{\w+\}/g, 'none');
  const { status } = await fetch(url, { method, headers, signal: controller.signal });
  controller.abort();
  return status;
}

describe('the routes', () => {
  it('are in the table of docs/reference/http-routes.md', async () => {
    const file = 'docs/reference/http-routes.md';
    const text = await readFile(file, 'utf8');
    const rows = ALL_ROUTES.map((route) => {
      const { method, path, summary, permission } = route;
      const role = permission === 'public' ? 'no login' : lowestRoleOf(route);
      return `| \`${method} ${path}\` | ${summary} | ${role} |`;
    });
    const table = ['| route | what it does | lowest role |', '|---|---|---|', ...rows].join('\n');
    const next = text.replace(/\| route \|[\s\S]*?\n(?!\|)/, () => `${table}\n`);
    await expect(next).toMatchFileSnapshot(`../../../../${file}`);
  });

  it.each(ALL_ROUTES)('$method $path allows exactly the documented roles', async (route) => {
    for (const role of ROLES) {
      const status = await statusOf(route, logins[role]);
      const isAllowed = ROLES.indexOf(role) <= ROLES.indexOf(lowestRoleOf(route));
      expect([role, status === 403]).toEqual([role, !isAllowed]);
    }
    const isPublic = route.permission === 'public';
    expect((await statusOf(route, {})) === 401).toBe(!isPublic);
  });
});
