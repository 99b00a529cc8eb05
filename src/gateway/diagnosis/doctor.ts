// Runs doctor's checks on a node. All callers share one cached poll of the members. The checks of
// the products read keys, so they run as the caller.

import type { InfoName } from '../../base/protocol/info-names.js';
import type { JobStore } from '../../client/jobs/store.js';
import {
  type InfoFields,
  listIn,
  type MemberView,
  numberIn,
} from '../../diagnostics/cluster-view.js';
import { diagnose, type ProductChecks } from '../../diagnostics/diagnose.js';
import { failureTolerance, isReplicating } from '../../diagnostics/failures.js';
import type { Finding } from '../../diagnostics/findings.js';
import { stateOf } from '../../diagnostics/member-views.js';
import { REPLY_TIMEOUT_MS } from '../../diagnostics/survey.js';
import { within } from '../../platform/time/deadline.js';
import type { User } from '../../store/machine/acl/users.js';
import type { RespServer } from '../../store/server/connection/resp-server.js';
import { mayRun } from '../access/roles.js';
import { CachedValue } from '../cached-value.js';
import { InternalClient } from '../internal-client.js';
import type { ClusterDiagnosis, DiagnosedShard, MemberResources } from './diagnosis-types.js';
import { type AskMember, replyTexts } from './member-link.js';
import { checkSlots, type PolledCluster, type PolledShard, pollCluster } from './survey.js';

/** The largest fraction of time to spend polling the members. */
const DUTY_CYCLE = 0.25;
/** Caps the cache TTL, which would otherwise grow when an unresponsive member slows the poll. */
const MEMBERS_TTL_MS_MAX = 2000;

export class Doctor {
  readonly #server: RespServer;
  readonly #products: readonly ProductChecks[];
  readonly #client: InternalClient;
  readonly #cluster: CachedValue<PolledCluster>;
  readonly #slotFindings: CachedValue<readonly Finding[]>;

  constructor(server: RespServer, products: readonly ProductChecks[]) {
    this.#server = server;
    this.#products = products;
    this.#client = new InternalClient(server);
    const askSelf: AskMember = (...words) => this.#client.call(...words).then(replyTexts);
    this.#cluster = new CachedValue(server.clock, () => pollCluster(server, askSelf), {
      dutyCycle: DUTY_CYCLE,
      maxTtlMs: MEMBERS_TTL_MS_MAX,
      version: () => server.group.leaderId,
    });
    this.#slotFindings = new CachedValue(server.clock, () => checkSlots(server), {
      dutyCycle: DUTY_CYCLE,
      version: () => server.group.leaderId,
    });
  }

  /** `store` runs commands as `user`. */
  async diagnose(user: User, store: JobStore, namespace: string): Promise<ClusterDiagnosis> {
    const [{ shards, askedAt }, slotFindings] = await Promise.all([
      this.#cluster.get(),
      this.#slotFindings.get(),
    ]);
    const bounded: JobStore = {
      ...store,
      command: (...words) => within(this.#server.clock, store.command(...words), REPLY_TIMEOUT_MS),
    };
    const { view } = shards[0]!;
    const reports = await Promise.all(
      this.#products.map(async (product) => {
        const [findings, figures] = await Promise.all([
          product.findings(async () => bounded, view, namespace),
          view.leader === '' ? null : product.figures(bounded, namespace),
        ]);
        return { name: product.name, findings, figures };
      }),
    );
    const products = reports.flatMap(({ findings }) => findings);
    // The same permissions as in helios-cli.
    const ifAllowed = (command: string, findings: readonly Finding[]): readonly Finding[] =>
      mayRun(this.#server, user, command) ? findings : withoutDetails(findings, command);
    const slots = ifAllowed('groups|moves', slotFindings);
    return {
      shards: shards.map((shard, at) => {
        const shardStatus = ifAllowed('groups|status', shard.shardStatus);
        const others = at === 0 ? { products, slots, shardStatus } : { shardStatus };
        const isReachable = shard.view.members.some(({ info }) => info !== null);
        return describeShard(
          shard,
          isReachable ? diagnose(shard.view, others) : [unavailable(shard)],
        );
      }),
      ...Object.fromEntries(reports.map(({ name, figures }) => [name, figures])),
      age_ms: Math.round(this.#server.clock.monotonic() - askedAt),
    };
  }

  close(): void {
    this.#client.disconnect();
  }
}

/** Omitting the findings altogether would tell the user that the cluster is healthy. */
export function withoutDetails(findings: readonly Finding[], command: string): Finding[] {
  if (findings.length === 0) return [];
  return [
    {
      level: findings.some(({ level }) => level === 'problem') ? 'problem' : 'warning',
      member: '',
      what: 'a check of the shards failed, and you may not see its details',
      advice: `Log in as a user who may run ${command.replace('|', ' ').toUpperCase()}.`,
    },
  ];
}

/** The shard may be healthy behind a network partition, so the advice on lost quorums is unsafe. */
function unavailable({ view }: PolledShard): Finding {
  return {
    level: 'problem',
    member: '',
    what: `the shard is unavailable: ${view.members[0]?.problem}`,
    advice: 'Start its members, and check that the shards can reach each other.',
  };
}

function describeShard(
  { id, slots, view }: PolledShard,
  findings: readonly Finding[],
): DiagnosedShard {
  const { members, leader } = view;
  const lost = new Map(members.map((member) => [member.id, disconnectedPeers(member)]));
  const lacks = (from: MemberView, to: MemberView): boolean =>
    lost.get(from.id)!.includes(to.id) || (from.id === leader && !isReplicating(to));
  return {
    id,
    slots,
    leader,
    failure_tolerance: failureTolerance(members),
    backup: latestBackup(members),
    members: members.map((member) => ({
      id: member.id,
      zone: member.zone,
      state: stateOf(member),
      is_voter: member.role !== 'learner',
      is_replicating: isReplicating(member),
      lag: leader === '' ? null : member.lag,
      broken_links: members
        .filter((other) => lacks(member, other) || lacks(other, member))
        .map((other) => other.id),
      resources: member.info?.has('used_memory') ? resourcesOf(member.info) : null,
    })),
    findings,
  };
}

function disconnectedPeers({ info }: MemberView): string[] {
  return listIn(info, 'raft_peer').flatMap(
    (text) => /^id=([^,]*),.*,connected=false/.exec(text)?.[1] ?? [],
  );
}

function resourcesOf(info: InfoFields): MemberResources {
  const read = (name: InfoName): number => numberIn(info, name);
  const limits = [read('maxmemory'), read('memory_hard_limit')].filter((limit) => limit > 0);
  const free = read('helios_disk_free_bytes');
  return {
    memory: read('used_memory_dataset'),
    memory_limit: limits.length === 0 ? 0 : Math.min(...limits),
    disk: read('aof_current_size') + read('log_history_size') + read('value_file_bytes'),
    disk_free: free < 0 ? null : free,
    external: read('external_bytes'),
    external_limit: read('disk_hard_limit'),
  };
}

function latestBackup(members: readonly MemberView[]): DiagnosedShard['backup'] {
  const infos = members.map(({ info }) => info).filter((info) => info?.has('backup_age_seconds'));
  if (infos.length === 0) return null;
  const ages = infos.map((info) => numberIn(info, 'backup_age_seconds')).filter((age) => age >= 0);
  return {
    age_seconds: ages.length === 0 ? null : Math.min(...ages),
    overdue: infos.some((info) => numberIn(info, 'backup_overdue') === 1),
    is_restorable: !infos.some((info) => info?.get('backup_restore_problem')),
  };
}
