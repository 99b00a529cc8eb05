// A process may load the libraries twice, from helios-atlas and from helios-client, and pass
// objects from one copy to the other. This file lets the copies agree on classes and on state.
// A symbol that such an object carries comes from Symbol.for() for the same reason.

const isOrdinaryInstance = Function.prototype[Symbol.hasInstance];

/** Makes `instanceof type` true for the instances of every copy's class of this name. */
export function shareClass(type: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`helios-atlas.${name}`);
  Object.defineProperty(type.prototype, brand, { value: true });
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // Subclasses inherit this method, but must not match the instances of their parent.
      if (this !== type) return isOrdinaryInstance.call(this, value);
      return typeof value === 'object' && value !== null && brand in value;
    },
  });
}

/** The process's one value of this name, which the first copy provides. A new shape needs a new name. */
export function shareState<State extends object>(name: string, initial: State): State {
  const registry = globalThis as Record<symbol, object | undefined>;
  const key = Symbol.for(`helios-atlas.${name}`);
  registry[key] ??= initial;
  return registry[key] as State;
}
