// A model of three store hosts with shared backup storage. Their data is a list of named writes.

import { CONFIG_IN_EFFECT } from '../../../src/base/config-status.js';
import type { LiveNode } from '../../../src/cli/deploy/cluster-probe.js';
import type { DataSummary, RestoreRecord } from '../../../src/cli/deploy/data-protocol.js';
import type {
  AgentCalls,
  DeployedRevision,
  DesiredNode,
} from '../../../src/cli/deploy/protocol.js';
import { formatDescription } from '../../../src/store/backup/description.js';
import type { TimedIndex } from '../../../src/store/backup/moment.js';
import { backupName, DESCRIPTION, SNAPSHOT } from '../../../src/store/backup/names.js';

export interface ModelData {
  readonly cluster: string;
  readonly writes: readonly string[];
  readonly last: TimedIndex;
  /** Restored data, whose node waits for all of its peers. */
  readonly isSeed?: boolean;
}

export class ModelHost {
  installed: DesiredNode | null = null;
  releases: string[] = [];
  deployed: DeployedRevision | null = null;
  record: RestoreRecord | null = null;
  data: ModelData | null = null;
  isRunning = false;

  get version(): string {
    return this.installed?.release.split('-')[0] ?? '';
  }
}

export class ModelSite {
  readonly hosts = [new ModelHost(), new ModelHost(), new ModelHost()];
  /** By folder, the oldest first. */
  readonly backups = new Map<string, ModelData>();
  /** What helios-cli returns on any host, by command line. */
  readonly cliResults = new Map<string, ReturnType<AgentCalls['runCli']>>();
  /** The number of changes to hosts after which the workstation loses its connections. */
  changesLeft = Infinity;
  #serial = 0;

  /** What clients can read; null without a quorum. */
  get served(): ModelData | null {
    const running = this.hosts.filter(({ isRunning }) => isRunning);
    const copies = running.flatMap(({ data }) => data ?? []);
    const hasQuorum = ({ cluster, isSeed }: ModelData): boolean =>
      isSeed
        ? running.length === this.hosts.length && copies.length === 1
        : copies.filter((copy) => copy.cluster === cluster).length > 1;
    return copies.sort((a, b) => b.last.index - a.last.index).find(hasQuorum) ?? null;
  }

  newClusterId(): string {
    const serial = String(++this.#serial);
    return `${serial.padStart(8, '0')}-0000-0000-0000-${serial.padStart(12, '0')}`;
  }

  newBackupName(): string {
    return backupName(Date.now(), Buffer.from(String(++this.#serial).padStart(6, '0'), 'hex'));
  }

  /** Empty nodes copy the served data, or form a cluster once all of them run. */
  start(host: ModelHost): void {
    host.isRunning = host.installed !== null;
    if (this.hosts.every(({ isRunning, data }) => isRunning && data === null))
      this.#replicate({
        cluster: this.newClusterId(),
        writes: [],
        last: { index: 1, time: Date.now() },
      });
    else if (this.served !== null) this.#replicate(this.served);
  }

  write(): void {
    if (this.served !== null) this.#replicate(withWrite(this.served));
  }

  backUp(): void {
    if (this.served !== null) this.backups.set(this.newBackupName(), this.served);
  }

  status({ isRunning, data, version }: ModelHost): LiveNode | Error {
    if (!isRunning) return new Error('connection refused');
    const fields = {
      raft_cluster_id: data?.cluster ?? '',
      raft_standing: data === null ? 'new' : 'member',
      raft_timeline: '',
      raft_feature_level: String(Math.min(...this.hosts.map(offeredLevel))),
      db0: `keys=${data?.writes.length ?? 0}`,
    };
    return {
      version,
      config: { ...CONFIG_IN_EFFECT, readAt: Date.now() },
      unready: data !== null && data.cluster === this.served?.cluster ? '' : 'no quorum',
      info: new Map(Object.entries(fields)),
    };
  }

  #replicate(data: ModelData): void {
    for (const host of this.hosts) {
      if (host.isRunning && (host.data ?? data).cluster === data.cluster)
        host.data = { ...data, isSeed: false };
    }
  }
}

function offeredLevel({ installed, version }: ModelHost): number {
  if (installed === null) return Infinity;
  const config = atob(installed.files['/etc/helios/atlasd.yaml']!);
  return Number(/^atlas\.max_feature_level: "?(\d+)/m.exec(config)?.[1] ?? version.split('.')[1]);
}

export function withWrite({ cluster, writes, last }: ModelData): ModelData {
  const index = last.index + 1;
  return {
    cluster,
    writes: [...writes, `${Number.parseInt(cluster, 10)}.${index}`],
    last: { index, time: Date.now() },
  };
}

export function summaryOf({ cluster, last }: ModelData): DataSummary {
  return { cluster, lastWrite: last, snapshotLevel: 0, damage: '', mayHideWrites: false };
}

/** The metadata has the real format. The snapshot is JSON. */
export function backupFilesOf(data: ModelData, made: number): Record<string, Buffer> {
  const snapshot = Buffer.from(JSON.stringify(data));
  const description = formatDescription({
    ...data.last,
    term: 1,
    through: data.last.index,
    bytes: snapshot.length,
    cluster: data.cluster,
    node: 'node-1',
    program: 'model',
    digest: '',
    made,
  });
  return { [SNAPSHOT]: snapshot, [DESCRIPTION]: description };
}
