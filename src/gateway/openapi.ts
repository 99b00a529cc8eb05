// The OpenAPI 3.1 document of the routes.

import type { Route } from './route.js';
import { IGNORED_HEADER, schemaOf } from './unknown-fields.js';

type Json = Readonly<Record<string, unknown>>;

const ERROR_RESPONSE = {
  description: 'The request failed',
  content: {
    'application/json': {
      schema: {
        type: 'object',
        properties: { error: { type: 'string' } },
        required: ['error'],
      },
    },
  },
};

const HEADERS = {
  [IGNORED_HEADER]: {
    description:
      'Fields of the request that were ignored, with suggestions. Absent if all fields are known',
    schema: { type: 'string', examples: ['priorty (did you mean "priority"?)'] },
  },
};

export function openApi(routes: readonly Route[], version: string): Json {
  const paths: Record<string, Record<string, Json>> = {};
  for (const route of routes) {
    const methods = paths[route.path] ?? {};
    methods[route.method.toLowerCase()] = describeOperation(route);
    paths[route.path] = methods;
  }
  return {
    openapi: '3.1.0',
    info: { title: 'Helios', version },
    // Relative, since a proxy may serve it under another path.
    servers: [{ url: '.' }],
    paths,
    components: {
      securitySchemes: {
        token: { type: 'http', scheme: 'bearer' },
        password: { type: 'http', scheme: 'basic' },
      },
    },
  };
}

function describeOperation(route: Route): Json {
  const { path, summary, permission, success = 200 } = route;
  const schema = schemaOf(route);
  const properties = Object.entries(schema.properties ?? {});
  const isInPath = (name: string): boolean => path.includes(`{${name}}`);
  const others = properties.filter(([name]) => !isInPath(name));
  const hasBody = route.method === 'POST' || route.method === 'PUT';
  const required = schema.required ?? [];
  const parameters = (hasBody ? properties.filter(([name]) => isInPath(name)) : properties).map(
    ([name, type]) => ({
      name,
      in: isInPath(name) ? 'path' : 'query',
      schema: type,
      required: required.includes(name),
    }),
  );
  const isPublic = permission === 'public';
  return {
    summary,
    ...(isPublic ? { security: [] } : { security: [{ token: [] }, { password: [] }] }),
    ...(isPublic || permission === 'login'
      ? {}
      : { description: `For users who may run ${permission.toUpperCase()}.` }),
    ...(parameters.length === 0 ? {} : { parameters }),
    ...(hasBody && others.length > 0 ? { requestBody: describeBody(others, required) } : {}),
    responses: {
      [success]: { description: 'Done', ...(route.method === 'GET' && { headers: HEADERS }) },
      default: ERROR_RESPONSE,
    },
  };
}

function describeBody(
  fields: readonly (readonly [string, unknown])[],
  required: readonly string[],
): Json {
  const names = fields.map(([name]) => name).filter((name) => required.includes(name));
  const schema = {
    type: 'object',
    properties: Object.fromEntries(fields),
    additionalProperties: false,
    ...(names.length === 0 ? {} : { required: names }),
  };
  return { required: names.length > 0, content: { 'application/json': { schema } } };
}
