// helios-policy as a process.

import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { endProcess } from '../../e2e/smtp/node.js';
import { END_WITH_PARENT } from '../../harness/daemon.js';
import { REPOSITORY } from '../../harness/repository.js';
import { eventually } from '../../harness/waiting.js';

export interface PolicyProcess {
  readonly port: number;
  end(): Promise<void>;
}

export async function startPolicy(
  flags: readonly string[],
  checkout = REPOSITORY,
): Promise<PolicyProcess> {
  const any = ['-policy-listen=127.0.0.1:0', '-metrics-port=0'];
  const child: ChildProcess = spawn(join(checkout, 'bin/helios-policy'), [...any, ...flags], {
    env: { ...process.env, NODE_OPTIONS: END_WITH_PARENT },
  });
  let output = '';
  for (const stream of [child.stdout!, child.stderr!]) {
    stream.on('data', (text) => {
      if (output.length < 10_000) output += String(text);
    });
  }
  const ready = await eventually('helios-policy is ready', () => {
    if (child.exitCode !== null) throw new Error(`helios-policy ended: ${output}`);
    return /Ready .*policy (\d+)/.exec(output);
  });
  return { port: Number(ready[1]), end: () => endProcess(child, 'SIGTERM') };
}
