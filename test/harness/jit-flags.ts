// V8 flags for the processes of `npm test`. Most test code runs too briefly to repay the optimizing
// compiler, which by default takes up to 40% of the CPU time. CI keeps the defaults.

import { IS_SAMPLING } from './scale.js';

export const JIT_FLAGS: readonly string[] = IS_SAMPLING
  ? ['--max-inlined-bytecode-size-cumulative=100']
  : [];
