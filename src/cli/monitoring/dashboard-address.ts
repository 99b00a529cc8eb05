// Builds the dashboard URL that helios-cluster and helios-cli print.

import { httpRequest } from '../../platform/http/http-client.js';

const TIMEOUT_MS = 10_000;

/** If there is a password, the URL includes a one-time login code. */
export async function withLoginCode(page: string, user: string, password: string): Promise<string> {
  if (password === '') return page;
  const login = Buffer.from(`${user}:${password}`).toString('base64');
  try {
    const { status, body } = await httpRequest(new URL('api/v1/auth/code', page), {
      method: 'POST',
      headers: { authorization: `Basic ${login}` },
      timeoutMs: TIMEOUT_MS,
    });
    // An existing data directory may have a different password. The page then prompts for it.
    if (status >= 300) return page;
    const { code } = JSON.parse(body.toString()) as { code: string };
    return `${page}#code=${code}`;
  } catch {
    return page;
  }
}
