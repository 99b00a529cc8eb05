// An operator who declares key rules of every kind, and forgets them again. The nodes log these
// changes in their own name. The witness replays them, and compares each member's rules.

import { DECLARED_KINDS } from '../../../src/base/protocol/key-declarations.js';
import type { Rng } from '../../../src/store/base/rng.js';
import type { SimClient } from './client.js';
import type { FeatureClients } from './features.js';
import { type Command, type OperationPlan, read } from './operations.js';
import type { Simulation } from './simulation.js';

export function randomDeclaration(rng: Rng, names: readonly string[]): Command {
  const name = names[rng.below(names.length)]!;
  if (rng.below(3) === 0) return ['KEYRULES', 'FORGET', name];
  // Only `reserved` changes the replies to ordinary commands, so it is drawn more often.
  const kind = rng.below(3) === 0 ? 'reserved' : DECLARED_KINDS[rng.below(DECLARED_KINDS.length)]!;
  return ['KEYRULES', 'DECLARE', kind, name];
}

export class Declarations implements FeatureClients {
  readonly #client: SimClient;

  /** `names` are keys and prefixes that other clients use. */
  constructor(simulation: Simulation, names: readonly string[]) {
    const pace = { ...simulation.options.workload, thinkMs: 200, burstMax: 2 };
    const next = (): OperationPlan => read(randomDeclaration(simulation.rng, names));
    this.#client = simulation.makeClient(simulation.hosts, next, [], pace);
  }

  start(): void {
    this.#client.start();
  }

  async drain(): Promise<void> {
    this.#client.stop();
  }

  close(): void {
    this.#client.close();
  }

  verify(): void {}
}
