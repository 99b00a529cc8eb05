// Stops the writes of one ACL user on a source, while the other users go on.
//
// The fence stores the user's former rules in a selector that allows no command. So a later run,
// such as the retry of a killed importer, does not mistake the fence for the user's own rules.

import { CliError } from '../frame/errors.js';
import type { SourceFence } from './cutover.js';
import type { Source } from './source.js';

const FENCE_RULE = '-@write';
const RECORD_START = '(~helios-import-fence:';

export class UserFence implements SourceFence {
  /** The key patterns in the user's own rules and selectors, as byte strings. */
  readonly keyPatterns: readonly string[];
  readonly #source: Source;
  readonly #user: string;
  /** The user's command rules and selectors, as they were found. */
  readonly #savedRules: readonly string[];
  /** The same without the fence of an earlier cutover. */
  readonly #ownRules: readonly string[];

  private constructor(source: Source, user: string, rules: readonly string[]) {
    this.#source = source;
    this.#user = user;
    this.#savedRules = rules.slice(commandRulesStart(rules));
    this.#ownRules = withoutFence(this.#savedRules);
    this.keyPatterns = withoutFence(rules).flatMap(
      (rule) => /^\(?(?:%[RW]+)?~(.*)/.exec(Buffer.from(rule).latin1Slice())?.[1] ?? [],
    );
  }

  /** Remembers the current rules, and tests the permission to change them. */
  static async of(source: Source, user: string): Promise<UserFence> {
    const lines = (await source.ask(['ACL', 'LIST'])) as readonly string[];
    const words = lines.map((line) => line.split(' ')).find(([, name]) => name === user);
    if (words === undefined) throw new CliError(`${source.address} has no user "${user}"`);
    await source.ask(['ACL', 'SETUSER', user]);
    return new UserFence(source, user, words.slice(2));
  }

  /** True if an earlier cutover left the user fenced. `reopen` does not lift that fence. */
  get wasClosed(): boolean {
    return isFenced(this.#savedRules);
  }

  get undoHint(): string {
    const command = this.#setCommand(this.#ownRules).join(' ');
    return `${this.#source.address} lets ${this.#user} write again after: ${command}`;
  }

  /** Takes effect on open connections too, and in their transactions and scripts. */
  async close(): Promise<void> {
    const record = `${RECORD_START}${Buffer.from(this.#ownRules.join(' ')).toString('base64url')})`;
    await this.#source.ask(this.#setCommand([FENCE_RULE, record]));
  }

  async reopen(): Promise<void> {
    await this.#source.ask(this.#setCommand(this.#savedRules));
  }

  #setCommand(rules: readonly string[]): readonly string[] {
    return ['ACL', 'SETUSER', this.#user, 'clearselectors', ...rules];
  }
}

/** Takes the words of a user in ACL LIST, and returns them as they were before a fence. */
export function withoutFence(rules: readonly string[]): readonly string[] {
  const start = rules.findIndex(isRecord);
  if (start < 0) return rules;
  const end = rules.findIndex((word, at) => at >= start && word.endsWith(')'));
  const others = rules.slice(end + 1);
  // An operator has changed the command rules since then.
  if (!isFenced(rules)) return [...rules.slice(0, start), ...others];
  const former = Buffer.from(rules[start]!.slice(RECORD_START.length), 'base64url').toString();
  return [...rules.slice(0, commandRulesStart(rules)), ...former.split(' '), ...others];
}

function isRecord(word: string): boolean {
  return word.startsWith(RECORD_START);
}

function isFenced(rules: readonly string[]): boolean {
  return rules[rules.findIndex(isRecord) - 1] === FENCE_RULE;
}

function commandRulesStart(rules: readonly string[]): number {
  return rules.findIndex((word) => /^[+-]@all$/.test(word));
}
