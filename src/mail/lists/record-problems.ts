// The problems that a node has with the stored logins and domains. A change of the lists examines
// only the changed records.

import type { DkimKey } from '../message/dkim.js';
import { UNREADABLE_RECORDS, VANISHED_RECORDS } from './followers.js';
import type { ChangedNames, ListCache } from './list-cache.js';
import type { MergedLogins } from './merged-logins.js';

interface OwnFiles {
  readonly logins: Pick<MergedLogins, 'isInFiles'>;
  readonly dkimKeys: readonly Pick<DkimKey, 'domain'>[];
  /** False if the node has neither TLS nor the permission to do without. */
  readonly canLogIn: boolean;
}

const NAMES_SHOWN = 3;

export class RecordProblems {
  readonly #files: OwnFiles;
  readonly #fileDomains: ReadonlySet<string>;
  readonly #enabledLogins = new Set<string>();
  /** The names to report, by `<kind>:<name>`. */
  readonly #unreadable = new Map<string, string>();
  readonly #overridden = new Map<string, string>();

  constructor(files: OwnFiles) {
    this.#files = files;
    this.#fileDomains = new Set(files.dkimKeys.map(({ domain }) => domain));
  }

  /** Returns all problems. The first call must name every record. */
  update({ error, logins, domains, vanishedNames }: ListCache, changed: ChangedNames): string[] {
    for (const name of changed.logins) {
      const login = logins.get(name);
      const isEnabled = typeof login === 'object' && !login.isDisabled;
      if (isEnabled) this.#enabledLogins.add(name);
      else this.#enabledLogins.delete(name);
      note(this.#unreadable, `login:${name}`, login === 'unreadable' && name);
      const isOverridden = isEnabled && this.#files.logins.isInFiles(login.name);
      note(this.#overridden, `login:${name}`, isOverridden && login.name);
    }
    for (const name of changed.domains) {
      note(this.#unreadable, `domain:${name}`, domains.get(name) === 'unreadable' && name);
      const isOverridden = domains.has(name) && this.#fileDomains.has(name);
      note(this.#overridden, `domain:${name}`, isOverridden && name);
    }
    const lacksTls = this.#enabledLogins.size > 0 && !this.#files.canLogIn;
    return [
      error && `cannot read logins and domains: ${error}`,
      naming(UNREADABLE_RECORDS, [...this.#unreadable.values()]),
      naming(VANISHED_RECORDS, vanishedNames),
      naming("this node's files take precedence for", [...this.#overridden.values()]),
      lacksTls ? 'logins need smtp.tls, or smtp.auth.allow_without_tls' : '',
    ].filter(Boolean);
  }
}

function note(names: Map<string, string>, field: string, name: string | false): void {
  if (name === false) names.delete(field);
  else names.set(field, name);
}

/** Empty if there are no names. */
export function naming(what: string, names: readonly string[]): string {
  if (names.length === 0) return '';
  const more = names.length > NAMES_SHOWN ? ` and ${names.length - NAMES_SHOWN} more` : '';
  return `${what} ${names.slice(0, NAMES_SHOWN).join(', ')}${more}`;
}
