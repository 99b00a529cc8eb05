// Counts the writes forwarded to each leader. Writes get sequence numbers when they are sent, so
// sampling the sequence at each leader change is enough.

export class Forwarded {
  readonly #nodeId: string;
  readonly #counts = new Map<string, number>();
  #leader = '';
  #numbered = 0;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** `leader` is empty if unknown. `numbered` is the total number of writes sent so far. */
  follow(leader: string, numbered: number): void {
    const count = numbered - this.#numbered;
    if (count > 0 && this.#leader !== '' && this.#leader !== this.#nodeId) {
      this.#counts.set(this.#leader, (this.#counts.get(this.#leader) ?? 0) + count);
    }
    this.#leader = leader;
    this.#numbered = numbered;
  }

  get counts(): ReadonlyMap<string, number> {
    return this.#counts;
  }
}
