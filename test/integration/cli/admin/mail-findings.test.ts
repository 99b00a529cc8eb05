// Doctor findings for queued mail when the SMTP nodes have failed.

import { afterAll, beforeAll, expect, it } from 'vitest';
import { JobQueue } from '../../../../src/client/jobs/jobs.js';
import { mailFindings } from '../../../../src/diagnostics/mail-findings.js';
import { SERVERS, type TestServer } from '../../client/jobs/test-store.js';

const PREFIX = 'mail:';

let server: TestServer;
beforeAll(async () => {
  server = await SERVERS[0]![1]();
});
afterAll(() => server.close());

async function findingTexts(): Promise<string[]> {
  return (await mailFindings(server.store, PREFIX)).map(({ what, advice }) => `${what}. ${advice}`);
}

/** `ms` is the time from now until the node counts as failed. */
async function registerNode(id: string, ms: number, facts = {}): Promise<void> {
  const record = `${Date.now() + ms} active start-1 ${JSON.stringify(facts)}`;
  await server.store.command('hset', `${PREFIX}{cluster}:nodes`, id, record);
}

it('when the last SMTP node has failed, doctor counts its leased mail and does not claim that others deliver it', async () => {
  const queue = new JobQueue(server.store, 'q', { prefix: PREFIX });
  for (let i = 0; i < 3; i++) await queue.enqueue({ payload: i });
  await queue.lease({ max: 1, leaseMs: 60_000 });
  // The lease holder is not a registered node, so it is assumed to deliver the other messages too.
  expect(await findingTexts()).toEqual([]);
  await registerNode('a', -1000);
  expect(await findingTexts()).toEqual([
    expect.stringMatching(/^3 messages in the mail queue, and no SMTP node in service/),
    expect.stringMatching(/^SMTP node a has failed/),
  ]);
  expect((await findingTexts())[1]).not.toContain('The other nodes deliver its mail');
  await registerNode('b', 60_000);
  expect(await findingTexts()).toEqual([
    expect.stringContaining('The other nodes deliver its mail'),
  ]);
  await registerNode('b', 60_000, { problems: ['its certificate has expired'] });
  expect((await findingTexts()).at(-1)).toMatch(/^SMTP node b: its certificate has expired\. Fix/);
  queue.close();
});
