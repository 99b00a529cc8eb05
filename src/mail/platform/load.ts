// Measures event loop utilization.

/** Returns a function that reports the utilization, from 0 to 1, since its previous call. */
export function loadMeter(): () => number {
  let last = performance.eventLoopUtilization();
  return () => {
    const now = performance.eventLoopUtilization();
    const { utilization } = performance.eventLoopUtilization(now, last);
    last = now;
    return Math.round(utilization * 100) / 100;
  };
}
