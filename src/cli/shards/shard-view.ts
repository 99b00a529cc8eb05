// Discovers the shards through any node, and keeps a connection to each.

import { hasErrorCode, isUnsupported } from '../../base/protocol/error-replies.js';
import { parseInfo } from '../../base/protocol/info-reply.js';
import { parseSlots } from '../../base/protocol/key-slot.js';
import { parseEndpoint } from '../../config/endpoint.js';
import { InvalidValue } from '../../config/problem.js';
import { type InfoFields, infoOf, keysIn, numberIn } from '../../diagnostics/cluster-view.js';
import type { MigrationStatus } from '../../diagnostics/slot-findings.js';
import { CliError, UnreachableError } from '../frame/errors.js';
import { type CommandWords, type NodeAddress, NodeClient } from '../frame/node-client.js';
import { recordsOf } from '../frame/replies.js';
import type { CliSession } from '../frame/session.js';
import type { CliCall } from '../frame/subcommand.js';

export interface ShardView {
  readonly id: string;
  /** Sorted in ascending order. */
  readonly slots: readonly number[];
  /** The members' client addresses, `host:port`. */
  readonly members: readonly string[];
}

/** Commands that use keys of several slots. */
export interface CrossSlotUsage {
  /** The command name. For a script, it includes the start of the source or the SHA. */
  readonly name: string;
  readonly count: number;
  /** The keys of one sample call. */
  readonly keys: readonly string[];
  /** The age of the most recent call. Infinity if only members of 0.13.0 have seen it. */
  readonly secondsAgo: number;
}

type CrossingRow = readonly [name: string, count: number, key: string, key: string, age?: number];

export interface ShardUsage {
  readonly keys: number;
  /** Memory use of the largest member, in bytes. */
  readonly memory: number;
  /** Seconds of CPU time that its busiest member has used. */
  readonly cpu: number;
}

const CONNECT_TIMEOUT_MS = 2_000;
/** How long a member may take to reach a quorum before the next member is asked. */
const SYNC_TIMEOUT_MS = 5_000;

/** The fields of each line of GROUPS LIST or MOVES. */
export async function askAboutShards(
  session: CliSession,
  what: 'LIST' | 'MOVES',
): Promise<readonly Readonly<Record<string, string>>[]> {
  try {
    return recordsOf(await session.ask(['GROUPS', what]));
  } catch (error) {
    if (isUnsupported(error)) return [];
    if (hasErrorCode(error, 'NOPERM') && (await isUnsharded(session))) return [];
    throw error;
  }
}

/** For users who may run INFO but not GROUPS, such as those with the role `readonly`. */
export async function isUnsharded(session: CliSession): Promise<boolean> {
  const info = parseInfo(await session.ask(['INFO', 'cluster']).catch(() => ''));
  return info.cluster_enabled === '0' || info.helios_sharded === '0';
}

/** The short form of a shard ID. */
export function shortId(id: string): string {
  return id.slice(0, 8);
}

/** Throws UnreachableError. */
export function addressOf(text: string): NodeAddress {
  const at = parseEndpoint(text, false);
  if (at instanceof InvalidValue)
    throw new UnreachableError(`${text} is not a valid address`, false);
  return at;
}

/** Lists the shards, starting with the connected shard. Empty if the cluster is unsharded. */
export async function listShards(session: CliSession): Promise<readonly ShardView[]> {
  return (await askAboutShards(session, 'LIST')).map((fields) => {
    const { id = '', slots = '', members = '' } = fields;
    return { id, slots: parseSlots(slots) ?? [], members: members.split(',') };
  });
}

/** Finds a shard by id prefix or by a member's address. */
export function findShard(shards: readonly ShardView[], name: string): ShardView {
  const found = shards.filter(({ id, members }) => id.startsWith(name) || members.includes(name));
  if (found.length === 1) return found[0]!;
  const why = found.length === 0 ? 'there is no shard' : 'more than one shard matches';
  throw new CliError(`${why} ${name}; "shards" lists them`);
}

/** What the handler of a `shards` subcommand receives. */
export interface ShardContext extends CliCall {
  readonly clients: ShardClients;
  /** Empty if the cluster is unsharded. */
  readonly all: readonly ShardView[];
}

export class ShardClients {
  readonly #session: CliSession;
  readonly #clients = new Map<string, NodeClient>();
  /** By shard id: the member that answered last. Its later answers cannot be older. */
  readonly #usedMembers = new Map<string, string>();

  constructor(session: CliSession) {
    this.#session = session;
  }

