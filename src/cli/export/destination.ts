// The Redis or Valkey server that receives an export. Every write names a key of the part.

import type { KeyPart } from '../../store/keyspace/key-part.js';
import { isPortableDump } from '../../store/storage/rdb/dump.js';
import { CliError } from '../frame/errors.js';
import type { CommandWords } from '../frame/node-client.js';
import { type DumpedPage, dumpPage, inDatabase, keysIn } from '../import/key-scan.js';
import { decodeDump, PIECE_BYTES, pieceCommands } from '../import/large-values.js';
import { Primaries } from '../import/primaries.js';
import type { LocatedServer } from '../import/server-url.js';
import type { Source } from '../import/source.js';
import { bytesOf } from '../import/target.js';

const SCAN_COUNT = 1_000;
const REPLICA_WAIT_MS = 30_000;

export class ExportDestination {
  readonly name: string;
  readonly server: Source;
  /** With the number that the database has on this server. */
  readonly part: KeyPart;
  readonly #primaries: Primaries;

  private constructor(name: string, primaries: Primaries, part: KeyPart) {
    this.name = `${name}/${part.db}`;
    this.server = primaries.sources[0]!;
    this.part = part;
    this.#primaries = primaries;
  }

  static async connect(located: LocatedServer, part: KeyPart): Promise<ExportDestination> {
    const { at, access, sentinels, name } = located;
    const primaries = await Primaries.discover(at, access, sentinels);
    if (!primaries.isCluster) return new ExportDestination(name, primaries, part);
    throw new CliError(`${name} is a Redis Cluster: an export needs a standalone server`);
  }

  keys(): AsyncGenerator<readonly Buffer[]> {
    return keysIn(this.server, this.part.db, this.part.prefixes, SCAN_COUNT);
  }

  read(keys: readonly Buffer[]): Promise<DumpedPage> {
    return dumpPage(this.server, this.part.db, keys, 'PEXPIRETIME');
  }

  /** Sends all commands again after a lost connection. */
  askAll(commands: readonly CommandWords[]): Promise<readonly unknown[]> {
    return inDatabase(this.server, this.part.db, (client) => client.askAll(commands));
  }

  async write(page: DumpedPage): Promise<void> {
    await this.askAll(page.flatMap((dumped) => [...commandsOf(dumped)]));
  }

  /** The bytes that fit below `maxmemory`. Beyond it, the server would evict the keys of others. */
  async freeBytes(): Promise<number> {
    const info = await this.server.info();
    const used = Number(info.used_memory) - Number(info.mem_not_counted_for_evict ?? 0);
    return Number(info.maxmemory) > 0 ? Number(info.maxmemory) - used : Infinity;
  }

  /** Rejects after a failover, or a restart since the first call. */
  async checkStable(): Promise<void> {
    await this.#primaries.checkStable();
    await this.server.offset();
  }

  /** A failover must not lose the copy once Helios's may be deleted. */
  async awaitReplicas(): Promise<void> {
    const replicas = Number((await this.server.info()).connected_slaves ?? 0);
    if (replicas === 0) return;
    if (Number(await this.server.ask(['WAIT', replicas, REPLICA_WAIT_MS])) >= replicas) return;
    throw new CliError(`a replica of ${this.server.address} has not received the keys`);
  }

  close(): void {
    this.#primaries.close();
  }
}

function* commandsOf({ key, dump, expiry }: DumpedPage[number]): Generator<CommandWords> {
  if (dump === null) return;
  if (dump.length <= PIECE_BYTES && isPortableDump(dump)) {
    yield ['RESTORE', key, expiry ?? 0, dump, 'REPLACE', 'ABSTTL'];
    return;
  }
  const name = key.latin1Slice();
  const value = decodeDump(name, dump.latin1Slice());
  if (value === undefined) return;
  for (const args of pieceCommands(name, value, expiry ?? 0)) yield args.map(bytesOf);
}
