// The DNS reports that readers without the secret find in the store.

import { expect, it } from 'vitest';
import type { JobStore } from '../../../../src/client/jobs/store.js';
import type { DnsReport } from '../../../../src/mail/list-types.js';
import { ListSummaries } from '../../../../src/mail/lists/summaries.js';

it.each(['DKIM', 'DMARC', 'SPF', 'PTR', 'MX'] as const)(
  'reads a stored report with a check of %s',
  async (record) => {
    const report: DnsReport = {
      at: 1,
      checks: [{ record, subject: 'example.org', status: 'missing', detail: '', publish: '' }],
    };
    const store = { command: async () => [JSON.stringify(report)] } as unknown as JobStore;
    expect(await new ListSummaries(store, 'ns:').reports(['example.org'])).toEqual([report]);
  },
);
