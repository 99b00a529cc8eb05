// Finds the memory limit of this process's cgroup. bin/node-with-heap repeats the search in shell,
// because the heap must be sized before Node starts.

import { readFileSync } from 'node:fs';

/**
 * The lowest limit of the cgroup and its ancestors, in bytes; Infinity if there is none. A
 * container may see its own cgroup at the mount point, under any path, so the search includes that.
 * `root` is prepended to all paths.
 */
export function cgroupMemoryLimit(root = ''): number {
  const limits = readOrEmpty(`${root}/proc/self/cgroup`)
    .split('\n')
    .flatMap(limitFiles)
    .map((file) => Number(readOrEmpty(root + file)))
    .filter((limit) => limit > 0);
  return Math.min(...limits);
}

/** `line` is `0::/path` under cgroup v2, and `4:memory:/path` under v1. */
function limitFiles(line: string): string[] {
  const [, controllers, path] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
  if (controllers === undefined || path === undefined) return [];
  const isV2 = controllers === '';
  if (!isV2 && !controllers.split(',').includes('memory')) return [];
  const mount = isV2 ? '/sys/fs/cgroup' : '/sys/fs/cgroup/memory';
  // Above memory.high, the kernel throttles the process heavily.
  const files = isV2 ? ['memory.max', 'memory.high'] : ['memory.limit_in_bytes'];
  const names = path.split('/');
  return names.flatMap((_, depth) =>
    files.map((file) => `${mount}${names.slice(0, depth + 1).join('/')}/${file}`),
  );
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
