// Undoes a setup in reverse order, also after Ctrl-C, because mounts outlive the process.

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;

export class Teardown {
  readonly #steps: (() => unknown)[] = [];
  #finished: Promise<void> | null = null;
  readonly #onSignal = (): void => void this.run().then(() => process.exit(130));

  constructor() {
    for (const signal of SIGNALS) process.on(signal, this.#onSignal);
  }

  add(step: () => unknown): void {
    this.#steps.push(step);
  }

  run(): Promise<void> {
    return (this.#finished ??= this.#runSteps());
  }

  async #runSteps(): Promise<void> {
    while (this.#steps.length > 0) {
      try {
        await this.#steps.pop()!();
      } catch (error) {
        console.error(error);
        process.exitCode = 1;
      }
    }
    for (const signal of SIGNALS) process.off(signal, this.#onSignal);
  }
}