  /** Collects cross-slot command statistics from the reachable members of an unsharded cluster. */
  async crossings(): Promise<readonly CrossSlotUsage[]> {
    const found = new Map<string, CrossSlotUsage>();
    for (const { resp = '' } of recordsOf(await this.#session.ask(['RAFT.LISTPEERS']))) {
      const client = await this.#clientAt(resp).catch(() => null);
      const seen = (await client?.ask(['GROUPS', 'CROSSSLOT']).catch(() => [])) ?? [];
      for (const [name, count, first, second, age = Infinity] of seen as readonly CrossingRow[]) {
        const before = found.get(name);
        found.set(name, {
          name,
          count: count + (before?.count ?? 0),
          keys: [first, second],
          secondsAgo: Math.min(age, before?.secondsAgo ?? Infinity),
        });
      }
    }
    return [...found.values()].sort((a, b) => b.count - a.count);
  }

  /** Sends a command to a reachable member of the shard, if possible always the same. */
  async ask(shard: ShardView, words: CommandWords): Promise<unknown> {
    return (await this.#clientForShard(shard)).ask(words);
  }

  /**
   * Waits until a member has all of the shard's committed state, and directs the following commands
   * to that member.
   */
  async synchronize(shard: ShardView): Promise<void> {
    const members = this.#membersOf(shard);
    const failures: string[] = [];
    for (const member of members) {
      try {
        await this.#synchronizeAt(shard, member, member === members.at(-1));
        this.#usedMembers.set(shard.id, member);
        return;
      } catch (error) {
        failures.push((error as Error).message);
        this.#clients.get(member)?.close();
        this.#clients.delete(member);
      }
    }
    throw new UnreachableError(`shard ${shortId(shard.id)}: ${failures.join('; ')}`, false);
  }

  async #synchronizeAt({ id }: ShardView, member: string, isLast: boolean): Promise<void> {
    const client = await this.#clientAt(member);
    try {
      await client.ask(['GROUPS', 'SYNC'], isLast ? undefined : SYNC_TIMEOUT_MS);
    } catch (error) {
      // An ACL may deny the command. Then only the same member is trusted.
      if (!hasErrorCode(error, 'NOPERM')) throw error;
      if ((this.#usedMembers.get(id) ?? member) !== member)
        throw new Error(`${member} cannot confirm that it is up to date`);
    }
  }

  /** Tells `shard` to remove the shard `id`, if it still lists that shard. */
  async forget(shard: ShardView, id: string, withinMs: number): Promise<void> {
    const client = await this.#clientForShard(shard);
    const known = recordsOf(await client.ask(['GROUPS', 'LIST']));
    // Another shard may have taken over the address of a lost shard.
    if (known[0]?.id !== shard.id || !known.some((each) => each.id === id)) return;
    await client.ask(['GROUPS', 'REMOVE', id], withinMs);
  }

  /** Asks a shard for its own slots, because other shards learn of migrations with a delay. */
  async slotsOf(shard: ShardView): Promise<readonly number[]> {
    const known = recordsOf(await this.ask(shard, ['GROUPS', 'LIST']));
    const selfRecord = known.find(({ self }) => self === 'yes');
    if (selfRecord?.id !== shard.id) {
      throw new UnreachableError(`another shard has the address of ${shard.id.slice(0, 8)}`, false);
    }
    return parseSlots(selfRecord.slots ?? '') ?? [];
  }

  async migrationsOf(shard: ShardView): Promise<readonly MigrationStatus[]> {
    return recordsOf(await this.ask(shard, ['GROUPS', 'MOVES']));
  }

  /** A member that lags may not know a migration yet, and that would look like a cancelled one. */
  currentMigrationsOf(shard: ShardView): Promise<readonly MigrationStatus[]> {
    return this.#readCurrent(shard, () => this.migrationsOf(shard));
  }

  currentSlotsOf(shard: ShardView): Promise<readonly number[]> {
    return this.#readCurrent(shard, () => this.slotsOf(shard));
  }

  async #readCurrent<T>(shard: ShardView, read: () => Promise<T>): Promise<T> {
    await this.synchronize(shard);
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof UnreachableError)) throw error;
      // The member has failed between the two commands.
      await this.synchronize(shard);
      return read();
    }
  }

  /** Why a shard cancelled a migration by itself. Empty if an operator cancelled it. */
  async cancelReason(shard: ShardView, number: number): Promise<string> {
    // Only the member that was leader at the time knows the reason.
    for (const member of shard.members) {
      const client = await this.#clientAt(member).catch(() => null);
      const status = await client?.ask(['GROUPS', 'STATUS']).catch(() => '');
      const [, attempt, reason = ''] = /^cancelled=(\d+) reason=(.*)$/m.exec(String(status)) ?? [];
      if (Number(attempt) >= number) return reason;
    }
    return '';
  }

  async useOf(shard: ShardView): Promise<ShardUsage> {
    const infos = await Promise.all(
      shard.members.map(async (member) => {
        const client = await this.#clientAt(member).catch(() => null);
        return client === null ? null : infoOf(await client.ask(['INFO']));
      }),
    );
    const known = infos.filter((info): info is InfoFields => info !== null);
    const most = (read: (info: InfoFields) => number): number => Math.max(0, ...known.map(read));
    return {
      keys: most(keysIn),
      memory: most((info) => numberIn(info, 'used_memory')),
      cpu: most((info) => numberIn(info, 'used_cpu_user') + numberIn(info, 'used_cpu_sys')),
    };
  }

  close(): void {
    for (const client of this.#clients.values()) client.close();
  }

  #membersOf({ id, members }: ShardView): readonly string[] {
    const used = this.#usedMembers.get(id);
    return used === undefined ? members : [used, ...members.filter((each) => each !== used)];
  }

  async #clientForShard(shard: ShardView): Promise<NodeClient> {
    const { id } = shard;
    const failures: string[] = [];
    for (const member of this.#membersOf(shard)) {
      try {
        const client = await this.#clientAt(member);
        this.#usedMembers.set(id, member);
        return client;
      } catch (error) {
        failures.push((error as Error).message);
      }
    }
    throw new UnreachableError(`shard ${id.slice(0, 8)}: ${failures.join('; ')}`, false);
  }

  async #clientAt(address: string): Promise<NodeClient> {
    const known = this.#clients.get(address);
    if (known !== undefined) return known;
    const client = new NodeClient(addressOf(address), this.#session.access, CONNECT_TIMEOUT_MS);
    await client.connect();
    this.#clients.set(address, client);
    return client;
  }
}
