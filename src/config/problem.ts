// What an operator reads about wrong settings, one line for each: `where: what; expected ...`.
// `where` is a flag (-listen), a variable (HELIOS_LISTEN) or a place in a file
// (cluster-node1.yaml:3:11: atlas.listen).

import { OperationalError } from '../base/errors.js';

/** Why a text is not a value: `what` for operators, `redis` as CONFIG SET of Redis says it. */
export class InvalidValue {
  readonly what: string;
  readonly redis: string;

  constructor(what: string, redis = what) {
    this.what = what;
    this.redis = redis;
  }
}

/** Carries every problem found. Nothing has been created or opened by then. */
export class ConfigError extends OperationalError {
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super('E_CONFIG', problems.join('\n'));
    this.problems = problems;
  }
}

/** Collects problems, so that all are reported at once. */
export class Problems {
  readonly #lines: string[] = [];

  add(label: string, what: string): void {
    const line = `${label}: ${what}`;
    if (!this.#lines.includes(line)) this.#lines.push(line);
  }

  throwIfAny(): void {
    if (this.#lines.length > 0) throw new ConfigError([...this.#lines]);
  }
}

/** A value as a problem shows it: quoted, control characters escaped, cut at 60 characters. */
export function shown(text: string): string {
  const cut = text.length > 60 ? `${text.slice(0, 57)}...` : text;
  return JSON.stringify(cut);
}
