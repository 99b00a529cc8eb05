// Connects the real `deploy` to a model site. It replaces ssh, the clock, client connections, the
// package, the loading of snapshots, and the libraries that `deploy` shares with other commands.

import childProcess from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname } from 'node:path';
import timers from 'node:timers/promises';
import { gzipSync } from 'node:zlib';
import { onTestFinished, vi } from 'vitest';
import { OperationalError } from '../../../src/base/errors.js';
import { configStatusFields } from '../../../src/base/reports/config-status.js';
import * as clients from '../../../src/cli/frame/node-client.js';
import { CliSession } from '../../../src/cli/frame/session.js';
import * as peers from '../../../src/cli/members/set-peers.js';
import type { MembershipGoal } from '../../../src/cli/members/set-peers-plan.js';
import * as findings from '../../../src/cli/monitoring/all-findings.js';
import * as restores from '../../../src/cli/restore/restore.js';
import * as coordination from '../../../src/client/coordination/cluster.js';
import * as ports from '../../../src/deploy/hosts/port-probe.js';
import { SERVICES } from '../../../src/deploy/hosts/protocol.js';
import * as releases from '../../../src/deploy/release/release.js';
import * as summaries from '../../../src/deploy/restore/data-summary.js';
import { QueueControl } from '../../../src/mail/queue/queue-control.js';
import * as ownPackage from '../../../src/platform/process.js';
import { restoredClusterId } from '../../../src/store/backup/lineage.js';
import { SNAPSHOT, storedName } from '../../../src/store/backup/names.js';
import { findBackupCovering } from '../../../src/store/backup/restorable.js';
import { pathIn, readWhole } from '../../../src/store/backup/target.js';
import * as boot from '../../../src/store/offline/restore.js';
import { atlasSettings } from '../../../src/store/settings/atlas-settings.js';
import { ModelSsh, probe } from './agent.js';
import { ModelClient } from './client.js';
import { DATA_FILE, type ModelData, summaryOf } from './data.js';
import type { ModelSite } from './site.js';

/** Every pause takes this long, which saves polls. */
const PAUSE_MS = 2_000;

export function putFile(path: string, contents: string | Buffer): void {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, contents);
}

/** Each program of the package contains only its version. */
export function installVersion(version: string): void {
  const programs = [...SERVICES, 'helios-cli'].map((name) => [`bin/${name}`, btoa(version)]);
  const files = {
    ...Object.fromEntries(programs),
    'package.json': btoa(`{"version":"${version}"}`),
  };
  class ModelRelease {
    readonly id = `${version}-model`;
    readonly version = version;
    readonly archive = async () => gzipSync(JSON.stringify(files)).toString('base64');
  }
  vi.spyOn(releases, 'PackedRelease').mockImplementation(ModelRelease as never);
}

/** Lasts until the end of the test. */
export function connectTo(site: ModelSite): void {
  const now = Math.ceil(Date.now() / 1_000) * 1_000;
  vi.useFakeTimers({ toFake: ['Date', 'performance', 'setInterval', 'clearInterval'], now });
  vi.spyOn(timers, 'setTimeout').mockImplementation(async (_, value) => {
    vi.advanceTimersByTime(PAUSE_MS);
    site.tick();
    return timers.setImmediate(value);
  });
  vi.spyOn(childProcess, 'spawn').mockImplementation(
    (_, args) => new ModelSsh(site.host((args as string[]).at(-2)!)) as never,
  );
  syncBuiltinESMExports();
  onTestFinished(() => {
    vi.restoreAllMocks();
    vi.useRealTimers();
    syncBuiltinESMExports();
  });
  const { readPackageFile } = ownPackage;
  vi.spyOn(ownPackage, 'readPackageFile').mockImplementation((path) =>
    path.endsWith('deploy-agent.cjs') ? '' : readPackageFile(path),
  );
  vi.spyOn(clients, 'NodeClient', 'get').mockReturnValue(ModelClient.bind(null, site) as never);
  vi.spyOn(peers, 'MembershipChange', 'get').mockReturnValue(ModelChange.bind(null, site) as never);
  vi.spyOn(ports, 'probePort').mockImplementation(async (...args) => probe(site, ...args));
  vi.spyOn(findings, 'allFindings').mockResolvedValue([]);
  connectMail(site);
  loadModelSnapshots(site);
}

class ModelChange {
  readonly run: () => Promise<void>;

