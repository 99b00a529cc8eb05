// The lines that a scenario produces. Events say what the group did (roles, commits, answered
// reads), steps say how (messages, writes). `brief` keeps only events, `quiet` nothing.

export type Detail = 'full' | 'brief' | 'quiet';

export class Trace {
  detail: Detail = 'full';
  #lines: string[] = [];

  event(line: string): void {
    if (this.detail !== 'quiet') this.#lines.push(line);
  }

  step(line: string): void {
    if (this.detail === 'full') this.#lines.push(line);
  }

  /** Returns and removes the lines so far. */
  take(): string[] {
    return this.#lines.splice(0);
  }
}
