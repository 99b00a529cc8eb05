// User management routes. These are ordinary ACL users; ACL SETUSER offers finer permissions.

import { z } from 'zod';
import { HttpError } from '../../platform/http/http.js';
import { json } from '../../service/response.js';
import { nameOf, ROLE_ACL_RULES, ROLES, roleOf } from '../access/roles.js';
import { type Route, route } from '../route.js';

const usernameSchema = z.string().regex(/^[^\s\0]+$/, 'expected a name without spaces');

export const userRoutes: readonly Route[] = [
  route(
    {
      method: 'GET',
      path: '/api/v1/users',
      permission: 'acl|list',
      summary: 'The users and their roles',
    },
    ({ server }) => ({
      users: server.access.users.all.map((user) => ({
        username: nameOf(user),
        role: roleOf(server, user),
        enabled: user.rules.enabled,
      })),
    }),
  ),
  route(
    {
      method: 'POST',
      path: '/api/v1/auth/register',
      permission: 'acl|setuser',
      success: 201,
      summary: 'Creates a user',
      input: z.object({
        username: usernameSchema,
        password: z.string().min(8),
        role: z.enum(ROLES).default('user'),
      }),
    },
    async ({ data, input, server }) => {
      const { username: name, password, role } = input;
      if (server.access.users.find(Buffer.from(name).latin1Slice()) !== undefined) {
        throw new HttpError(409, `the user ${name} already exists`);
      }
      await data.call('acl', 'setuser', name, 'on', `>${password}`, ...ROLE_ACL_RULES[role]);
      return json(201, { username: name, role });
    },
  ),
  route(
    {
      method: 'DELETE',
      path: '/api/v1/users/{username}',
      permission: 'acl|deluser',
      summary: 'Deletes a user and revokes their tokens',
      input: z.object({ username: usernameSchema }),
    },
    async ({ data, input }) => {
      if ((await data.call('acl', 'deluser', input.username)) === 1) return { success: true };
      throw new HttpError(404, `there is no user ${input.username}`);
    },
  ),
];
