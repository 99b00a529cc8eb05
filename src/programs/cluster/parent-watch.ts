// Stops a child process when its launcher exits. helios-cluster preloads this into each child with
// `node --import`. Standard input is a pipe from the launcher, so it closes even after SIGKILL. The
// child then sends itself SIGTERM, and exits after GRACE_MS at the latest.

const GRACE_MS = 30_000;

function onParentExit(): void {
  setTimeout(() => process.exit(1), GRACE_MS).unref();
  process.kill(process.pid, 'SIGTERM');
}

process.stdin.once('end', onParentExit);
process.stdin.once('error', onParentExit);
process.stdin.resume();
// The pipe must not keep the process alive.
if ('unref' in process.stdin) process.stdin.unref();
