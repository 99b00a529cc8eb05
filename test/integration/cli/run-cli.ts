// Runs the code of helios-cli in this process, and returns what it prints.

import type { OutputStream } from '../../../src/cli/frame/terminal.js';
import { runCli, terminalOn } from '../../../src/programs/cli.js';
import type { Daemon } from '../../harness/daemon.js';
import { raftInfo } from '../../harness/resp-client.js';
import { eventually } from '../../harness/waiting.js';

export interface CliOutput {
  readonly code: number;
  readonly out: string;
  readonly error: string;
}

/** `env` is the CLI's environment. `isTTY` simulates output to a terminal, and `ask` its user. */
export async function cli(
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
  isTTY = false,
  ask?: (question: string) => Promise<string>,
): Promise<CliOutput> {
  const out = outputTo(isTTY);
  const error = outputTo(isTTY);
  const code = await runCli(args, terminalOn(out, error, env, ask));
  return { code, out: out.text().trim(), error: error.text().trim() };
}

function outputTo(isTTY: boolean): OutputStream & { text(): string } {
  const written: Buffer[] = [];
  return {
    isTTY,
    write: (bytes) => written.push(Buffer.from(bytes)),
    text: () => Buffer.concat(written).toString(),
  };
}

/** Runs helios-cli against this node. */
export function at({ port }: Daemon, ...args: string[]): Promise<CliOutput> {
  return cli(['--port', String(port), ...args]);
}

/** Returns the parsed --json output. Throws if the command fails. */
export async function jsonAt<T>(daemon: Daemon, ...args: string[]): Promise<T> {
  const { code, out, error } = await at(daemon, '--json', ...args);
  if (code !== 0) throw new Error(`${args.join(' ')} ended with ${code}: ${error}`);
  return JSON.parse(out) as T;
}

/** Returns the leader once all given nodes agree on it. */
export function leaderOf(members: readonly Daemon[]): Promise<Daemon> {
  return eventually('a leader', async () => {
    const infos = await Promise.all(members.map(({ port }) => raftInfo(port)));
    const leading = infos.findIndex((info) => info.raft_state === 'Leader');
    const agreed = infos.every((info) => info.raft_leader === members[leading]?.id);
    return leading >= 0 && agreed ? members[leading]! : null;
  });
}

/** Repeats `doctor` until it exits with `status` and its output, joined into one line, matches. */
export async function doctorReports(
  port: number | string,
  status: number,
  verdict: RegExp,
): Promise<void> {
  await eventually(`doctor reports ${verdict}`, async () => {
    const { code, out, error } = await cli(['--port', String(port), 'doctor']);
    const text = `${out} ${error}`.replace(/\s+/g, ' ');
    if (code !== status || !verdict.test(text)) throw new Error(`status ${code}: ${text}`);
    return true;
  });
}
