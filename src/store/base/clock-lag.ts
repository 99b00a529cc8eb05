// A measurement of how far cluster time is behind the voters' clocks. Members save it and send it
// to each other (store/replica/saved-clock-lag.ts).

export interface ClockLag {
  readonly ms: number;
  /** The cluster time of the measurement, in Unix ms. */
  readonly measuredAt: number;
}

/** The lag of a member that has never saved one. Every real measurement is newer. */
export const NO_CLOCK_LAG: ClockLag = { ms: 0, measuredAt: 0 };