  constructor(site: ModelSite, { hosts }: CliSession, goal: MembershipGoal) {
    this.run = async () => {
      const { members, leader } = site.clusterOf(site.host(hosts[0]!.host).store!)!;
      const wanted = goal.peers.map(({ id }) => id);
      for (const id of goal.mayAdd ? wanted : []) {
        const node = site.stores.find((each) => each.id === id);
        if (node === undefined || site.clusterOf(node)) throw new Error(`${id} cannot join`);
        members.set(id, node.settings.value(atlasSettings.raftRole));
        node.host.data = leader!.host.data;
        site.note(`add ${id}`);
      }
      for (const id of [...members.keys()].filter((it) => goal.mayRemove && !wanted.includes(it))) {
        members.delete(id);
        site.note(`remove ${id}`);
      }
    };
  }
}

function connectMail(site: ModelSite): void {
  const { heartbeats, restoredMail } = site;
  vi.spyOn(CliSession.prototype, 'store').mockImplementation(async () => {
    if (site.served === null) throw new Error('no quorum');
    return {} as never;
  });
  vi.spyOn(coordination, 'lookAtCluster').mockImplementation(async () => {
    const nodes = [...heartbeats].map(([id, { version, config, host, service }]) => {
      const facts = { version, ...configStatusFields(config) };
      return { id, isRunning: host.daemons.has(service), facts };
    });
    return { nodes } as never;
  });
  vi.spyOn(coordination, 'forgetNode').mockImplementation(async (_store, _namespace, id) => {
    if (site.daemons.includes(heartbeats.get(id)!)) return 'running' as never;
    return heartbeats.delete(id) ? 'removed' : 'unknown';
  });
  // An active message can be held only once its lease has expired.
  vi.spyOn(QueueControl.prototype, 'changeAll').mockImplementation(async () => {
    const { incoming, active, hold } = restoredMail;
    const expired = Math.min(active, 1);
    const counts = { hold: hold + incoming, incoming: expired, active: active - expired };
    return Object.assign(restoredMail, counts) as never;
  });
  vi.spyOn(QueueControl.prototype, 'counts').mockResolvedValue(restoredMail as never);
}

function loadModelSnapshots(site: ModelSite): void {
  vi.spyOn(restores, 'restoreData').mockImplementation(async (request) => {
    const { data, recipients } = await readSnapshot(request);
    const { moment, acceptOlder, dataDir } = request;
    const { writes, last } = data;
    const endsEarly = moment !== null && 'index' in moment && moment.index > last.index;
    if (endsEarly && !acceptOlder)
      throw new OperationalError('E_BACKUP', 'the log ends before --at');
    const cluster = restoredClusterId(site.newClusterId(), data.cluster);
    putFile(`${dataDir}/${DATA_FILE}`, JSON.stringify({ ...data, cluster, isSeed: true }));
    putFile(`${dataDir}/raft/vote`, cluster);
    const isGroup = site.slots.has(data.cluster);
    const keys = writes.length;
    return {
      contents: `${keys} keys`,
      lines: ['a detail'],
      isGroup,
      keys,
      last,
      endsEarly,
      recipients,
    };
  });
  vi.spyOn(summaries, 'summarizeData').mockImplementation(async ({ data }) =>
    summaryOf(readFileSync(`${data}/${DATA_FILE}`, 'utf8')),
  );
  vi.spyOn(boot, 'withRestoredData').mockImplementation(async (source, use) => {
    const { writes } = (await readSnapshot(source)).data;
    const keyspace = { size: writes.length, databases: [{ unorderedKeys: () => writes }] };
    return use({ keyspace } as never, {} as never);
  });
}

async function readSnapshot(
  source: Pick<boot.RestoreSource, 'from' | 'place' | 'moment' | 'cluster'>,
): Promise<{ data: ModelData; recipients: readonly string[] }> {
  const { from, place, moment, cluster } = source;
  if (existsSync(`${from}/${DATA_FILE}`))
    return { data: JSON.parse(readFileSync(`${from}/${DATA_FILE}`, 'utf8')), recipients: [] };
  const { folder, about } = await findBackupCovering(place!, moment, undefined, cluster);
  const { recipients = [] } = about;
  const bytes = await readWhole(place!, pathIn(folder, storedName(SNAPSHOT, recipients)));
  return { data: JSON.parse(String(bytes)), recipients };
}
