// What bin/helios-atlasd runs, and what programs need that run it with a part replaced, such as
// test/harness/fault-daemon.mjs. The build puts it and all that it imports into few files
// (scripts/bundle.mjs). What is imported later is in files of its own.

export { AssertionError } from '../base/assert.js';
export { configure } from '../cli/atlasd.js';
export { DiskError } from '../platform/disk-fault.js';
export { systemPlatform } from '../platform/platform.js';
export { main, validateUsers } from './main.js';
export { allCommands } from './server/commands/registry.js';
