// Vitest runs this before each file. Without it, fast-check would seed itself from the clock.

import { configureGlobal } from 'fast-check';
import { FUZZ_SEED } from './scale.js';

configureGlobal({ seed: FUZZ_SEED });
