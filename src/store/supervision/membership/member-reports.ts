// Collects status reports from the members on demand, so that any node can show the whole cluster.
// An order is a report whose topic makes the member act.

import type { Clock } from '../../../platform/time/clock.js';
import type { AdminRequest, AdminResponse } from '../../peer/admin-codec.js';
import type { Reports } from '../../replica/group.js';
import { APPLIED_HOLD_MS, APPLIED_REPORT } from './applied-queries.js';

export interface MemberReportsDeps {
  readonly nodeId: string;
  /** The other members that can be reached. */
  readonly others: () => readonly string[];
  readonly newId: () => number;
  readonly send: (to: string, request: AdminRequest) => void;
  readonly clock: Clock;
  /** Called when a client begins to wait until another member has applied an entry. */
  readonly onAwaitApplied: () => void;
}

/** The admin request `report TOPIC`. Every member answers it, not only the leader. */
export const REPORT_REQUEST = 'report';
/** The report topic, which the order follows. */
export const ORDER_REPORT = 'order ';
const DEFAULT_TIMEOUT_MS = 300;

export class MemberReports implements Reports {
  own: Reports['own'] = () => '';
  obey: Reports['obey'] = async () => '';
  readonly #deps: MemberReportsDeps;
  readonly #callbacksById = new Map<number, (response: AdminResponse | null) => void>();

  constructor(deps: MemberReportsDeps) {
    this.#deps = deps;
  }

  async ask(what = '', timeoutMs = DEFAULT_TIMEOUT_MS): Promise<ReadonlyMap<string, string>> {
    const { nodeId, others } = this.#deps;
    const reports = new Map([[nodeId, this.own(what)]]);
    const ask = async (id: string): Promise<void> => {
      const response = await this.askMember(id, what, timeoutMs);
      if (response?.outcome === 'done') reports.set(id, response.text);
    };
    await Promise.all(others().map(ask));
    return reports;
  }

  async awaitApplied(id: string, index: number): Promise<number | null> {
    this.#deps.onAwaitApplied();
    const response = await this.askMember(id, APPLIED_REPORT + index, 2 * APPLIED_HOLD_MS);
    const applied = response?.outcome === 'done' ? Number(response.text) : Number.NaN;
    return Number.isSafeInteger(applied) ? applied : null;
  }

  async order(id: string, order: string, timeoutMs: number): Promise<string | null> {
    if (!this.#deps.others().includes(id)) return null;
    const response = await this.askMember(id, ORDER_REPORT + order, timeoutMs);
    return response?.outcome === 'done' ? response.text : null;
  }

  onResponse(response: AdminResponse): void {
    this.#callbacksById.get(response.id)?.(response);
  }

  /** Null if the member does not answer in time. */
  askMember(to: string, what: string, withinMs: number): Promise<AdminResponse | null> {
    const { newId, send, clock } = this.#deps;
    const id = newId();
    return new Promise((resolve) => {
      const limit = clock.after(withinMs, () => this.#callbacksById.get(id)?.(null));
      this.#callbacksById.set(id, (response) => {
        limit.cancel();
        this.#callbacksById.delete(id);
        resolve(response);
      });
      send(to, { id, words: [REPORT_REQUEST, what] });
    });
  }
}
