// The process and its host: facts, signals, arguments and exit. Only this file uses `process` and
// node:os. exitFatal() is the only way to exit because of an error, exit() the only normal way.

import { existsSync, readFileSync } from 'node:fs';
import { arch, hostname, networkInterfaces, release, totalmem, type } from 'node:os';
import { basename } from 'node:path';
import { fileURLToPath } from 'node:url';
import { getHeapStatistics, setFlagsFromString } from 'node:v8';
import { OperationalError } from '../base/errors.js';
import { cgroupMemoryLimit } from './memory-limit.js';
import { clientDescriptors, type DescriptorUsage } from './network/descriptors.js';

/** Memory in bytes. */
export interface MemoryUsage {
  /** Resident set of the process. */
  readonly rss: number;
  /** Used by the JavaScript heap and the memory tied to it (buffers). */
  readonly used: number;
  readonly heapUsed: number;
  /** Reserved for the heap. */
  readonly heapTotal: number;
  /** Buffers and other memory tied to heap objects. */
  readonly external: number;
}

/** CPU seconds used since the process started. */
export interface CpuUsage {
  readonly user: number;
  readonly system: number;
}

/** Information about this process and its host. Tests substitute their own implementation. */
export interface ProcessInfo {
  readonly pid: number;
  /** The script, or the runtime if there is none. */
  readonly executable: string;
  /** True if `helios-cli deploy` has installed this package. */
  readonly isDeployed?: boolean;
  readonly hostname: string;
  /** As INFO prints it: `Linux 6.1.0 x86_64`. */
  readonly os: string;
  readonly archBits: 32 | 64;
  readonly runtime: string;
  /** The machine's memory or the container's limit, whichever is lower, in bytes. */
  readonly totalMemory: number;
  /** The size at which V8's heap overflows, in bytes. */
  readonly heapLimit?: number;
  memory(): MemoryUsage;
  cpu(): CpuUsage;
  clientDescriptors?(): DescriptorUsage;
  /** Seconds since the process started, with fractions. */
  uptime(): number;
  /** Runs a full garbage collection. False if the runtime does not allow it (no --expose-gc). */
  collectGarbage(): boolean;
  /** A single full collection that keeps compiled code, for use under load. */
  collectOnce?(): void;
  /** If enabled, V8 collects garbage whenever the heap has grown by 25%. */
  limitHeapGrowth?(limits: boolean): void;
}

const ARCH_NAMES: Readonly<Record<string, string>> = { x64: 'x86_64', arm64: 'aarch64' };

/** Up to this heap size, a full GC takes only tens of milliseconds. */
export const SMALL_HEAP_BYTES = 64 * 2 ** 20;
const LAST_RESORT_GC = { type: 'major', execution: 'sync', flavor: 'last-resort' } as const;

let lastRss = 0;

/** Linux needs a file descriptor to read the resident size. Without one, the last value is used. */
function memoryUsage(): Omit<MemoryUsage, 'used'> {
  try {
    const usage = process.memoryUsage();
    lastRss = usage.rss;
    return usage;
  } catch {
    const heap = getHeapStatistics();
    return {
      rss: lastRss,
      heapUsed: heap.used_heap_size,
      heapTotal: heap.total_heap_size,
      external: heap.external_memory,
    };
  }
}

/** Where `helios-cli deploy` installs packages (deploy/agent/releases.ts). */
const RELEASES_DIRECTORY = '/opt/helios/releases';

let totalMemory: number | undefined;

