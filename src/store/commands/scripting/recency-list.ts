// A set in the order of last use. A Set can keep that order by deleting and adding a member, but V8
// leaves each deleted entry in its hash bucket until the next rehash. Moving the same few members
// therefore takes time in proportion to the size of the Set: 22 us at 10,000 members.

interface Link<T> {
  readonly member: T;
  older: Link<T> | null;
  newer: Link<T> | null;
}

export class RecencyList<T> {
  readonly #links = new Map<T, Link<T>>();
  #oldest: Link<T> | null = null;
  #newest: Link<T> | null = null;

  get size(): number {
    return this.#links.size;
  }

  has(member: T): boolean {
    return this.#links.has(member);
  }

  /** Adds the member as the newest. An existing member keeps its place. */
  add(member: T): void {
    if (this.#links.has(member)) return;
    const link = { member, older: null, newer: null };
    this.#links.set(member, link);
    this.#append(link);
  }

  /** Makes the member the newest. Returns false if it is not in the list. */
  touch(member: T): boolean {
    const link = this.#links.get(member);
    if (link === undefined) return false;
    this.#unlink(link);
    this.#append(link);
    return true;
  }

  delete(member: T): boolean {
    const link = this.#links.get(member);
    if (link === undefined) return false;
    this.#unlink(link);
    return this.#links.delete(member);
  }

  /** Oldest first. The current member may be deleted during the iteration. */
  *[Symbol.iterator](): Generator<T, void> {
    for (let link = this.#oldest; link !== null; link = link.newer) yield link.member;
  }

  #append(link: Link<T>): void {
    link.older = this.#newest;
    link.newer = null;
    if (this.#newest === null) this.#oldest = link;
    else this.#newest.newer = link;
    this.#newest = link;
  }

  #unlink({ older, newer }: Link<T>): void {
    if (older === null) this.#oldest = newer;
    else older.newer = newer;
    if (newer === null) this.#newest = older;
    else newer.older = older;
  }
}
