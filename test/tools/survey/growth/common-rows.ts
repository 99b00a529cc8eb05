// Builds the kinds of small call that most states have.

import { strict as assert } from 'node:assert';
import { httpPort } from '../../../harness/http-api.js';
import type { SmallCall } from './state.js';

/**
 * One command, whose words are separated by spaces. `$n` stands for the number of the call. The
 * reply, as text, must match `expected`.
 */
export function command(line: string, expected: RegExp): SmallCall<unknown> {
  return {
    interface: 'RESP',
    feature: line,
    async call({ redis }, number) {
      const [name, ...args] = line.replaceAll('$n', String(number)).split(' ');
      assert.match(String(await redis.call(name!, ...args)), expected);
    },
  };
}

/** A GET request whose JSON must match `expected`. */
export function get(
  kind: 'HTTP' | 'dashboard',
  path: string,
  expected: RegExp,
): SmallCall<unknown> {
  return {
    interface: kind,
    feature: `GET ${path}`,
    calls: 50,
    call: async (site) => assert.match(JSON.stringify(await site.http('GET', path)), expected),
  };
}

/** What applications and monitoring ask of a store, whatever it holds. */
export const EVERYDAY_CALLS: readonly SmallCall<unknown>[] = [
  command('SET key $n', /OK/),
  { ...command('INFO', /connected_clients/), calls: 50 },
  {
    interface: 'HTTP',
    feature: 'GET /metrics',
    calls: 50,
    async call({ server }) {
      const response = await fetch(`http://127.0.0.1:${httpPort(server)}/metrics`);
      assert.match(await response.text(), /connected_clients/);
    },
  },
];
