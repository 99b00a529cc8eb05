// What `import ... from 'helios-atlas/jobs/testing'` gives: queues of jobs for tests of the
// programs that use them, without a server and without waiting.

export { MemoryJobStore } from './memory-store.js';
export { TestClock } from './test-clock.js';
