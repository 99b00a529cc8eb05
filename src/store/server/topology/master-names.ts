// The master names that Sentinel clients have asked for. A client may ask one member and listen to
// another, so the members share the names. They are not stored: a restarted member asks the others.

import type { Reports } from '../../replica/group.js';

/** Starts both the request and the report. */
export const MASTER_NAMES_REPORT = 'master-names ';
/** Each name costs every subscriber one message per failover. */
export const MASTER_NAMES_MAX = 64;
/** Spaces separate the fields of `+switch-master`. Names are byte strings. */
const VALID_NAME = /^[!-\xff]{1,256}$/;
const REPORT_TIMEOUT_MS = 2000;

export class MasterNames {
  /** The least recently used name comes first. */
  readonly #names = new Set<string>();
  readonly #askers = new WeakSet<object>();
  readonly #reports: Reports;

  constructor(reports: Reports) {
    this.#reports = reports;
  }

  get all(): readonly string[] {
    return [...this.#names];
  }

  /** Records a name that a local client has used, and tells the other members if it is new. */
  use(name: string, client: object): void {
    this.#askers.add(client);
    if (this.#add(name)) void this.#reports.ask(MASTER_NAMES_REPORT + name);
  }

  /** True if this connection has asked for a master. */
  hasAsked(client: object): boolean {
    return this.#askers.has(client);
  }

  /** Answers a member's request, which may carry a new name. */
  report(request: string): string {
    this.#add(request.slice(MASTER_NAMES_REPORT.length));
    return MASTER_NAMES_REPORT + this.all.join(' ');
  }

  /** Learns the names that this member has missed. They never displace a known name. */
  async fetch(): Promise<void> {
    const reports = await this.#reports.ask(MASTER_NAMES_REPORT, REPORT_TIMEOUT_MS);
    for (const report of reports.values()) {
      if (!report.startsWith(MASTER_NAMES_REPORT)) continue;
      for (const name of report.slice(MASTER_NAMES_REPORT.length).split(' ')) {
        if (this.#names.size < MASTER_NAMES_MAX && VALID_NAME.test(name)) this.#names.add(name);
      }
    }
  }

  /** Returns true if the name is valid and new. */
  #add(name: string): boolean {
    if (!VALID_NAME.test(name)) return false;
    const isNew = !this.#names.delete(name);
    this.#names.add(name);
    if (this.#names.size > MASTER_NAMES_MAX) this.#names.delete(this.all[0]!);
    return isNew;
  }
}
