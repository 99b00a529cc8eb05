// A shell in its own network and PID namespaces, so that the manual's commands can use their
// documented ports. Closing the shell kills everything that they started.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { eventually } from '../../harness/waiting.js';

const NAMESPACES = ['--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const USER_NAMESPACE = process.getuid?.() === 0 ? [] : ['--user', '--map-root-user'];
const UNSHARE = [...USER_NAMESPACE, ...NAMESPACES];
const ENABLE_LOOPBACK = 'ip link set lo up';
const TIMEOUT_MS = 60_000;

/** Matches error replies printed by redis-cli and curl, which still exit with status 0. */
export const ERROR_REPLY =
  /^(?:\(error\) )?(?:ERR|NOAUTH|WRONG\w+|CLUSTERDOWN|MISCONF|UNKNOWN) |"error":/m;

/** The reason why this machine cannot create a sandbox, or null if it can. */
export function sandboxUnavailableReason(): string | null {
  const { status, stderr, error } = spawnSync('unshare', [...UNSHARE, 'sh', '-c', ENABLE_LOOPBACK]);
  if (status === 0) return null;
  return `needs root or user namespaces, and ip: ${error?.message ?? stderr.toString().trim()}`;
}

export interface CommandResult {
  readonly status: number;
  readonly output: string;
}

export class Sandbox {
  readonly #shell: ChildProcess;
  #output = '';

  constructor(directory: string, variables: NodeJS.ProcessEnv = {}) {
    const env = { ...process.env, ...variables };
    this.#shell = spawn('unshare', [...UNSHARE, 'bash'], { cwd: directory, env, stdio: 'pipe' });
    this.#shell.stdout!.on('data', (text) => {
      this.#output += String(text);
    });
    this.#shell.stdin!.write(`${ENABLE_LOOPBACK}\n`);
  }

  /** Runs a command as if it were typed into the shell. */
  async run(command: string, timeoutMs = TIMEOUT_MS): Promise<CommandResult> {
    this.#output = '';
    const quoted = `'${command.replaceAll("'", "'\\''")}'`;
    this.#shell.stdin!.write(`eval ${quoted} 2>&1 </dev/null; printf '\\036%d\\036' $?\n`);
    const [, output = '', status] = await eventually(
      command,
      () => /^(.*)\x1e(\d+)\x1e/s.exec(this.#output),
      timeoutMs,
    ).catch((error: Error) => {
      throw new Error(`${error.message}\n${this.#output}`);
    });
    return { status: Number(status), output };
  }

  /**
   * Starts a long-running command and returns its output once it matches `pattern`. Runs `trigger`
   * repeatedly while waiting.
   */
  async start(command: string, pattern: RegExp, trigger = 'true'): Promise<string> {
    await this.run(`${command} >printed 2>&1 &`);
    return this.until(`${trigger} >/dev/null; cat printed`, pattern);
  }

  /** Stops the most recently started command. */
  async end(): Promise<void> {
    await this.run('kill $!; wait $!');
  }

  /** Repeats a command until its output matches `pattern`. */
  async until(command: string, pattern: RegExp): Promise<string> {
    let last = '';
    const found = eventually(
      `${command} prints ${pattern}`,
      async () => {
        last = (await this.run(command)).output;
        return pattern.test(last) ? last : null;
      },
      TIMEOUT_MS,
    );
    return found.catch((error: Error) => {
      throw new Error(`${error.message}\n${last}`);
    });
  }

  async close(): Promise<void> {
    const closed = once(this.#shell, 'close');
    this.#shell.kill('SIGKILL');
    await closed;
  }
}
