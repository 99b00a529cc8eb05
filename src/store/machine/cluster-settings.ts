// The replicated values of the cluster-wide settings (settings/cluster-settings.ts).

import { BASE_LEVEL, KEY_RULES_LEVEL, SETTING_EDITS_LEVEL } from '../../base/feature-levels.js';
import { InvalidValue } from '../../config/problem.js';
import { NOT_FROM_SCRIPTS } from '../commands/errors.js';
import type { ScriptLimits } from '../commands/scripting/script-budget.js';
import type { SettingsHost } from '../commands/spec.js';
import { type PackingLimits, packingLimits } from '../keyspace/packing-limits.js';
import { ErrorReply, OK, type Reply } from '../resp/reply.js';
import {
  type ConfigPair,
  clusterSettings,
  EDITS_PARAMETER,
  initialText,
  levelOfSetting,
  parseEdits,
  readClusterSetting,
} from '../settings/cluster-settings.js';
import { DECLARATIONS_PARAMETER, KeyRuleTable } from './key-rules.js';
import { SettingHistory } from './setting-history.js';

const LUA_TIME_LIMIT = 'busy-reply-threshold';
const RELIABLE_POPS = 'reliable-pops';
const MALFORMED_EDITS = new ErrorReply('ERR CONFIG SET: malformed edits, or an unknown setting');

export class ClusterSettings implements ScriptLimits {
  readonly name = 'settings';
  /** Called after each change or snapshot load. */
  onChange: () => void = () => {};
  /** The feature level of the cluster. */
  level = BASE_LEVEL;
  reliablePops = false;
  /** Explicitly set values. Defaults are not replicated: other versions may have more settings. */
  readonly #explicitValues = new Map<string, string>();
  readonly history = new SettingHistory(this.#explicitValues);
  readonly keyRules = new KeyRuleTable(this.#explicitValues);
  luaTimeLimit = this.#numericValue(LUA_TIME_LIMIT);
  /** Must be equal on all members. Tests lower it. */
  luaTimeLimitMin = 1000;
  /** Shared with the keyspace and updated in place. */
  readonly limits: PackingLimits = packingLimits((name) => this.#numericValue(name));

  readonly readOnly: SettingsHost = {
    text: (name) => this.text(name),
    set: () => NOT_FROM_SCRIPTS,
    isQueueKey: (key) => this.isQueueKey(key),
  };

  /** True if no setting was ever changed. */
  get areInitial(): boolean {
    return !this.#explicitValues.keys().some((name) => clusterSettings.has(name));
  }

  /** As CONFIG GET shows it. */
  text(name: string): string {
    return this.#explicitValues.get(name) ?? initialText(clusterSettings.get(name)!);
  }

  isQueueKey(key: string): boolean {
    return this.keyRules.declares('drains', key);
  }

  /** CONFIG SET: changes all parameters or none. `pairs` alternates name and text. */
  set(pairs: readonly string[]): Reply {
    if (pairs[0] === EDITS_PARAMETER && this.level >= SETTING_EDITS_LEVEL)
      return this.#applyEdits(pairs[1] ?? '');
    if (pairs[0] === DECLARATIONS_PARAMETER && this.level >= KEY_RULES_LEVEL)
      return this.keyRules.change(pairs[1] ?? '');
    const texts = new Map(this.dump());
    for (let at = 0; at < pairs.length; at += 2) {
      const [name, text = ''] = pairs.slice(at, at + 2) as [string, string?];
      if (levelOfSetting(name) > this.level) return this.#levelTooLow(name);
      const value = readClusterSetting(name, text);
      if (value instanceof InvalidValue)
        return new ErrorReply(`ERR CONFIG SET ${name}: ${value.redis}`);
      texts.set(name, text);
    }
    this.load([...texts]);
    return OK;
  }

  dump(): readonly ConfigPair[] {
    this.keyRules.updateText();
    return [...this.#explicitValues];
  }

  load(texts: readonly ConfigPair[]): void {
    this.#explicitValues.clear();
    for (const [name, text] of texts) this.#explicitValues.set(name, text);
    this.keyRules.reload();
    this.luaTimeLimit = this.#numericValue(LUA_TIME_LIMIT);
    this.reliablePops = readClusterSetting(RELIABLE_POPS, this.text(RELIABLE_POPS)) === true;
    Object.assign(
      this.limits,
      packingLimits((name) => this.#numericValue(name)),
    );
    this.onChange();
  }

  /** Applies all edits that are not repeats, or none. Replies with the names that have changed. */
  #applyEdits(json: string): Reply {
    const edits = parseEdits(json)?.filter((edit) => !this.history.isRepeat(edit));
    if (edits === undefined) return MALFORMED_EDITS;
    const changes = edits.filter(({ name, to }) => to !== null && to !== this.text(name));
    const reply = this.set(changes.flatMap(({ name, to }) => [name, to!]));
    if (reply instanceof ErrorReply) return reply;
    for (const edit of edits) this.history.addEdit(edit);
    return changes.map(({ name }) => name).join(' ');
  }

  #levelTooLow(name: string): ErrorReply {
    return new ErrorReply(
      `ERR CONFIG SET ${name}: the setting needs feature level ${levelOfSetting(name)}, and the ` +
        `cluster has ${this.level}: it can be set once all members are upgraded`,
    );
  }

  #numericValue(name: string): number {
    return Number(readClusterSetting(name, this.text(name)));
  }
}
