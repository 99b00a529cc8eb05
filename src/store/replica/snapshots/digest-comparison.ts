// Compares the members' digests at recent checkpoints. The digest of a quorum is taken as correct.

import type { Membership } from '../../raft/types.js';
import type { DigestVerdict } from '../group.js';

/** Checkpoints remembered for each member. */
const CHECKPOINTS_KEPT = 4;

export class DigestComparison {
  readonly #nodeId: string;
  readonly #digests = new Map<string, Map<number, string>>();

  constructor(self: string) {
    this.#nodeId = self;
  }

  /** Records a digest. Later digests from the same member at the same index are ignored. */
  note(from: string, index: number, digest: string): void {
    const known = this.#digests.getOrInsertComputed(from, () => new Map());
    if (known.has(index)) return;
    known.set(index, digest);
    if (known.size > CHECKPOINTS_KEPT) known.delete(Math.min(...known.keys()));
  }

  /** Forgets the digests of members for which `keep` is false. */
  forget(keep: (id: string) => boolean): void {
    for (const id of this.#digests.keys()) if (!keep(id)) this.#digests.delete(id);
  }

  digestOf(id: string, index: number): string | null {
    return this.#digests.get(id)?.get(index) ?? null;
  }

  /** The newest checkpoint of which this member has a digest; 0 for none. */
  get newestOwn(): number {
    return Math.max(0, ...(this.#digests.get(this.#nodeId)?.keys() ?? []));
  }

  verdict(index: number, membership: Membership): DigestVerdict {
    const own = this.digestOf(this.#nodeId, index);
    if (own === null) return 'open';
    const majority = this.majorityDigest(index, membership);
    if (majority !== null) return majority === own ? 'agreed' : 'differs';
    const { voters, outgoing } = membership;
    const known = [...voters, ...outgoing].every((id) => this.digestOf(id, index) !== null);
    return known ? 'split' : 'open';
  }

  /** The digest of a majority at `index`; null if none agrees, or too few are known. */
  majorityDigest(index: number, { voters, outgoing }: Membership): string | null {
    const majority = this.#majorityDigestOf(voters, index);
    const joint = outgoing.length === 0 ? majority : this.#majorityDigestOf(outgoing, index);
    return majority === joint ? majority : null;
  }

  /** The digest that more than half of `ids` have; null if there is none. */
  #majorityDigestOf(ids: readonly string[], index: number): string | null {
    const counts = new Map<string, number>();
    for (const id of ids) {
      const digest = this.digestOf(id, index);
      if (digest === null) continue;
      const count = (counts.get(digest) ?? 0) + 1;
      if (2 * count > ids.length) return digest;
      counts.set(digest, count);
    }
    return null;
  }
}
