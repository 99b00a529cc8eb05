// Runs helios-smtp or helios-proxy from any build as a child process.

import { type ChildProcess, spawn } from 'node:child_process';
import { endProcess } from '../e2e/smtp/node.js';
import { END_WITH_PARENT } from './daemon.js';
import { freePorts } from './ports.js';
import { eventually } from './waiting.js';

export interface MailProgram {
  readonly smtpPort: number;
  readonly httpPort: number;
  end(): Promise<void>;
}

/** Resolves when the program is ready, which may be before it has connected to the store. */
export async function startMail(
  program: string,
  flags: readonly string[],
  env: Readonly<Record<string, string>> = {},
): Promise<MailProgram> {
  const [smtpPort, httpPort] = (await freePorts(2)) as [number, number];
  const ports = [`--smtp-port=${smtpPort}`, `--metrics-port=${httpPort}`];
  const hosts = { SMTP_HOST: '127.0.0.1', METRICS_HOST: '127.0.0.1' };
  const own = { NODE_ID: '', VALKEY_URL: '', NODE_OPTIONS: END_WITH_PARENT };
  const child: ChildProcess = spawn(program, [...flags, ...ports], {
    env: { ...process.env, ...hosts, ...own, ...env },
  });
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (text) => {
      output += String(text);
    });
  }
  await eventually(`${program} is ready`, () => /Ready/.test(output) || child.exitCode !== null);
  if (child.exitCode !== null) throw new Error(`${program} ended: ${output}`);
  return { smtpPort, httpPort, end: () => endProcess(child, 'SIGKILL') };
}
