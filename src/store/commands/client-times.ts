// Adjusts absolute timestamps in commands such as EXPIREAT. Clients use their wall clocks, but keys
// expire by log time. While the two differ (replica/cluster-time.ts), the receiving node shifts the
// timestamps by the difference. Scripts need no adjustment, because TIME gives them log time.

type Args = readonly string[];
/** The index of a timestamp argument, and its unit in milliseconds. */
type TimestampArgument = readonly [at: number, unit: 1 | 1000];

/** Returns the positions of the arguments that are Unix timestamps. */
export type ClientTimes = (args: Args) => readonly TimestampArgument[];

export function timeAt(at: number, unit: 1 | 1000): ClientTimes {
  const timestamps: readonly TimestampArgument[] = [[at, unit]];
  return () => timestamps;
}

/** Finds the timestamps of EXAT and PXAT options, starting at args[from]. */
export function timesInOptions(from: number): ClientTimes {
  return (args) => {
    const timestamps: TimestampArgument[] = [];
    for (let i = from; i < args.length; i++) {
      const word = args[i]!.toLowerCase();
      if (word === 'exat' || word === 'pxat') timestamps.push([i + 1, word === 'exat' ? 1000 : 1]);
    }
    return timestamps;
  };
}

/**
 * Returns a copy of `args` with each timestamp moved back by `ms`, or null if there are none.
 * Invalid timestamps are left for the command to reject.
 */
export function withEarlierTimes(args: Args, times: ClientTimes, ms: number): string[] | null {
  const timestamps = times(args);
  if (timestamps.length === 0) return null;
  const moved = [...args];
  for (const [at, unit] of timestamps) {
    const text = args[at] ?? '';
    // 0 means "no expiry" for RESTORE, and is an error for SET.
    if (!/^[1-9][0-9]{0,14}$/.test(text)) continue;
    moved[at] = String(Math.max(1, Math.round(Number(text) - ms / unit)));
  }
  return moved;
}
