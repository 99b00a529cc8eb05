// Types of hunt.mjs.

import type { Mutant } from './mutant.js';

export interface HuntOptions {
  build(name: string): string;
  runJob(
    directory: string,
    job: { readonly seeds: readonly number[] },
    onSeed: (outcome: { readonly failure: string }) => void,
  ): Promise<number>;
  readonly ms: number;
  readonly seedsMax: number;
  readonly knownSeed?: number;
}
export function hunt(
  mutant: Mutant,
  options: HuntOptions,
): Promise<{ readonly isCaught: boolean; readonly seeds: string; readonly failure: string }>;
