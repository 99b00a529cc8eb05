// Counts the writes forwarded to each leader. Writes get sequence numbers when they are sent, so
// sampling the sequence at each leader change is enough.

export class ForwardedWrites {
  readonly #nodeId: string;
  readonly #countByLeader = new Map<string, number>();
  #leader = '';
  #writesAtLastSample = 0;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** `leader` is empty if unknown. `numbered` is the total number of writes sent so far. */
  follow(leader: string, numbered: number): void {
    const count = numbered - this.#writesAtLastSample;
    if (count > 0 && this.#leader !== '' && this.#leader !== this.#nodeId) {
      this.#countByLeader.set(this.#leader, (this.#countByLeader.get(this.#leader) ?? 0) + count);
    }
    this.#leader = leader;
    this.#writesAtLastSample = numbered;
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#countByLeader;
  }
}
