// The longest time without a write, and percentiles.

/** The longest interval between successive `times` (ascending, ms) that ends in [from, to]. */
export function longestGap(times: readonly number[], from: number, to: number): number {
  let longest = 0;
  for (let i = 1; i < times.length; i++) {
    const at = times[i]!;
    if (at >= from && at <= to) longest = Math.max(longest, at - times[i - 1]!);
  }
  return longest;
}

/** The smallest of `values` that is at least as large as the fraction `share` of them. */
export function percentile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil(sorted.length * share) - 1)] ?? Number.NaN;
}
