// Builds the dashboard URL that helios-cluster prints.

import { addressOf } from './cluster-plan.js';

const ANSWER_MS_MAX = 10_000;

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
    const answer = await fetch(`${page}api/v1/auth/code`, {
      method: 'POST',
      headers: { authorization: `Basic ${login}` },
      signal: AbortSignal.timeout(ANSWER_MS_MAX),
    });
    // An existing data directory may have a different password. The page then prompts for it.
    if (!answer.ok) return page;
    const { code } = (await answer.json()) as { code: string };
    return `${page}#code=${code}`;
  } catch {
    return page;
  }
}
