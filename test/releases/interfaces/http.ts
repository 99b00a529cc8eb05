// Lists the request and response fields of each HTTP route, by sending a sequence of requests.

import { type ApiEntry, apiEntry } from './api-entry.js';
import { fieldsOf } from './json.js';

/** A route as `METHOD /path/{name}`, and the request fields, including path parameters. */
export type Request = readonly [route: string, fields?: Readonly<Record<string, unknown>>];

export interface HttpTarget {
  /** The program's name in the interface list. */
  readonly program: string;
  readonly port: number;
  /** Empty if no token is required. */
  readonly token: string;
}

/** Rejected requests produce no entry. `last` is the previous response. */
export async function routeEntries(
  target: HttpTarget,
  requests: readonly (Request | ((last: unknown) => Request))[],
): Promise<ApiEntry[]> {
  const entries: ApiEntry[] = [];
  let last: unknown = null;
  for (const each of requests) {
    const [route, fields = {}] = typeof each === 'function' ? each(last) : each;
    const answer = await send(target, route, fields);
    if (answer === null) continue;
    last = answer;
    const takes = Object.keys(fields);
    entries.push(apiEntry(`${target.program} ${route}`, { takes, answers: fieldsOf(answer) }));
  }
  return entries;
}

async function send({ port, token }: HttpTarget, route: string, fields: object): Promise<unknown> {
  const [method = '', template = ''] = route.split(' ');
  const rest = new Map<string, unknown>(Object.entries(fields));
  const path = template.replace(/\{(\w+)\}/g, (_, name: string) => {
    const value = String(rest.get(name));
    rest.delete(name);
    return encodeURIComponent(value);
  });
  const isInQuery = method === 'GET' || rest.size === 0;
  const query = isInQuery && rest.size > 0 ? `?${new URLSearchParams(stringifyValues(rest))}` : '';
  const response = await fetch(`http://127.0.0.1:${port}${path}${query}`, {
    method,
    headers: token === '' ? {} : { authorization: `Bearer ${token}` },
    body: isInQuery ? null : JSON.stringify(Object.fromEntries(rest)),
  });
  const text = await response.text();
  if (!response.ok) {
    if (response.status !== 404) process.stderr.write(`${route}: ${response.status} ${text}`);
    return null;
  }
  return /json/.test(response.headers.get('content-type') ?? '') ? JSON.parse(text) : text;
}

function stringifyValues(fields: ReadonlyMap<string, unknown>): Record<string, string> {
  return Object.fromEntries([...fields].map(([name, value]) => [name, String(value)]));
}

interface Operation {
  readonly parameters?: readonly { name: string; required: boolean; schema: Schema }[];
  readonly requestBody?: { readonly content: Readonly<Record<string, { schema: Schema }>> };
}

interface Schema {
  readonly type?: string;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly required?: readonly string[];
}

export interface OpenApi {
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
}

/** The routes of an OpenAPI document, with their accepted and required fields. */
export function openApiEntries(program: string, { paths }: OpenApi): ApiEntry[] {
  return Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, { parameters = [], requestBody }]) => {
      const body = requestBody?.content['application/json']?.schema;
      const inBody = Object.entries(body?.properties ?? {});
      const needed = parameters.filter(({ required }) => required);
      return apiEntry(`${program} ${method.toUpperCase()} ${path}`, {
        takes: [
          ...parameters.map(({ name, schema }) => `${name}:${schema.type ?? 'any'}`),
          ...inBody.map(([name, { type }]) => `${name}:${type ?? 'any'}`),
        ],
        needs: [...needed.map(({ name }) => name), ...(body?.required ?? [])],
      });
    }),
  );
}

/** Lists the name, type and labels of each Prometheus metric, except the `nodejs_` metrics. */
export function metricEntries(program: string, text: string): ApiEntry[] {
  return [...text.matchAll(/^# TYPE (?!nodejs_)(\w+) (\w+)$/gm)].map(([, name = '', type = '']) => {
    const samples = [...text.matchAll(new RegExp(`^${name}(?:_\\w+)?(?:\\{(.*)\\})? `, 'gm'))];
    const labels = samples.flatMap(([, list = '']) =>
      [...list.matchAll(/(\w+)="/g)].map(([, label = '']) => label),
    );
    return apiEntry(`${program} metric ${name}`, {
      type,
      labels: samples.length > 0 ? labels : ['?'],
    });
  });
}
