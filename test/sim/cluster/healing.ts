// Chooses the core: the majority of members that is healed first and then must serve, whatever
// stays broken among the others.

import { majority } from '../../../src/store/raft/quorum.js';
import { rosterMember } from '../../../src/store/raft/roster.js';
import { type FaultAtlas, isQuorum } from './atlas.js';
import type { SimHost } from './host.js';
import type { Simulation } from './simulation.js';

/**
 * A random majority of the undamaged voters; all hosts if membership changes are among the faults.
 */
export function chooseCore(simulation: Simulation, atlas: FaultAtlas): SimHost[] {
  const { hosts, rng } = simulation;
  const voters = hosts.filter(({ id }) => atlas.inForce[0]!.voters.includes(id));
  const needed = majority(voters.length);
  // A voter that was never admitted does not vote for a candidate with a log, so it cannot complete
  // a majority.
  const from = voters.filter((host) => host.admitted && !host.damaged);
  if (from.length < needed || atlas.votersChange) return [...hosts];
  let size = needed + rng.below(from.length - needed + 1);
  const order = from.map((host) => ({ host, key: rng.uint32() }));
  order.sort((a, b) => a.key - b.key);
  const core = (): SimHost[] => order.slice(0, size).map(({ host }) => host);
  const isCore = (id: string): boolean => core().some((host) => host.id === id);
  // A membership that is in force but not committed may need more voters.
  const possible = withPromotions(atlas);
  while (size < order.length && !isQuorum(isCore, possible)) size++;
  if (!isQuorum(isCore, possible)) return [...hosts];
  return allowsPermanentCuts(simulation, atlas) ? withoutLeader(simulation, core(), from) : core();
}

/**
 * Adds the memberships in which the learners have become voters. A leader may still promote a
 * learner that was just cut off, because it takes an election timeout to notice the cut.
 */
function withPromotions(atlas: FaultAtlas): FaultAtlas {
  const promoted = atlas.inForce.map((membership) => {
    const { voters, learners, roster } = membership;
    const pending = learners.filter((id) => rosterMember(roster, id)?.promote);
    return { ...membership, voters: [...voters, ...pending] };
  });
  return { ...atlas, inForce: [...atlas.inForce, ...promoted] };
}

/**
 * Permanent cuts are allowed only when every host is an undamaged voter. Otherwise a leader that
 * reaches only one such host could make it a voter, and the core could no longer do without them.
 */
function allowsPermanentCuts({ hosts, options }: Simulation, { inForce }: FaultAtlas): boolean {
  const isWhole = hosts.every(({ admitted, damaged }) => admitted && !damaged);
  return options.permanentCuts && isWhole && inForce.every(({ learners }) => learners.length === 0);
}

/**
 * Replaces the leader in the core by another voter: a leader outside of the core disturbs it most.
 */
function withoutLeader(
  simulation: Simulation,
  core: SimHost[],
  from: readonly SimHost[],
): SimHost[] {
  const leader = simulation.leaderHost();
  const rest = from.filter((host) => !core.includes(host));
  const instead = rest[simulation.rng.below(rest.length)];
  if (leader === null || instead === undefined || !core.includes(leader)) return core;
  return [...core.filter((host) => host !== leader), instead];
}

/**
 * Cuts the other hosts off from the whole core, often in one direction only. If they were cut off
 * from a part of it, one of them could lead, and the others could never send it what they have.
 */
export function isolateFromCore(
  simulation: Simulation,
  core: readonly SimHost[],
  rest: readonly SimHost[],
  atlas: FaultAtlas,
): void {
  const { net, rng } = simulation;
  const leader = simulation.leaderHost();
  const inside = core.map(({ address }) => address);
  const permanentCuts = allowsPermanentCuts(simulation, atlas);
  const draw = (cut: boolean): boolean => (permanentCuts ? rng.below(2) === 0 : cut);
  for (const host of rest) {
    const outside = host.address;
    // A leader that can send but not receive may block the election of a working leader.
    const deaf = permanentCuts && host === leader;
    const inwards = deaf || draw(inside.some((address) => net.isCut(address, outside)));
    const outwards = !deaf && draw(inside.some((address) => net.isCut(outside, address)));
    for (const address of inside) {
      net.setCut(address, outside, inwards);
      net.setCut(outside, address, outwards);
    }
  }
  net.heal((path) => {
    const [from, to] = path.split('>') as [string, string];
    return net.isCut(from, to);
  });
}
