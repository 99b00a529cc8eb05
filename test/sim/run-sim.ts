// Runs `npm run sim` for a test. The simulator needs its own process, because it replaces global
// functions (cluster/guard.ts).

import { spawn } from 'node:child_process';
import { JIT_FLAGS } from '../harness/jit-flags.js';

export function sim(...args: string[]): Promise<{ code: number | null; output: string }> {
  return new Promise((resolve) => {
    const child = spawn(process.execPath, [...JIT_FLAGS, 'test/sim/main.mjs', ...args], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let output = '';
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (chunk) => {
        output += String(chunk);
      });
    }
    child.on('close', (code) => resolve({ code, output }));
  });
}
