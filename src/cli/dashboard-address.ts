// Builds the dashboard URL that helios-cluster prints.

import { httpRequest } from '../platform/http-client.js';
import { addressOf } from './cluster-plan.js';

const TIMEOUT_MS = 10_000;

export interface DashboardPlan {
  readonly host: string;
  readonly atlas: readonly { readonly httpPort: number }[];
  /** Empty if the cluster has no password. */
  readonly password: string;
}

/** If the cluster has a password, the URL includes a one-time login code. */
export async function dashboardAddress({ host, atlas, password }: DashboardPlan): Promise<string> {
  const page = `http://${addressOf(host, atlas[0]!.httpPort)}/`;
  if (password === '') return page;
  const login = Buffer.from(`default:${password}`).toString('base64');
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
