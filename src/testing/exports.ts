// The export `helios-atlas/jobs/testing`: test job handlers without a server or real delays.

export { MemoryJobStore } from './memory-store.js';
export { TestClock } from './test-clock.js';
