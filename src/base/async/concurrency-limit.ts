// Limits how many tasks run at once.

// A default import of this ES module fails when an application bundles Helios as CommonJS.
import { limitFunction } from 'p-limit';

type Task<Result> = () => Result | Promise<Result>;

export interface ConcurrencyLimit {
  /** Runs a task once fewer than the limit are running. Tasks start in the order of the calls. */
  <Result>(task: Task<Result>): Promise<Result>;
  /** The tasks that are running or waiting. */
  readonly taskCount: number;
}

export function concurrencyLimit(concurrency: number): ConcurrencyLimit {
  const inTurn = limitFunction(async (task: Task<unknown>) => task(), { concurrency });
  async function limit<Result>(task: Task<Result>): Promise<Result> {
    limit.taskCount += 1;
    try {
      return (await inTurn(task)) as Result;
    } finally {
      limit.taskCount -= 1;
    }
  }
  limit.taskCount = 0;
  return limit;
}
