// Connects the real `deploy` to a model site. It replaces ssh, the client connections, the package
// and the loading of snapshots. The survey, plans, choice of backups and rollout are real.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { vi } from 'vitest';
import * as findings from '../../../src/cli/admin/all-findings.js';
import type { CliSession } from '../../../src/cli/admin/session.js';
import { ClusterProbe } from '../../../src/cli/deploy/cluster-probe.js';
import * as summaries from '../../../src/cli/deploy/data-summary.js';
import { HostLink } from '../../../src/cli/deploy/host-link.js';
import * as network from '../../../src/cli/deploy/network-check.js';
import * as releases from '../../../src/cli/deploy/release.js';
import * as runs from '../../../src/cli/deploy/run.js';
import { ShardLinks } from '../../../src/cli/deploy/shard-links.js';
import * as restores from '../../../src/cli/restore/restore.js';
import { listedMember } from '../../../src/diagnostics/member-views.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import { restoredClusterId } from '../../../src/store/backup/lineage.js';
import { SNAPSHOT } from '../../../src/store/backup/names.js';
import { findBackupCovering } from '../../../src/store/backup/restorable.js';
import { pathIn, readWhole } from '../../../src/store/backup/target.js';
import * as boot from '../../../src/store/replica/boot/restore.js';
import { linkTo } from './agent.js';
import { type ModelData, type ModelSite, summaryOf } from './hosts.js';

export const ADDRESSES = ['a.invalid', 'b.invalid', 'c.invalid'];

export function installVersion(version: string): void {
  class ModelRelease {
    readonly id = `${version}-model`;
    readonly version = version;
    readonly archive = async () => '';
  }
  vi.spyOn(releases, 'PackedRelease').mockImplementation(ModelRelease as never);
}

export function connectTo(site: ModelSite): void {
  const hostAt = (address: string) => site.hosts[ADDRESSES.indexOf(address)]!;
  const session = { ask: async () => [], store: async () => ({}) } as unknown as CliSession;
  const probe = ClusterProbe.prototype;
  vi.spyOn(HostLink, 'open').mockImplementation(async (login) => linkTo(site, hostAt(login)));
  vi.spyOn(probe, 'use').mockImplementation((_, action) => action(session));
  vi.spyOn(probe, 'statusOrError').mockImplementation(async ({ host }) =>
    site.status(hostAt(host)),
  );
  vi.spyOn(probe, 'isServing').mockImplementation(async () => site.served !== null);
  vi.spyOn(probe, 'hasOnlyBookkeeping').mockResolvedValue(false);
  vi.spyOn(probe, 'view').mockImplementation(async () => ({
    members: site.hosts.map(({ isRunning }, at) =>
      listedMember({
        id: `node-${at + 1}`,
        role: 'voter',
        connected: isRunning ? 'yes' : 'no',
        lag: '0',
      }),
    ),
    leader: site.served === null ? '' : 'node-1',
    term: 1,
    at: 0,
  }));
  // The model settles at once, so waiting would change nothing.
  vi.spyOn(runs, 'waitOut').mockImplementation((_context, _subject, _ms, obstacle) => obstacle());
  vi.spyOn(network, 'checkNetwork').mockResolvedValue();
  vi.spyOn(findings, 'allFindings').mockResolvedValue([]);
  vi.spyOn(ShardLinks.prototype, 'claimSlots').mockResolvedValue();
  const noMail = { incoming: 0, active: 0, deferred: 0, hold: 0 };
  vi.spyOn(QueueControl.prototype, 'changeAll').mockResolvedValue(0 as never);
  vi.spyOn(QueueControl.prototype, 'counts').mockResolvedValue(noMail as never);
  loadModelSnapshots(site);
}

function loadModelSnapshots(site: ModelSite): void {
  vi.spyOn(restores, 'restoreData').mockImplementation(async (request) => {
    const { writes, last, cluster: source } = await readSnapshot(request);
    const cluster = restoredClusterId(site.newClusterId(), source);
    mkdirSync(request.dataDir, { recursive: true });
    writeFileSync(
      `${request.dataDir}/data`,
      JSON.stringify({ cluster, writes, last, isSeed: true }),
    );
    return {
      contents: '',
      lines: [],
      isGroup: false,
      keys: writes.length,
      last,
      endsEarly: false,
      recipients: [],
    };
  });
  vi.spyOn(summaries, 'summarizeData').mockImplementation(async ({ data }) =>
    summaryOf(JSON.parse(readFileSync(`${data}/data`, 'utf8'))),
  );
  vi.spyOn(boot, 'withRestoredData').mockImplementation(async (source, use) => {
    const { writes } = await readSnapshot(source);
    const keyspace = { size: writes.length, databases: [{ unorderedKeys: () => writes }] };
    return use({ keyspace } as never, {} as never);
  });
}

async function readSnapshot({
  place,
  moment,
  cluster,
}: Pick<boot.RestoreSource, 'place' | 'moment' | 'cluster'>): Promise<ModelData> {
  const { folder } = await findBackupCovering(place!, moment, undefined, cluster);
  return JSON.parse(String(await readWhole(place!, pathIn(folder, SNAPSHOT))));
}
