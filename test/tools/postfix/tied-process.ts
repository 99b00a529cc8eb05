// Runs a server that exits when this process does, even if this process is killed.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';

/** Signals the server when stdin closes. */
const UNTIL_INPUT_ENDS = '"$@" & read -r _; kill -s "$0" $!; wait $!';

export class TiedProcess {
  readonly #shell: ChildProcess;
  readonly #ended: Promise<unknown>;

  constructor(command: readonly string[], signal: 'TERM' | 'KILL') {
    const args = ['-c', UNTIL_INPUT_ENDS, signal, ...command];
    // A signal to our process group, such as Ctrl-C, must not end the shell before the server.
    this.#shell = spawn('sh', args, { stdio: ['pipe', 'ignore', 'ignore'], detached: true });
    this.#ended = once(this.#shell, 'exit');
  }

  async stop(): Promise<void> {
    this.#shell.stdin!.end();
    await this.#ended;
  }
}
