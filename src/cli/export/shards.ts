// The shards that an export reads from. Each keeps its own record of a read-only part, so every
// step here can be interrupted between two shards, and repeated.

import { randomUUID } from 'node:crypto';
import { isUnsupported } from '../../base/protocol/error-replies.js';
import { SLOTS } from '../../base/protocol/key-slot.js';
import { partOptions } from '../../diagnostics/read-only-findings.js';
import type { ExportedPart } from '../../store/commands/spec.js';
import { isSamePart, type KeyPart } from '../../store/keyspace/key-part.js';
import { CliError } from '../frame/errors.js';
import type { CommandWords, NodeClient } from '../frame/node-client.js';
import type { CliSession } from '../frame/session.js';
import {
  type DumpedPage,
  dumpPage,
  type KeyServer,
  keysIn,
  pageBytes,
} from '../import/key-scan.js';
import { bytesOf, readJson, retrying } from '../import/target.js';
import { addressOf, listShards } from '../shards/shard-view.js';

const SCAN_COUNT = 1_000;
/** The values of a page are in memory at the same time. */
const PAGE_BYTES = 4 * 2 ** 20;

export class Shard implements KeyServer {
  readonly session: CliSession;
  readonly hasSlots: boolean;
  /** Set once the part is read-only. */
  exportId: string | null = null;

  constructor(session: CliSession, hasSlots: boolean) {
    this.session = session;
    this.hasSlots = hasSlots;
  }

  ask(words: CommandWords): Promise<unknown> {
    return retrying(() => this.session.ask(words));
  }

  exports(): Promise<readonly ExportedPart[]> {
    return retrying(() => readJson(this.session, ['EXPORT', 'STATUS']));
  }

  /** Repeats `work` after a failover. All members have the same SCAN cursors. */
  async withClient<Result>(work: (client: NodeClient) => Promise<Result>): Promise<Result> {
    const outcome = await retrying(async () => {
      // This also replaces a lost connection, and shows that the member has the part's last write.
      const parts = await readJson<ExportedPart[]>(this.session, ['EXPORT', 'STATUS']);
      if (this.exportId !== null && !parts.some(({ id }) => id === this.exportId)) return null;
      return { result: await work(await this.session.connected()) };
    });
    if (outcome === null) throw new CliError('the part was released, or another export began');
    return outcome.result;
  }
}

export class ExportShards {
  readonly all: readonly [Shard, ...Shard[]];
  readonly #exportId = randomUUID();

  private constructor(all: readonly Shard[]) {
    this.all = all as [Shard];
  }

  static async discover(session: CliSession): Promise<ExportShards> {
    const views = await listShards(session);
    const shards = views.map(
      ({ members, slots }) => new Shard(session.at(members.map(addressOf)), slots.length > 0),
    );
    return new ExportShards(shards.length > 1 ? shards : [new Shard(session, true)]);
  }

  /** The size of each page follows from the values in the one before. */
  async *pages({ db, prefixes }: KeyPart): AsyncGenerator<DumpedPage> {
    let size = 1;
    for (const shard of this.all) {
      for await (const keys of keysIn(shard, db, prefixes, SCAN_COUNT)) {
        for (let at = 0; at < keys.length;) {
          const page = await dumpPage(shard, db, keys.slice(at, at + size), 'PEXPIRETIME');
          at += page.length;
          size = Math.min(
            2 * size,
            SCAN_COUNT,
            Math.ceil((page.length * PAGE_BYTES) / pageBytes(page)),
          );
          yield page;
        }
      }
    }
  }

  /** Rejects if a shard would refuse `begin`. */
  async check({ db, prefixes }: KeyPart): Promise<void> {
    for (const shard of this.all) {
      await shard.ask(['EXPORT', 'CHECK', db, ...prefixes.map(bytesOf)]).catch((error: unknown) => {
        if (!isUnsupported(error)) throw error;
        throw new CliError('an export needs a finalized upgrade to 0.14.0 or newer on every shard');
      });
    }
  }

  /** Makes the part read-only. A shard gives away no slot from then on. */
  async begin({ db, prefixes }: KeyPart, target: string): Promise<void> {
    const words = ['EXPORT', 'BEGIN', this.#exportId, target, db, ...prefixes.map(bytesOf)];
    let slots = 0;
    for (const shard of this.all) {
      slots += Number(await shard.ask(words));
      shard.exportId = this.#exportId;
    }
    if (slots === SLOTS) return;
    throw new CliError(`the shards own ${slots} of ${SLOTS} slots: repeat once no slot migrates`);
  }

  async finish(): Promise<void> {
    for (const shard of this.all) await shard.ask(['EXPORT', 'FINISH', this.#exportId]);
  }

  /** The read-only part that equals `wanted`, or without it the only one. */
  async findExport(wanted: KeyPart | null): Promise<KeyPart> {
    const parts = (await Promise.all(this.all.map((shard) => shard.exports()))).flat();
    if (parts.length === 0) throw new CliError('no part is read-only because of an export');
    const found = parts.filter((part) => isSamePart(part, wanted ?? parts[0]!));
    if (wanted === null ? found.length === parts.length : found.length > 0) return found[0]!;
    const choices = parts.map(({ db, prefixes }) =>
      partOptions(
        db,
        prefixes.map((bytes) => bytesOf(bytes).toString()),
      ),
    );
    throw new CliError(['name one of the exported parts:', ...new Set(choices)].join('\n  '));
  }

  async release(part: KeyPart): Promise<void> {
    const records = await this.#recordsOf(part);
    if ([...records.values()].some(({ state }) => state === 'deleting')) {
      throw new CliError('some keys of the part are already deleted: finish that with --delete');
    }
    for (const [shard, { id }] of records) await shard.ask(['EXPORT', 'END', id]);
  }

  async delete(part: KeyPart): Promise<void> {
    const records = await this.#recordsOf(part);
    const hasBegun = [...records.values()].some(({ state }) => state === 'deleting');
    const isCopied = (shard: Shard): boolean =>
      !shard.hasSlots || records.get(shard)?.state === 'copied';
    if (!hasBegun && !this.all.every(isCopied)) {
      throw new CliError(
        'the export has not finished, so Helios may have the only copy: repeat it, or use --release',
      );
    }
    for (const [shard, { id }] of records) {
      let cursor = 0;
      do cursor = Number(await shard.ask(['EXPORT', 'PURGE', id, cursor]));
      while (cursor !== 0);
    }
    for (const [shard, { id }] of records) await shard.ask(['EXPORT', 'END', id]);
  }

  close(): void {
    for (const { session } of this.all) session.close();
  }

  async #recordsOf(part: KeyPart): Promise<ReadonlyMap<Shard, ExportedPart>> {
    const records = new Map<Shard, ExportedPart>();
    for (const shard of this.all) {
      const record = (await shard.exports()).find((each) => isSamePart(each, part));
      if (record !== undefined) records.set(shard, record);
    }
    return records;
  }
}
