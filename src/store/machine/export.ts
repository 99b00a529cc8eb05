// The replicated state of exports: the parts that are read-only because they move to another
// server. Their keys still expire and may be evicted, but only EXPORT PURGE deletes them all.
//
// This state does not migrate with a slot, so a shard with an exported part keeps all its slots.

import { EXPORT_LEVEL } from '../../base/feature-levels.js';
import { SLOTS } from '../../base/protocol/key-slot.js';
import type { ExportedPart, ExportHost } from '../commands/spec.js';
import type { Database } from '../keyspace/database.js';
import { isSamePart, type KeyPart, overlaps, partHas, prefixesOf } from '../keyspace/key-part.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';
import { deleteKeysFrom, type Import } from './import.js';
import type { StatePart } from './parts.js';
import type { KeptPops } from './pops/kept-pops.js';
import { refusal } from './sharding/slot-state.js';
import type { Slots } from './sharding/slots.js';
import type { TransferHistory } from './transfer-history.js';

/** Every write to a database is compared with each prefix. */
const PREFIXES_MAX = 256;

const NO_SUCH_EXPORT = refusal('there is no such export: it was released, or another began');
const POPS_UNSETTLED = new ErrorReply('TRYAGAIN popped elements may still return to the part');

interface ExportNeighbors {
  readonly slots: Slots;
  readonly imports: Import;
  readonly transfers: TransferHistory;
  readonly keptPops: KeptPops;
  /** Runs a command although its keys are read-only. */
  readonly run: (db: Database, args: readonly string[]) => Reply;
}

export class Exports implements ExportHost, StatePart {
  readonly name = 'exports';
  readonly since = EXPORT_LEVEL;
  parts: readonly ExportedPart[] = [];
  readonly #neighbors: ExportNeighbors;

  constructor(neighbors: ExportNeighbors) {
    this.#neighbors = neighbors;
  }

  refusalOf(part: KeyPart): ErrorReply | null {
    const { slots, imports } = this.#neighbors;
    if (slots.leaving !== null)
      return refusal('slots are migrating: wait, or pause the rebalancer');
    const { databases = [], prefixes = [] } = imports.status ?? {};
    if (databases.some((db) => overlaps(part, { db, prefixes }))) {
      return refusal('an import into this part is under way: finish or cancel it');
    }
    const others = this.parts.filter((old) => old.state === 'deleting' || !isSamePart(old, part));
    const rival = others.find((other) => overlaps(other, part));
    if (rival !== undefined) {
      return refusal(`the export to ${rival.target} has keys of this part: release or delete it`);
    }
    if ([...others, part].flatMap(prefixesOf).length > PREFIXES_MAX) {
      return refusal(`all exports together take at most ${PREFIXES_MAX} prefixes`);
    }
    const feed = slots.feeds.definitions.find(({ db, stream }) => partHas(part, db, stream));
    if (feed === undefined) return null;
    return refusal(`Redis cannot hold the change feed '${feed.stream}': delete it first`);
  }

  begin(id: string, target: string, part: KeyPart): Reply {
    const { slots, keptPops } = this.#neighbors;
    const refused = this.refusalOf(part);
    if (refused !== null) return refused;
    const others = this.parts.filter((old) => !isSamePart(old, part));
    this.load([...others, { ...part, id, target, state: 'copying' }]);
    // The part stays read-only, so that no further pop can follow.
    if (keptPops.all().some(({ source }) => partHas(part, source.database.index, source.key))) {
      return POPS_UNSETTLED;
    }
    return slots.map?.slotsOf(slots.self).length ?? SLOTS;
  }

  finish(id: string, now: number): Reply {
    const part = this.parts.find((each) => each.id === id);
    if (part === undefined || part.state === 'deleting') return NO_SUCH_EXPORT;
    const { db, prefixes, target } = part;
    this.#neighbors.transfers.add({ kind: 'export', peer: target, db, prefixes, at: now });
    this.#setState(part, 'copied');
    return OK;
  }

  purge(id: string, cursor: number): Reply {
    const { slots, run } = this.#neighbors;
    const part = this.parts.find((each) => each.id === id);
    if (part === undefined) return NO_SUCH_EXPORT;
    if (part.state === 'copying') return refusal('the export has not finished');
    this.#setState(part, 'deleting');
    const database = slots.keyspace.database(part.db);
    return deleteKeysFrom(database, prefixesOf(part), cursor, (args) => run(database, args));
  }

  end(id: string): Reply {
    const part = this.parts.find((each) => each.id === id);
    if (part === undefined) return 0;
    // The application stays here, so a later export is no repetition.
    if (part.state !== 'deleting') {
      this.#neighbors.transfers.forget((old) => old.kind === 'export' && isSamePart(old, part));
    }
    this.load(this.parts.filter((each) => each !== part));
    return 1;
  }

  dump(): readonly ExportedPart[] {
    return this.parts;
  }

  load(parts: readonly ExportedPart[] = []): void {
    this.parts = parts;
    for (const database of this.#neighbors.slots.keyspace.databases) {
      const own = parts.filter(({ db }) => db === database.index);
      database.exportedPrefixes = own.flatMap(prefixesOf);
    }
  }

  #setState(part: ExportedPart, state: ExportedPart['state']): void {
    this.parts = this.parts.map((each) => (each === part ? { ...part, state } : each));
  }
}
