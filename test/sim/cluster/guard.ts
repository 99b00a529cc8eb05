// Makes sure that a run does not touch the real machine. While it runs, every function that gives
// access to time, randomness, files and sockets throws, and the run fails. They are replaced before
// a run and restored after it.

import crypto from 'node:crypto';
import dns from 'node:dns';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';

type Functions = Record<string, unknown>;

const ALLOWED = new Set(['promises', 'constants', 'Stats', 'Dirent', 'ReadStream', 'WriteStream']);

const FORBIDDEN: readonly (readonly [owner: Functions, names: readonly string[]])[] = [
  [
    globalThis as unknown as Functions,
    ['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask'],
  ],
  [Math as unknown as Functions, ['random']],
  [Date as unknown as Functions, ['now']],
  [performance as unknown as Functions, ['now']],
  [fs as unknown as Functions, functionsOf(fs as unknown as Functions)],
  [fs.promises as unknown as Functions, functionsOf(fs.promises as unknown as Functions)],
  [net as unknown as Functions, ['connect', 'createConnection', 'createServer']],
  [dns as unknown as Functions, ['lookup', 'resolve']],
  [crypto as unknown as Functions, ['randomBytes', 'randomInt', 'randomUUID', 'randomFillSync']],
];

function functionsOf(owner: Functions): string[] {
  return Object.keys(owner).filter(
    (name) => typeof owner[name] === 'function' && !ALLOWED.has(name) && /^[a-z]/.test(name),
  );
}

/** Runs `run` with every function in FORBIDDEN replaced by a stub that throws. */
export async function withoutRealIo<T>(
  run: () => Promise<T>,
  onViolation: (functionName: string) => void,
): Promise<T> {
  const restorers: (() => void)[] = [];
  for (const [owner, names] of FORBIDDEN) {
    for (const name of names) {
      const real = owner[name];
      const trap = (): never => {
        onViolation(name);
        throw new Error(`the simulation called the real ${name}`);
      };
      owner[name] = trap;
      restorers.push(() => {
        owner[name] = real;
      });
    }
  }
  syncBuiltinESMExports();
  try {
    return await run();
  } finally {
    for (const restore of restorers) restore();
    syncBuiltinESMExports();
  }
}
