// Repeats the DNS check of the stored domains, so that the dashboard and `doctor` notice a record
// that breaks later. Each minute of the clock belongs to one domain. The first node to get there
// saves its report, and the others read it.

import { reasonOf } from '../../base/errors.js';
import { lookAtCluster } from '../../client/coordination/cluster.js';
import type { JobStore } from '../../client/jobs/store.js';
import type { Logger } from '../../observe/logger.js';
import type { Clock } from '../../platform/time/clock.js';
import type { DnsCheck, DnsReport, SendingDomain } from '../list-types.js';
import type { DnsResolver } from '../platform/dns.js';
import { dkimRecord } from './dns-records.js';
import { DomainChecker } from './domain-checker.js';
import { type DomainRecord, keyInState } from './domain-record.js';
import { type SendingNode, sendingNodes } from './sending-nodes.js';
import type { DomainMonitor, MonitorInput } from './shared-lists.js';
import { isDnsFault, ListSummaries } from './summaries.js';

const TURN_MS = 60_000;
const RECHECK_MS = 3_600_000;
/** How many reports of failing domains are read in each turn, to notice a repair early. */
const FAILURES_PER_TURN = 20;

export class DnsMonitor implements DomainMonitor {
  readonly failing = new Set<string>();
  readonly #store: JobStore;
  readonly #clock: Pick<Clock, 'now'>;
  readonly #log: Logger;
  #lastTurn = -1;

  constructor(store: JobStore, clock: Pick<Clock, 'now'>, log: Logger) {
    this.#store = store;
    this.#clock = clock;
    this.#log = log;
  }

  async poll(input: MonitorInput): Promise<void> {
    const turn = Math.floor(this.#clock.now() / TURN_MS);
    if (turn === this.#lastTurn) return;
    this.#lastTurn = turn;
    const { domains } = input.cache;
    const name = [...domains.keys()].sort()[turn % domains.size];
    if (name === undefined) return;
    const summaries = new ListSummaries(this.#store, input.namespace);
    try {
      const names = [...new Set([name, ...this.failing])].slice(0, 1 + FAILURES_PER_TURN);
      const reports = await summaries.reports(names);
      if (Math.abs(this.#clock.now() - (reports[0]?.at ?? 0)) >= RECHECK_MS) {
        const report = await this.#report(name, input);
        reports[0] = report && (await summaries.saveReport(name, report));
      }
      for (const [at, each] of names.entries()) {
        const domain = domains.get(each);
        this.failing.delete(each);
        if (typeof domain === 'object' && isFailing(domain, reports[at])) this.failing.add(each);
      }
    } catch (error) {
      this.#log.warn('DNS check failed', { domain: name, reason: reasonOf(error) });
    }
  }

  check(
    domain: SendingDomain,
    senders: readonly SendingNode[],
    resolver: DnsResolver,
  ): Promise<DnsCheck[]> {
    return new DomainChecker(resolver, senders, [domain]).check(domain.name);
  }

  /** Null if the domain is unreadable, or if its keys or the configuration changed meanwhile. */
  async #report(name: string, input: MonitorInput): Promise<DnsReport | null> {
    const { cache, namespace, resolver, isCancelled } = input;
    const domain = cache.domains.get(name);
    if (typeof domain !== 'object') return null;
    const store = this.#store;
    const at = this.#clock.now();
    const { nodes } = await lookAtCluster(store, namespace);
    const senders = await sendingNodes({ store, namespace, nodes, sealed: cache.store }, at);
    if (isCancelled()) return null;
    const checks = await this.check(domain, senders, resolver);
    await cache.refresh();
    return cache.domains.get(name) === domain && !isCancelled() ? { at, checks } : null;
  }
}

/** The records of a new domain or a pending key are not expected in DNS yet. */
function isFailing(domain: DomainRecord, report: DnsReport | null | undefined): boolean {
  if (!report || keyInState(domain, 'active') === undefined) return false;
  const pending = keyInState(domain, 'pending');
  const ignored = pending && dkimRecord(domain.name, pending).name;
  return report.checks.some((check) => isDnsFault(check) && check.subject !== ignored);
}
