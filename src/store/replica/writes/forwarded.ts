// How many writes of this node's clients other members got, by leader. Writes are numbered when
// they are sent, so the numbers at each change of the leader are enough.

export class Forwarded {
  readonly #nodeId: string;
  readonly #counts = new Map<string, number>();
  #leader = '';
  #numbered = 0;

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /** `leader` leads, or none if it is empty; `numbered` writes have been sent until now. */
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