/** The libraries import this object, so it reads no file until asked. A bundle has no package. */
export const systemProcess: ProcessInfo = {
  pid: process.pid,
  executable: process.argv[1] ?? process.execPath,
  get isDeployed() {
    return packagePath('').startsWith(`${RELEASES_DIRECTORY}/`);
  },
  hostname: hostname(),
  os: `${type()} ${release()} ${ARCH_NAMES[arch()] ?? arch()}`,
  archBits: arch() === 'ia32' || arch() === 'arm' ? 32 : 64,
  runtime: `node ${process.versions.node}`,
  get totalMemory() {
    // Not process.constrainedMemory(), which mistakes a cgroup v1 reservation for a limit.
    totalMemory ??= Math.min(totalmem(), cgroupMemoryLimit());
    return totalMemory;
  },
  heapLimit: getHeapStatistics().heap_size_limit,
  memory() {
    const { rss, heapUsed, heapTotal, external } = memoryUsage();
    return { rss, used: heapUsed + external, heapUsed, heapTotal, external };
  },
  cpu() {
    const { user, system } = process.cpuUsage();
    return { user: user / 1e6, system: system / 1e6 };
  },
  uptime: () => process.uptime(),
  clientDescriptors,
  collectGarbage() {
    if (globalThis.gc === undefined) return false;
    const isSmall = (): boolean => memoryUsage().heapUsed < SMALL_HEAP_BYTES;
    if (!isSmall()) globalThis.gc();
    // V8 returns free pages only after a last-resort GC, which is too slow for large heaps.
    if (isSmall()) globalThis.gc(LAST_RESORT_GC);
    return true;
  },
  collectOnce() {
    globalThis.gc?.();
    // Another thread frees dead buffers. The next collection waits until it has finished.
    globalThis.gc?.({ type: 'minor' });
  },
  limitHeapGrowth: (limits) => setFlagsFromString(`--heap-growing-percent=${limits ? 25 : 0}`),
};

/** Returns an external IP address of this machine, preferring IPv4, or else `fallback`. */
export function externalAddress(fallback = hostname()): string {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  const outside = all.filter(({ internal, scopeid }) => !internal && !scopeid);
  const first = outside.find(({ family }) => family === 'IPv4') ?? outside[0];
  return first?.address ?? fallback;
}

export type SignalName = 'SIGTERM' | 'SIGINT' | 'SIGHUP' | 'SIGUSR1' | 'SIGUSR2';

/** Calls `run` for each signal, instead of the default action, until cancelled. */
export function onSignal(signal: SignalName, run: () => void): { cancel(): void } {
  process.on(signal, run);
  return { cancel: () => process.off(signal, run) };
}

/** Calls `run` for all uncaught exceptions and rejections. */
export function onUncaught(run: (error: unknown) => void): void {
  process.on('uncaughtException', run);
  process.on('unhandledRejection', run);
}

export function environment(name: string): string | undefined {
  return process.env[name];
}

/** The width of the terminal, or 80 if standard output is not a terminal. */
export function outputColumns(): number {
  return process.stdout.columns || 80;
}

/** The arguments after the script name. */
export function commandLine(): readonly string[] {
  return process.argv.slice(2);
}

/** Redacts `secrets` from the command line in `ps`. They are visible until this call. */
export function hideInProcessList(secrets: readonly string[], replacement: string): void {
  const words = process.argv.slice(1);
  const shown = words.map((word) => {
    const secret = secrets.find((each) => word.endsWith(each));
    return secret === undefined ? word : word.slice(0, -secret.length) + replacement;
  });
  if (shown.every((word, at) => word === words[at])) return;
  // The title is truncated to the length of the original command line.
  process.title = [basename(words[0]!), ...shown.slice(1)].join(' ');
}

/** Exits normally. The caller must flush and close everything first. */
export function exit(code = 0): never {
  process.exit(code);
}

/** Exits with status 1 for an OperationalError, or 70 (EX_SOFTWARE) for a bug. Logs nothing. */
export function exitFatal(error: unknown): never {
  process.exit(error instanceof OperationalError ? 1 : 70);
}

/** Locates a file that this package ships. `path` is relative to the package's root. */
export function packagePath(path: string): string {
  return fileURLToPath(new URL(`../../${path}`, import.meta.url));
}

export function readPackageFile(path: string): string {
  return readFileSync(packagePath(path), 'utf8');
}

/** Version of this package, with the commit if the build knows it: `0.3.0+9769456`. */
export function packageVersion(): string {
  const manifest = readPackageFile('package.json');
  const { version } = JSON.parse(manifest) as { version: string };
  const commit = new URL('../../dist/commit', import.meta.url);
  return existsSync(commit) ? `${version}+${readFileSync(commit, 'utf8')}` : version;
}
