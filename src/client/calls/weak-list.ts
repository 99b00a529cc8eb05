// An iterable set that does not keep its members from being garbage collected.

export class WeakList<T extends object> {
  readonly #members = new WeakSet<T>();
  readonly #refs = new Set<WeakRef<T>>();
  readonly #cleanup = new FinalizationRegistry<WeakRef<T>>((ref) => this.#refs.delete(ref));

  add(member: T): void {
    if (this.#members.has(member)) return;
    const ref = new WeakRef(member);
    this.#members.add(member);
    this.#refs.add(ref);
    this.#cleanup.register(member, ref);
  }

  /** The members that are still alive, in the order in which they were added. */
  toArray(): T[] {
    return [...this.#refs].flatMap((ref) => ref.deref() ?? []);
  }
}
