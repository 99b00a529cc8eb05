// V8 flags for the processes of `npm test`. Most test code runs too briefly to repay the optimizing
// compiler, which by default takes up to 40% of the CPU time. CI keeps the defaults.

import { IS_SAMPLING } from './scale.js';

const LESS_INLINING = ['--max-inlined-bytecode-size-cumulative=100'];
/** Node refuses unknown flags, and this one is gone after version 20. */
const LATER_OPTIMIZING = process.version.startsWith('v20.') ? ['--interrupt-budget=300000'] : [];

export const JIT_FLAGS: readonly string[] = IS_SAMPLING
  ? [...LESS_INLINING, ...LATER_OPTIMIZING]
  : [];
