// Listening on `::` where the kernel has no IPv6.

import { expect, it } from 'vitest';
import { listenOrExplain, withIpv4Fallback } from '../../../src/platform/network/listen.js';

async function openWithoutIpv6({ host }: { host: string }): Promise<string> {
  if (host.includes(':')) throw Object.assign(new Error('no IPv6'), { code: 'EAFNOSUPPORT' });
  return host;
}

it('falls back to IPv4 for all interfaces, but not for a specific address', async () => {
  const listen = (host: string) =>
    listenOrExplain(withIpv4Fallback(host, 25), 'SMTP', openWithoutIpv6);
  expect(await listen('::')).toBe('0.0.0.0');
  await expect(listen('::1')).rejects.toThrow('cannot listen on [::1]:25');
});
