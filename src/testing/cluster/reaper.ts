// Removes the processes and the directory of a test cluster, even if the test runner is killed. A
// shell waits for its standard input to close. The nodes cannot do this: they may be paused.

import { type ChildProcess, spawn } from 'node:child_process';

/** Each line of input lists all live pids. A dying node may still write, hence the second `rm`. */
const SCRIPT = `
trap '' HUP INT TERM
while read -r line; do pids=$line; done
if [ -n "$pids" ]; then kill -9 $pids; rm -rf "$0"; sleep 1; fi
rm -rf "$0"`;

export class Reaper {
  readonly #shell: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #pids = new Set<number>();

  constructor(directory: string) {
    // In its own process group, the shell survives a signal to the runner's group.
    this.#shell = spawn('/bin/sh', ['-c', SCRIPT, directory], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
    });
    this.#shell.stdin?.on('error', () => {});
    this.#exited = new Promise((resolve) => this.#shell.once('close', resolve));
  }

  watch(child: ChildProcess): void {
    const { pid } = child;
    if (pid === undefined) return;
    this.#pids.add(pid);
    this.#sendPids();
    child.once('exit', () => {
      this.#pids.delete(pid);
      this.#sendPids();
    });
  }

  /** Cleans up now. */
  async finish(): Promise<void> {
    this.#shell.stdin?.end();
    await this.#exited;
  }

  #sendPids(): void {
    this.#shell.stdin?.write(`${[...this.#pids].join(' ')}\n`);
  }
}
