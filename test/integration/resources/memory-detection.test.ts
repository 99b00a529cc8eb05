// The launcher and the process find the same memory limit in the files of several kinds of host.

import { execFileSync } from 'node:child_process';
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { cgroupMemoryLimit } from '../../../src/platform/memory-limit.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';

const MB = 2 ** 20;
const PHYSICAL_MB = 8192;
const V1 = '5:cpu,cpuacct:/other\n4:memory:/docker/abc\n0::/';

/** A directory with these files, a `cat` that reads them, and a `node` that prints its flags. */
function hostWith(files: Readonly<Record<string, string | number>>): string {
  const root = temporaryDirectory();
  onTestFinished(() => rmSync(root, { recursive: true }));
  const programs = {
    'bin/cat': `#!/bin/sh\nfor file; do /bin/cat "${root}$file"; done`,
    'bin/node': '#!/bin/sh\necho "$@"',
  };
  for (const [name, text] of Object.entries({ ...programs, ...files })) {
    mkdirSync(dirname(join(root, name)), { recursive: true });
    writeFileSync(join(root, name), `${text}\n`, { mode: 0o755 });
  }
  return root;
}

function nodeFlags(root: string): string {
  const env = { PATH: `${root}/bin:${process.env.PATH}` };
  return execFileSync(join(REPOSITORY, 'bin/node-with-heap'), { env, encoding: 'utf8' });
}

test.each([
  ['v2 container', '0::/', { 'memory.max': 512 * MB }, 512],
  ['v2 without a limit', '0::/', { 'memory.max': 'max' }, PHYSICAL_MB],
  ['v2 parent', '0::/a/b', { 'a/memory.max': 256 * MB, 'a/b/memory.max': 512 * MB }, 256],
  ['v2 throttling', '0::/a', { 'memory.high': 256 * MB, 'a/memory.max': 512 * MB }, 256],
  ['v2 without throttling', '0::/', { 'memory.high': 'max', 'memory.max': 512 * MB }, 512],
  ['v1 container', V1, { 'memory/memory.limit_in_bytes': 512 * MB }, 512],
  ['v1 host', V1, { 'memory/docker/abc/memory.limit_in_bytes': 256 * MB }, 256],
  ['v1 unlimited', V1, { 'memory/memory.limit_in_bytes': '9223372036854771712' }, PHYSICAL_MB],
])(
  'the memory limit and heap size are derived from the cgroup (%s)',
  (_name, cgroup, limits, megabytes) => {
    const files = Object.entries(limits).map(([name, limit]) => [`sys/fs/cgroup/${name}`, limit]);
    const root = hostWith({
      'proc/meminfo': `MemTotal: ${PHYSICAL_MB * 1024} kB`,
      'proc/self/cgroup': cgroup,
      ...Object.fromEntries(files),
    });
    expect(Math.min(PHYSICAL_MB, cgroupMemoryLimit(root) / MB)).toBe(megabytes);
    expect(nodeFlags(root)).toContain(`--max-old-space-size=${megabytes * 0.75} `);
  },
);

test('a cgroup v1 reservation, which Node reports as a constraint, is not a limit', async () => {
  const constraint = vi.spyOn(process, 'constrainedMemory').mockReturnValue(MB);
  onTestFinished(() => constraint.mockRestore());
  vi.resetModules();
  const { systemProcess } = await import('../../../src/platform/process.js');
  expect(systemProcess.totalMemory).toBeGreaterThan(MB);
});

test('the launcher reads the memory size from sysctl on macOS', () => {
  const root = hostWith({ 'bin/sysctl': `#!/bin/sh\n[ "$2" = hw.memsize ] && echo ${2 ** 36}` });
  expect(cgroupMemoryLimit(root)).toBe(Number.POSITIVE_INFINITY);
  expect(nodeFlags(root)).toContain('--max-old-space-size=49152 ');
});
