// Gives key rules to the queues, coordination keys and secrets that exist when the cluster reaches
// KEY_RULES_LEVEL, because the programs that wrote them declared nothing.
//
// This cannot happen in `apply`: a scan would stall the member, and only one shard may change the
// rules. Each member that applies the new level does it instead, so that no failure stops it. Until
// then, machine/replay/protected-keys.ts protects the keys.

import type { KeyDeclaration } from '../../base/protocol/key-declarations.js';
import type { Logger } from '../../observe/logger.js';
import { ROWS_PER_USER_MAX } from '../machine/declared-rules.js';
import { DECLARED_NAME_BYTES_MAX, declareCommand, TOO_MANY_ROWS } from '../machine/key-rules.js';
import { ProtectedKeys } from '../machine/replay/protected-keys.js';
import { Pacer } from '../platform/pacer.js';
import { ErrorReply } from '../resp/reply.js';
import type { Server } from './server.js';
import { writeOwnChange } from './sharding/forwarding.js';

/** Nothing waits for the scan, so it leaves most of the time to clients. */
const SLICE_MS = 1;
const REST_MS = 3;
const RULES_PER_WRITE = 50;
/** Another shard refuses the rules until it is upgraded too. */
const RETRY_MS = 5_000;

export class KeyAdoption {
  readonly #server: Server;
  readonly #logger: Pick<Logger, 'warn'>;
  /** Null before the scan. */
  #missing: KeyDeclaration[] | null = null;
  #dueAt = Number.NEGATIVE_INFINITY;

  constructor(server: Server, logger: Pick<Logger, 'warn'>) {
    this.#server = server;
    this.#logger = logger;
  }

  /** Call periodically. */
  poll(): void {
    const { group, clock } = this.#server;
    if (!group.machine.hasKeysFromBeforeRules || clock.monotonic() < this.#dueAt) return;
    if (group.refusal() !== null || group.growthRefusal !== null) return;
    this.#dueAt = Number.POSITIVE_INFINITY;
    void this.#adopt().then((isDone) => {
      if (!isDone) this.#dueAt = clock.monotonic() + RETRY_MS;
    });
  }

  /** Resolves with false if a write has to be repeated. */
  async #adopt(): Promise<boolean> {
    const { settings, users } = this.#server.group.machine;
    this.#missing ??= await this.#scan();
    for (;;) {
      this.#missing = this.#missing.filter((each) => !settings.keyRules.has(each));
      if (this.#missing.length === 0) return true;
      const command = declareCommand(this.#missing.slice(0, RULES_PER_WRITE), users.node.number);
      const reply = await writeOwnChange(this.#server, command);
      if (reply instanceof ErrorReply) return this.#isTableFull(reply);
      this.#missing = this.#missing.slice(RULES_PER_WRITE);
    }
  }

  #isTableFull({ text }: ErrorReply): boolean {
    if (text !== TOO_MANY_ROWS.text) return false;
    this.#logger.warn('Too many queues to give each a key rule', {
      advice: 'declare their common prefix with KEYRULES DECLARE QUEUE',
    });
    return true;
  }

  /** Secrets come first, so that many queues cannot take their room in the table. */
  async #scan(): Promise<KeyDeclaration[]> {
    const { group, clock } = this.#server;
    const { keyspace, settings, slots } = group.machine;
    const pacer = new Pacer(clock, SLICE_MS, REST_MS);
    const secrets = new Map<string, KeyDeclaration>();
    const others = new Map<string, KeyDeclaration>();
    for (const database of keyspace.databases) {
      for (let slot = 0; slot < database.table.slotCount; slot++) {
        const { table } = database;
        const key = table.isUsed(slot) ? table.keyAt(slot)! : '';
        const found = new ProtectedKeys(table, slots.isOnOtherShard).declarationOf(key);
        if (found !== null && found[1].length <= DECLARED_NAME_BYTES_MAX) {
          const isSecret = found[0] === 'reserved';
          const rules = isSecret ? secrets : others;
          // One rule more than fits is enough to cause the warning.
          const hasRoom = rules.size <= ROWS_PER_USER_MAX;
          // Unlike `has`, `declares` does not visit every rule.
          const hasRule = settings.keyRules.declares(isSecret ? 'reserved' : 'drains', key);
          if (hasRoom && !hasRule) rules.set(found[1], found);
        }
        if (pacer.due) await pacer.rest();
      }
    }
    return [...secrets.values(), ...others.values()];
  }
}
