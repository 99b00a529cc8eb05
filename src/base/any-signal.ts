// Combines abort signals.

const sourcesOf = new WeakMap<AbortSignal, readonly AbortSignal[]>();

/**
 * Like AbortSignal.any(), but keeps the sources alive as long as the result. Node 20 would collect
 * a source from AbortSignal.timeout(), which then never fires.
 */
export function anySignal(sources: AbortSignal[]): AbortSignal {
  const signal = AbortSignal.any(sources);
  sourcesOf.set(signal, sources);
  return signal;
}
