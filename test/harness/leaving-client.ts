// HTTP clients that disconnect in the middle of a request, for every route of the API.

import { once } from 'node:events';
import { connect } from 'node:net';
import { z } from 'zod';
import type { Route } from '../../src/gateway/route.js';
import { sleep } from './waiting.js';

interface Schema {
  readonly type?: string;
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly required?: readonly string[];
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly items?: Schema;
}

/** The name of every key, queue and other object in the requests. */
export const NAME = 'left';
/** Optional fields that make a request wait, and fields that need a certain form. */
const FIELDS: Readonly<Record<string, unknown>> = {
  wait_ms: 60_000,
  lease_id: `1.i0.${NAME}`,
  value: NAME,
};

function valueFor({ type, enum: choices, minimum = 1, items = {}, ...rest }: Schema): unknown {
  if (choices !== undefined) return choices[0];
  if (type === 'integer' || type === 'number') return Math.max(1, minimum);
  if (type === 'boolean') return true;
  if (type === 'array') return [valueFor(items)];
  if (type !== 'object') return NAME;
  const { properties = {}, required = [] } = rest;
  const names = Object.keys(properties).filter((name) => required.includes(name) || name in FIELDS);
  return Object.fromEntries(
    names.map((name) => [name, FIELDS[name] ?? valueFor(properties[name]!)]),
  );
}

/** The bytes of a request with the simplest input that fits the route's schema. */
export function requestText({ method, path, input }: Route): string {
  const schema = z.toJSONSchema(input, { io: 'input', unrepresentable: 'any' }) as Schema;
  const all = Object.entries(valueFor(schema) as Record<string, string>);
  const fields = Object.fromEntries(all.filter(([name]) => !path.includes(`{${name}}`)));
  const query = method === 'GET' ? `?${new URLSearchParams(fields)}` : '';
  const body = method === 'GET' ? '' : JSON.stringify(fields);
  const head = `Host: 127.0.0.1\r\nContent-Length: ${body.length}`;
  return `${method} ${path.replace(/\{\w+\}/g, NAME)}${query} HTTP/1.1\r\n${head}\r\n\r\n${body}`;
}

/** Sends `text`, and disconnects after `ms` or at the first byte of a response. */
export async function sendAndLeave(port: number, text: string, ms: number): Promise<void> {
  const socket = connect(port, '127.0.0.1').on('error', () => {});
  await new Promise((resolve) => socket.write(text, resolve));
  if (ms > 0) await Promise.race([sleep(ms), once(socket, 'data')]);
  socket.destroy();
}
