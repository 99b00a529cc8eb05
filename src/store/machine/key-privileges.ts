// Decides which keys are reserved, and which scripts are exempt from the store's guards. From
// KEY_RULES_LEVEL on, the key rules decide. replay/ has the rules of earlier levels, and recognizes
// stored queues and secrets that have no rule.

import { DECLARED_LIMITS_LEVEL, KEY_RULES_LEVEL } from '../../base/feature-levels.js';
import type { ScriptExemptions } from '../commands/scripting/script-run.js';
import type { KeyRuleTable } from './key-rules.js';
import { isLimitStep, isQueueScriptKey, wasNeverSuspended } from './replay/library-scripts.js';
import { ProtectedKeys } from './replay/protected-keys.js';
import {
  isClusterSecret,
  isPlaintextReservedKey,
  isUndeclaredSecret,
  type MailTraces,
  wasReserved,
} from './replay/reserved-keys.js';

export interface PrivilegeSources extends MailTraces {
  readonly level: number;
  readonly settings: { readonly keyRules: KeyRuleTable };
}

export class KeyPrivileges implements ScriptExemptions {
  readonly #machine: PrivilegeSources;
  readonly #rules: KeyRuleTable;

  constructor(machine: PrivilegeSources) {
    this.#machine = machine;
    this.#rules = machine.settings.keyRules;
  }

  get #goesByName(): boolean {
    return this.#machine.level < KEY_RULES_LEVEL;
  }

  /** True for the keys that the ACL pattern `~*` excludes. */
  readonly isReserved = (key: string): boolean => {
    if (this.#goesByName) return wasReserved(key);
    return this.#rules.declares('reserved', key) || isUndeclaredSecret(key, this.#machine);
  };

  /** A feed asks before and after a write, so the answer must not depend on the key's value. */
  readonly isHiddenFromFeeds = (key: string): boolean => {
    if (this.#goesByName) return isPlaintextReservedKey(key);
    return this.#rules.declares('reserved', key) || isClusterSecret(key);
  };

  mayUseReserve(db: number, firstKey: string): boolean {
    return this.#goesByName ? isQueueScriptKey(firstKey) : this.#isOfQueue(db, firstKey);
  }

  isNeverSuspended(db: number, firstKey: string): boolean {
    if (this.#goesByName) return wasNeverSuspended(firstKey);
    if (this.#rules.declares('runs', firstKey)) return true;
    if (this.#machine.level < DECLARED_LIMITS_LEVEL && isLimitStep(firstKey)) return true;
    return this.#isOfQueue(db, firstKey);
  }

  mayDrainFullDisk(db: number, firstKey: string): boolean {
    return this.#isOfQueue(db, firstKey);
  }

  #isOfQueue(db: number, key: string): boolean {
    if (this.#rules.declares('drains', key)) return true;
    const { keyspace, slots } = this.#machine;
    return new ProtectedKeys(keyspace.database(db).table, slots.isOnOtherShard).drains(key);
  }
}
