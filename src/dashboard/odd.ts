// Detects outliers among the nodes.

/** True if another value occurs more often than `text`. */
export function isRare(text: string, all: readonly string[]): boolean {
  const times = (wanted: string): number => all.filter((each) => each === wanted).length;
  return all.some((other) => times(other) > times(text));
}

/** Whether `value` is more than `factor` times the median of all and more than `floor`. */
export function isHigh(
  value: number,
  all: readonly number[],
  { factor, floor }: { factor: number; floor: number },
): boolean {
  const median = all.toSorted((a, b) => a - b)[Math.floor((all.length - 1) / 2)] ?? 0;
  return value > floor && value > median * factor;
}
