// Fails a simulation that touches the real machine, or that has an unhandled rejection. Either
// would make a seed irreproducible or hide a crash.

import crypto from 'node:crypto';
import dns from 'node:dns';
import { syncBuiltinESMExports } from 'node:module';
import net from 'node:net';
import { systemEntropy } from '../../../src/platform/crypto/entropy.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import type { SimLoop } from './loop.js';

type Replacement = readonly [owner: object, name: string, replacement: unknown];

const FORBIDDEN: readonly (readonly [label: string, owner: object, names: readonly string[]])[] = [
  ['systemClock', systemClock, ['now', 'monotonic', 'after', 'every', 'endOfTurn']],
  ['systemEntropy', systemEntropy, ['bytes', 'uuid', 'seed48']],
  ['globalThis', globalThis, ['setTimeout', 'setInterval']],
  ['Math', Math, ['random']],
  ['net', net, ['connect', 'createConnection', 'createServer']],
  ['dns', dns.promises, ['lookup', 'Resolver']],
  ['crypto', crypto, ['randomInt', 'randomUUID', 'scrypt']],
];

/** Runs a simulation. Only one may run at a time in a process. */
export async function isolated<T>(loop: SimLoop, simulate: () => Promise<T>): Promise<T> {
  const failures: unknown[] = [];
  const trap = (name: string) =>
    function forbidden(): never {
      failures.push(new Error(`the simulation used the real ${name}`));
      throw failures.at(-1);
    };
  // Libraries, such as nodemailer's MIME builder, yield with setImmediate.
  const immediate = (run: (...args: unknown[]) => void, ...args: unknown[]): unknown =>
    loop.after(0, () => run(...args), loop.current);
  const restore = replace([
    ...FORBIDDEN.flatMap(([label, owner, names]) =>
      names.map((name): Replacement => [owner, name, trap(`${label}.${name}`)]),
    ),
    [globalThis, 'setImmediate', immediate],
  ]);
  const onFailure = (error: unknown): number => failures.push(error);
  process.on('unhandledRejection', onFailure).on('uncaughtException', onFailure);
  try {
    const result = await simulate();
    if (failures.length === 0) return result;
  } catch (error) {
    failures.push(error);
  } finally {
    process.off('unhandledRejection', onFailure).off('uncaughtException', onFailure);
    restore();
  }
  throw failures[0];
}

/** Returns the function that restores the originals. */
function replace(replacements: readonly Replacement[]): () => void {
  const originals = replacements.map(
    ([owner, name]): Replacement => [owner, name, Reflect.get(owner, name)],
  );
  const assign = (all: readonly Replacement[]): void => {
    for (const [owner, name, value] of all) Reflect.set(owner, name, value);
    syncBuiltinESMExports();
  };
  assign(replacements);
  return () => assign(originals);
}
