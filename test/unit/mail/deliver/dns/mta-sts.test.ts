// A policy that was fetched once keeps applying while its refresh fails (RFC 8461, section 3.3).

import { describe, expect, it, vi } from 'vitest';
import { MtaSts } from '../../../../../src/mail/deliver/dns/mta-sts.js';
import type { DnsResolver } from '../../../../../src/mail/platform/dns.js';
import { silentLogger } from '../../../../../src/observe/logger.js';
import { systemClock } from '../../../../../src/platform/time/clock.js';

const HOUR_MS = 3_600_000;
const CACHED = { mode: 'enforce', mx: ['old.example.net'] };

function policyReply(mx: string) {
  const body = Buffer.from(`version: STSv1\nmode: enforce\nmx: ${mx}\nmax_age: 604800\n`);
  return { status: 200, headers: { 'content-type': 'text/plain' }, body };
}

/** A node that has fetched the policy of example.net. */
async function nodeWithPolicy() {
  const stored = new Map<unknown, unknown>();
  const command = async (name: string, key: unknown, value: unknown) =>
    name === 'get' ? (stored.get(key) ?? null) : stored.set(key, value);
  const resolveTxt = vi.fn(async () => [['v=STSv1; id=1']]);
  const resolver = { resolveTxt, resolve4: async () => ['192.0.2.1'] } as unknown as DnsResolver;
  const httpRequest = vi.fn(async () => policyReply('old.example.net'));
  let now = 0;
  const sts = new MtaSts(
    {
      store: { command },
      keyOf: (domain) => domain,
      dns: [],
      ca: undefined,
      port: 443,
      clock: { ...systemClock, now: () => now, monotonic: () => now },
      log: silentLogger,
    },
    { dns: { resolver: () => resolver, lookup: async () => [] }, httpRequest },
  );
  const policyAfter = (ms: number) => {
    now += ms;
    return sts.policyOf('example.net');
  };
  expect(await policyAfter(0)).toMatchObject(CACHED);
  return { resolveTxt, httpRequest, policyAfter };
}

describe.each([
  { cause: 'a new policy id', id: 2, ms: HOUR_MS },
  { cause: 'a day', id: 1, ms: 25 * HOUR_MS },
])('the refresh of an MTA-STS policy after $cause', ({ id, ms }) => {
  const changed = policyReply('new.example.net');

  it.each([
    ['is unreachable', () => Promise.reject(new Error('ECONNREFUSED'))],
    ['answers with an error', async () => ({ ...changed, status: 503 })],
    ['serves an invalid policy', async () => ({ ...changed, body: Buffer.from('mode: none') })],
  ])('keeps the cached policy while the host %s', async (_, fail) => {
    const { resolveTxt, httpRequest, policyAfter } = await nodeWithPolicy();
    resolveTxt.mockResolvedValue([[`v=STSv1; id=${id}`]]);
    httpRequest.mockImplementation(fail);
    expect(await policyAfter(ms)).toMatchObject(CACHED);
    expect(await policyAfter(HOUR_MS)).toMatchObject(CACHED);
    expect(httpRequest).toHaveBeenCalledTimes(3);
    httpRequest.mockResolvedValue(changed);
    expect(await policyAfter(HOUR_MS)).toMatchObject({ mx: ['new.example.net'] });
  });
});

it('the cached MTA-STS policy applies while the lookup of its TXT record fails', async () => {
  const { resolveTxt, policyAfter } = await nodeWithPolicy();
  resolveTxt.mockRejectedValue(new Error('ESERVFAIL'));
  expect(await policyAfter(HOUR_MS)).toMatchObject(CACHED);
  expect(resolveTxt).toHaveBeenCalledTimes(2);
});
