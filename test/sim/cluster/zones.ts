// The checks of the profile `zones`: Z1 to Z6 in ../README.md. Each replacement and transfer is
// checked when a leader starts it. Once the faults are healed, one episode tests what takes longer
// than they last: an outage, a flapping link or a full disk.

import type { LogFields } from '../../../src/observe/logger.js';
import type { FeatureClients } from './features.js';
import type { SimHost, SimProcess } from './host.js';
import { pick } from './options.js';
import type { Simulation } from './simulation.js';
import { type NodePlacement, REPLACE_AFTER_MS, type ZoneLayout } from './zone-layouts.js';

/** Longer than the backoff that the faults of a run can cause. */
const SETTLE_MS = 120_000;
/** Long enough for any transfer or replacement that is due. */
const QUIET_MS = 10_000;
/** With waits of 6, 12 and 24 s, two transfers fit into this time. Without backoff, five do. */
const FLAPPING_MS = 40_000;
const FLAPPING_TRANSFERS_MAX = 3;
/** Allows for clock drift. */
const REPLACE_MS_MIN = 0.9 * REPLACE_AFTER_MS;

export class Zones implements FeatureClients {
  readonly #simulation: Simulation;
  readonly #layout: ZoneLayout;
  readonly #transferTargets: string[] = [];
  #replacements = 0;
  /** Simulated ms before which no replacement may start. */
  #replaceFrom = 0;

  constructor(simulation: Simulation, layout: ZoneLayout) {
    this.#simulation = simulation;
    this.#layout = layout;
  }

  start(): void {}

  close(): void {}

  onLog(process: SimProcess, event: string, fields?: LogFields): void {
    if (event.startsWith('Unreachable voter replaced')) this.#checkReplacement(process);
    if (!event.startsWith('Transferring leadership to a voter with a higher priority')) return;
    const from = process.host.id;
    const to = String(fields?.member);
    this.#transferTargets.push(to);
    if (this.#nodeOf(to).priority <= this.#nodeOf(from).priority) {
      this.#simulation.fail(`Z4 ${from} hands over to ${to}, whose priority is not higher`);
    }
  }

