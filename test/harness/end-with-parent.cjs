// Kills a daemon when the test process exits, which closes the daemon's stdin pipe. daemon.ts loads
// this module into every daemon through NODE_OPTIONS. As an ES module, it would make each of the
// daemon's threads start a module loader.

const { isMainThread } = require('node:worker_threads');

if (isMainThread) {
  process.stdin.once('end', () => process.kill(process.pid, 'SIGKILL'));
  process.stdin.once('error', () => process.kill(process.pid, 'SIGKILL'));
  process.stdin.resume();
  process.stdin.unref();
}
