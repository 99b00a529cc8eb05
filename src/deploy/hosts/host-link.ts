// Starts the agent on a host over ssh, and calls it.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { CliError } from '../../cli/frame/errors.js';
import { readPackageFile } from '../../platform/process.js';
import { shellWord } from '../init/templates.js';
import {
  type AgentCalls,
  type AgentReply,
  KEEPALIVE_MS,
  REPLY_MARK,
  SERVICE_PATH,
} from './protocol.js';

const SSH_OPTIONS = [
  '-T',
  '-oConnectTimeout=10',
  '-oServerAliveInterval=5',
  '-oServerAliveCountMax=6',
];
const EXIT = { noSudo: 91, noNode: 92, oldNode: 93, ssh: 255 };
const SLOW_CALL_MS = 15_000;
const ERROR_LENGTH_MAX = 1_000;

/** Runs the first line of the input, which is the agent's source as a JSON string. */
const LOADER = `let text = "";
process.stdin.setEncoding("utf8").on("data", function load(chunk) {
  text += chunk;
  if (text.endsWith("\\n")) {
    process.stdin.off("data", load);
    new Function("require", JSON.parse(text))(require);
  }
});`;

function minimumNode(): string {
  return JSON.parse(readPackageFile('package.json')).engines.node.replace('>=', '');
}

/** One line, which any login shell passes on to sh. */
function remoteCommand(): string {
  const script = `sudo=;
    if [ "$(id -u)" -ne 0 ]; then sudo="sudo -n"; $sudo true </dev/null || exit ${EXIT.noSudo}; fi;
    node=$(PATH=${SERVICE_PATH}; command -v node) || exit ${EXIT.noNode};
    version=$("$node" --version) || exit 1;
    printf "%s\\n" v${minimumNode()} "$version" | sort -CV || { echo "$version" >&2; exit ${EXIT.oldNode}; };
    exec $sudo "$node" -e ${shellWord(LOADER)}`;
  return `sh -c ${shellWord(script.replace(/\n\s*/g, ' '))}`;
}

export class HostLink {
  /** Called at intervals while a call has no reply. */
  onSlowCall: (elapsedMs: number) => void = () => {};
  readonly #login: string;
  readonly #ssh: ChildProcessWithoutNullStreams;
  /** The agent replies in the order of the calls. */
  readonly #waiting: ((reply: AgentReply) => void)[] = [];
  #keepalive: NodeJS.Timeout | undefined;
  #errorOutput = '';
  #failure: string | null = null;

  /** `login` is `host` or `user@host`. Rejects with a CliError that names the remedy. */
  static async open(login: string): Promise<HostLink> {
    const source = readPackageFile('dist/platform/deploy-agent.cjs');
    const link = new HostLink(login);
    await link.#send(source);
    link.#keepalive = setInterval(() => link.#ssh.stdin.write('\n'), KEEPALIVE_MS).unref();
    return link;
  }

  private constructor(login: string) {
    this.#login = login;
    const ssh = spawn('ssh', [...SSH_OPTIONS, login, remoteCommand()]);
    this.#ssh = ssh;
    // The exit status explains a broken pipe.
    ssh.stdin.on('error', () => {});
    ssh.stderr.on('data', (text) => {
      this.#errorOutput = `${this.#errorOutput}${text}`.slice(-ERROR_LENGTH_MAX);
    });
    ssh.on('error', ({ message }) => this.#fail(`${message}. Install an OpenSSH client here`));
    ssh.on('close', (status) => this.#fail(this.#explain(status)));
    createInterface({ input: ssh.stdout }).on('line', (line) => {
      const reply = parseReply(line);
      if (reply !== null) this.#waiting.shift()?.(reply);
    });
  }

  /** Rejects with a CliError. */
  call<Name extends keyof AgentCalls>(
    name: Name,
    ...args: Parameters<AgentCalls[Name]>
  ): Promise<ReturnType<AgentCalls[Name]>> {
    return this.#send([name, ...args]) as Promise<ReturnType<AgentCalls[Name]>>;
  }

  close(): void {
    clearInterval(this.#keepalive);
    this.#ssh.stdin.end();
    // A call may hang, for example on a dead file server.
    if (this.#waiting.length > 0) this.#ssh.kill();
  }

  async #send(message: unknown): Promise<unknown> {
    const sentAt = performance.now();
    const timer = setInterval(() => this.onSlowCall(performance.now() - sentAt), SLOW_CALL_MS);
    const { result, error } = await new Promise<AgentReply>((resolve) => {
      if (this.#failure !== null) return resolve({ error: this.#failure });
      this.#waiting.push(resolve);
      this.#ssh.stdin.write(`${JSON.stringify(message)}\n`);
    });
    clearInterval(timer);
    if (error !== undefined) throw new CliError(`${this.#login}: ${error}`);
    return result;
  }

  #fail(error: string): void {
    this.#failure ??= error;
    for (const resolve of this.#waiting.splice(0)) resolve({ error: this.#failure });
  }

  #explain(status: number | null): string {
    const output = this.#errorOutput.trim().split('\n').at(-1) || `exit status ${status}`;
    if (this.#keepalive !== undefined) return `the connection was lost (${output})`;
    const installNode = `Install Node ${minimumNode()} or newer in /usr/bin or /usr/local/bin`;
    switch (status) {
      case EXIT.noSudo:
        return `sudo failed (${output}). Allow this user sudo without a password, or log in as root`;
      case EXIT.noNode:
        return `Node is missing. ${installNode}`;
      case EXIT.oldNode:
        return `Node is too old (${output}). ${installNode}`;
      case EXIT.ssh:
        return `ssh failed (${output}). Make "ssh ${this.#login}" work, or set the node's ssh in hosts.yaml`;
      default:
        return `cannot run Node as root: ${this.#errorOutput.trim() || output}`;
    }
  }
}

/** Null for other output, and for a reply that a lost connection has cut off. */
function parseReply(line: string): AgentReply | null {
  const at = line.indexOf(REPLY_MARK);
  try {
    return at < 0 ? null : JSON.parse(line.slice(at + REPLY_MARK.length));
  } catch {
    return null;
  }
}
