// Random bytes. The simulator has its own implementation. Values that must be equal on all members
// are drawn once by the leader and sent in the entry.

import { randomBytes, randomInt, randomUUID } from 'node:crypto';

export interface Entropy {
  bytes(length: number): Buffer;
  /** RFC 9562 version 4. */
  uuid(): string;
  /** Uniform integer in [0, 2^48), the range of an entry's seed. */
  seed48(): number;
}

/** Uniform in [0, 1). */
export function randomFraction(entropy: Entropy): number {
  return entropy.seed48() / 2 ** 48;
}

export const systemEntropy: Entropy = {
  bytes: (length) => randomBytes(length),
  uuid: () => randomUUID(),
  seed48: () => randomInt(2 ** 48 - 1),
};
