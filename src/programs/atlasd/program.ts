// The bundle entry point for bin/helios-atlasd, and for programs that replace a part of the daemon,
// such as test/harness/fault-daemon.mjs. Dynamic imports become separate chunks
// (scripts/bundle.mjs).

export { AssertionError } from '../../base/assert.js';
export { DiskError } from '../../platform/files/disk-fault.js';
export { systemPlatform } from '../../store/platform/platform.js';
export { allCommands } from '../../store/server/commands/registry.js';
export { configure } from './configure.js';
export { main, validateUsers } from './main.js';
