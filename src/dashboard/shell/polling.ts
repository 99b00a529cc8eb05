// Loads data for a component while it is mounted and the browser tab is visible.

import { createContext } from 'preact';
import { useContext, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { api, hasStatus } from '../connection.js';

const INTERVAL_MS = 1000;
/** The longest pause after which an overdue refresh marks the data as stale within 5 s. */
export const SLOW_INTERVAL_MS = 2000;
/** A refresh that takes longer marks the data as stale. */
const OVERDUE_MS = 2500;
/** Data that reports its age is stale from this age on. */
const AGE_MS_MAX = 4800;
const ERROR_RETRY_MS = 2000;
const DENIED_RETRY_MS = 30_000;

/** True while no member answers. All data is then stale, however rarely it is refreshed. */
export const SilenceContext = createContext(false);

export interface Polled<Data> {
  /** Undefined while loading. It survives a failed refresh, unless access was denied. */
  readonly data: Data | undefined;
  readonly error: Error | undefined;
  /** True if the data is old, because its refresh has failed or is overdue. */
  readonly isStale: boolean;
  readonly reload: () => void;
  /** Loads the current data once, without showing it. */
  readonly read: () => Promise<Data>;
}

interface PollResult<Data> {
  readonly scope?: string | null;
  readonly data?: Data;
  readonly error?: Error;
  readonly isOverdue?: boolean;
}

interface PollOptions<Data> {
  /** The pause between requests. With 0, only actions and `reload` refresh the data. */
  readonly everyMs?: number;
  /** A 404 ends the polling. By default, it does so only if `everyMs` is 0. */
  readonly stopsIfMissing?: boolean;
  /** The previous data stays visible while a new key loads, if this value is unchanged. */
  readonly scope?: string;
  /** The age in ms of data that the node collects from others. It counts towards `everyMs`. */
  readonly ageOf?: (data: Data) => number;
}

const activePollers = new Set<Poller>();

/** Reloads everything on the page, for example after an action. */
export function reloadAll(): void {
  for (const poller of activePollers) poller.reload();
}

document.addEventListener('visibilitychange', () => {
  for (const poller of activePollers) void poller.runIfDue();
});

/** Runs one request at a time. */
class Poller {
  readonly #poll: () => Promise<number>;
  #timer = 0;
  #isDue = false;
  #isRunning = false;

  /** `poll` resolves with the delay before its next call, or 0 for none. */
  constructor(poll: () => Promise<number>) {
    this.#poll = poll;
  }

  reload(): void {
    this.#isDue = true;
    void this.runIfDue();
  }

  async runIfDue(): Promise<void> {
    while (this.#isDue && !this.#isRunning && !document.hidden && activePollers.has(this)) {
      clearTimeout(this.#timer);
      this.#isDue = false;
      this.#isRunning = true;
      const delay = await this.#poll();
      this.#isRunning = false;
      if (delay > 0) this.#timer = setTimeout(() => this.reload(), delay);
    }
  }
}

function retryDelay(error: unknown): number {
  if (hasStatus(error, 400, 401)) return 0;
  return hasStatus(error, 403) ? DENIED_RETRY_MS : ERROR_RETRY_MS;
}

/** Starts over when `key` changes. A null key loads nothing. */
export function usePoll<Data>(
  key: string | null,
  load: () => Promise<Data>,
  options: PollOptions<Data> = {},
): Polled<Data> {
  const { everyMs = INTERVAL_MS, stopsIfMissing = everyMs === 0, scope = key, ageOf } = options;
  const [result, setResult] = useState<PollResult<Data>>({});
  const current = useRef<Poller | null>(null);
  useLayoutEffect(() => {
    if (key === null) return;
    let expiry = 0;
    const markOverdue = (): void => {
      if (activePollers.has(poller)) setResult((before) => ({ ...before, isOverdue: true }));
    };
    const poller: Poller = new Poller(async () => {
      const watchdog = setTimeout(markOverdue, OVERDUE_MS);
      try {
        const data = await load();
        const isOverdue = (ageOf?.(data) ?? 0) >= AGE_MS_MAX;
        if (activePollers.has(poller)) setResult({ scope, data, isOverdue });
        if (ageOf === undefined) return everyMs;
        clearTimeout(expiry);
        expiry = setTimeout(markOverdue, AGE_MS_MAX - ageOf(data));
        return Math.max(1, everyMs - ageOf(data));
      } catch (error) {
        if (!activePollers.has(poller)) return 0;
        setResult((before) => {
          const keepsData = before.scope === scope && !hasStatus(error, 401, 403, 404);
          return { ...(keepsData ? before : {}), scope, error: error as Error };
        });
        return stopsIfMissing && hasStatus(error, 404) ? 0 : retryDelay(error);
      } finally {
        clearTimeout(watchdog);
      }
    });
    current.current = poller;
    activePollers.add(poller);
    poller.reload();
    return () => void activePollers.delete(poller);
  }, [key, everyMs]);
  const { data, error, isOverdue = false } = result.scope === scope ? result : {};
  const isSilent = useContext(SilenceContext);
  const isStale = data !== undefined && (isOverdue || isSilent || error !== undefined);
  return { data, error, isStale, read: load, reload: () => current.current?.reload() };
}

/** Polls a GET route. After `timeoutMs`, the request fails over to another node. */
export function useApi<Data>(
  path: string | null,
  options: PollOptions<Data> & { readonly timeoutMs?: number } = {},
): Polled<Data> {
  return usePoll(path, () => api.get<Data>(path!, options.timeoutMs), options);
}
