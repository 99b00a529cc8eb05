// Unix times in commands, such as the time of EXPIREAT. Clients compute them by their own clocks,
// and keys expire by the time of the log. While these differ (replica/cluster-time.ts), the node
// that receives a command moves its times by the difference. A script asks for TIME, so its times
// are those of the log already.

type Args = readonly string[];
/** `unit`: in ms. */
type Place = readonly [at: number, unit: 1 | 1000];

/** Says which arguments are Unix times. */
export type ClientTimes = (args: Args) => readonly Place[];

export function timeAt(at: number, unit: 1 | 1000): ClientTimes {
  const places: readonly Place[] = [[at, unit]];
  return () => places;
}

/** EXAT and PXAT among the options from args[from] on. */
export function timesInOptions(from: number): ClientTimes {
  return (args) => {
    const places: Place[] = [];
    for (let i = from; i < args.length; i++) {
      const word = args[i]!.toLowerCase();
      if (word === 'exat' || word === 'pxat') places.push([i + 1, word === 'exat' ? 1000 : 1]);
    }
    return places;
  };
}

/**
 * `args` with these times earlier by `ms`; null if there are none. What is no time is left for the
 * command to refuse.
 */
export function withEarlierTimes(args: Args, times: ClientTimes, ms: number): string[] | null {
  const places = times(args);
  if (places.length === 0) return null;
  const moved = [...args];
  for (const [at, unit] of places) {
    const text = args[at] ?? '';
    // 0 is no time for RESTORE, and an error for SET.
    if (!/^[1-9][0-9]{0,14}$/.test(text)) continue;
    moved[at] = String(Math.max(1, Math.round(Number(text) - ms / unit)));
  }
  return moved;
}
