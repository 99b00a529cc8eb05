// Tasks that run only while this member is the leader.

/** A task for Cluster.lead(). `signal` is aborted when the member loses leadership. */
export type LeaderWork = (term: number, signal: AbortSignal) => unknown;

interface LeaderTask {
  readonly work: LeaderWork;
  /** The term in which the task was started. Null if it needs to be started. */
  term: number | null;
  running: AbortController | null;
}

export class LeaderTasks {
  readonly #tasks = new Set<LeaderTask>();
  readonly #onError: (error: unknown) => void;
  #term: number | null = null;

  constructor(onError: (error: unknown) => void) {
    this.#onError = onError;
  }

  /** Returns a function that cancels the task. */
  add(work: LeaderWork): () => void {
    const task: LeaderTask = { work, term: null, running: null };
    this.#tasks.add(task);
    this.#reconcile(task);
    return () => {
      this.#tasks.delete(task);
      task.running?.abort(new Error('the task was cancelled'));
    };
  }

  /** Starts or aborts tasks after a heartbeat. `term` is null unless this member is the leader. */
  follow(term: number | null): void {
    this.#term = term;
    for (const task of this.#tasks) this.#reconcile(task);
  }

  #reconcile(task: LeaderTask): void {
    const term = this.#term;
    if (task.term !== term) {
      task.running?.abort(new Error('the leadership term has ended'));
      task.running = null;
      task.term = null;
    }
    if (term === null || task.term === term) return;
    task.term = term;
    task.running = new AbortController();
    void this.#run(task, term, task.running.signal);
  }

  async #run(task: LeaderTask, term: number, signal: AbortSignal): Promise<void> {
    try {
      await task.work(term, signal);
    } catch (error) {
      if (signal.aborted) return;
      this.#onError(error);
      // Restart the task on the next heartbeat.
      if (task.term === term) task.term = null;
    }
  }
}