  async drain(): Promise<void> {
    await this.#settle();
    const leader = this.#simulation.leaderHost();
    if (leader === null) return;
    const others = this.#voters().filter((host) => host !== leader);
    const { priority } = this.#nodeOf(leader.id);
    const isPreferred = others.every(({ id }) => this.#nodeOf(id).priority < priority);
    const episode = isPreferred ? pick(this.#simulation.rng, 'outage', 'flapping', 'full') : '';
    if (episode === 'flapping') await this.#flappingLink(leader);
    else if (episode === 'full') await this.#fullDisk(leader, others[0]!);
    else await this.#outage();
    await this.#settle();
  }

  verify(): void {
    const replica = this.#voters().find(({ id }) => this.#nodeOf(id).isReplica);
    if (replica !== undefined) this.#simulation.fail(`Z1 the replica ${replica.id} votes`);
  }

  #checkReplacement({ components }: SimProcess): void {
    const simulation = this.#simulation;
    const { voters, outgoing } = components!.core.membership;
    const added = voters.find((id) => !outgoing.includes(id))!;
    this.#replacements++;
    if (this.#nodeOf(added).isReplica) simulation.fail(`Z1 the replica ${added} is promoted`);
    if (this.#concentrates(outgoing, voters)) {
      simulation.fail(`Z2 the quorum of ${voters} depends on one zone, unlike that of ${outgoing}`);
    }
    if (this.#now < this.#replaceFrom) simulation.fail(`Z3 ${added} replaces a voter too early`);
    this.#replaceFrom = this.#now + REPLACE_MS_MIN;
  }

  /** Whether a zone newly has half of the voters, or more than half. */
  #concentrates(before: readonly string[], after: readonly string[]): boolean {
    const weight = (voters: readonly string[], zone: string): number =>
      Math.sign(2 * voters.filter((id) => this.#nodeOf(id).zone === zone).length - voters.length);
    return this.#layout.nodes.some(({ zone }) => weight(after, zone) > weight(before, zone));
  }

  /**
   * Z5: the number of voters is as configured, and the leader has the highest priority among them.
   */
  async #settle(): Promise<void> {
    const simulation = this.#simulation;
    const { replication, nodes } = this.#layout;
    const wanted = Math.min(replication, nodes.filter(({ isReplica }) => !isReplica).length);
    const isSettled = (): boolean => {
      const core = simulation.leaderHost()?.process?.components?.core;
      if (!core?.membershipSettled) return false;
      const { voters } = core.membership;
      const { priority } = this.#nodeOf(core.id);
      const follows = ({ active }: SimHost): boolean => active?.components?.core.leader === core.id;
      const isHighest = voters.every((id) => this.#nodeOf(id).priority <= priority);
      const isVoter = voters.includes(core.id);
      return voters.length === wanted && isVoter && isHighest && simulation.hosts.every(follows);
    };
    await simulation.runFor(SETTLE_MS, isSettled);
    // The leader must hear from the members that have just returned.
    await simulation.runFor(1000, () => false);
    await simulation.runFor(3 * QUIET_MS, isSettled);
    if (isSettled()) return;
    simulation.fail(`Z5 ${simulation.leaderHost()?.id} leads ${simulation.membership.voters}`);
  }

  /** As many voters fail as the quorum allows, sometimes together with all learners. */
  async #outage(): Promise<void> {
    const simulation = this.#simulation;
    const { rng, hosts } = simulation;
    const voters = this.#voters();
    const count = Math.floor((voters.length - 1) / 2);
    const first = rng.below(voters.length - count + 1);
    const learners = rng.below(4) === 0 ? hosts.filter((host) => !voters.includes(host)) : [];
    const lost = [...voters.slice(first, first + count), ...learners];
    const before = this.#replacements;
    for (const host of lost) host.crash(rng.below(2) === 0);
    this.#replaceFrom = this.#now + REPLACE_MS_MIN;
    await simulation.runFor(QUIET_MS, () => false);
    if (learners.length > 0 && this.#replacements > before) {
      simulation.fail('Z3 a dead spare replaces a voter');
    }
    await simulation.runFor(3 * QUIET_MS, () => !this.#canReplace());
    if (this.#canReplace()) simulation.fail('Z5 a dead voter is not replaced');
    for (const host of lost) host.start();
  }

  #canReplace(): boolean {
    const { hosts, membership } = this.#simulation;
    const { voters } = membership;
    const dead = this.#voters().filter(({ running }) => !running);
    return hosts.some(({ id, running }) => {
      if (!running || voters.includes(id) || this.#nodeOf(id).isReplica) return false;
      return dead.some(
        (lost) => !this.#concentrates(voters, voters.with(voters.indexOf(lost.id), id)),
      );
    });
  }

  /** The preferred voter is cut off soon after each time that it becomes the leader. */
  async #flappingLink(preferred: SimHost): Promise<void> {
    const simulation = this.#simulation;
    const { net, hosts } = simulation;
    const leads = (): boolean => simulation.leaderHost() === preferred;
    const end = this.#now + FLAPPING_MS;
    for (let returns = 0; leads(); returns++) {
      if (returns > FLAPPING_TRANSFERS_MAX) {
        simulation.fail(`Z6 leadership keeps returning to ${preferred.id}, whose link flaps`);
        return;
      }
      await simulation.runFor(500, () => false);
      for (const { address } of hosts.filter((host) => host !== preferred)) {
        net.cut(address, preferred.address);
        net.cut(preferred.address, address);
      }
      // Without a successor it could win the next election, which is not a transfer.
      await simulation.runFor(QUIET_MS, () => (simulation.leaderHost() ?? preferred) !== preferred);
      net.heal();
      await simulation.runFor(Math.max(1, end - this.#now), leads);
    }
  }

  async #fullDisk(preferred: SimHost, other: SimHost): Promise<void> {
    const simulation = this.#simulation;
    // Below disk_free_min, but enough for the log.
    preferred.disk.faultState.bytesLeft = 2 ** 24;
    await simulation.runFor(1000, () => false);
    simulation.ask(preferred, ['RAFT.TRANSFER', other.id]);
    await simulation.runFor(QUIET_MS, () => simulation.leaderHost() === other);
    const before = this.#transferTargets.length;
    await simulation.runFor(QUIET_MS, () => false);
    // The current leader proves nothing: a leader with a full disk soon gives up leadership again.
    if (this.#transferTargets.includes(preferred.id, before)) {
      simulation.fail(`Z4 leadership returns to ${preferred.id}, whose disk is full`);
    }
    preferred.repair();
  }

  #voters(): SimHost[] {
    const { hosts, membership } = this.#simulation;
    return hosts.filter(({ id }) => membership.voters.includes(id));
  }

  #nodeOf(id: string): NodePlacement {
    return this.#layout.nodes[Number(id.slice(1)) - 1]!;
  }

  get #now(): number {
    return this.#simulation.events.now / 1000;
  }
}
