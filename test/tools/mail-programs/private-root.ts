// Runs a program from a Debian package without installing it, in private namespaces with the
// package overlaid on the host's root. Writes go to memory and vanish on exit. Only the network is
// shared.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { mkdirSync, openSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface RootPlan {
  /** Names of packages; the directory has them as `NAME_VERSION_ARCH.deb`. */
  readonly packages: readonly string[];
  /** File contents by absolute path. */
  readonly files: Readonly<Record<string, string>>;
  /** Users that installing the packages would make. */
  readonly users: readonly string[];
  /** Shell commands; the last one stays in the foreground. */
  readonly run: string;
}

/** The packages that are not in the directory. */
export function missingPackages(directory: string, packages: readonly string[]): string[] {
  const found = readdirSync(directory);
  return packages.filter((name) => !found.some((file) => isPackageFile(file, name)));
}

function isPackageFile(file: string, name: string): boolean {
  return file.startsWith(`${name}_`) && file.endsWith('.deb');
}

// This shell remains PID 1 of the namespace, so --kill-child kills it and all other processes.
// Postfix as PID 1 would survive, because changing user clears the parent-death signal.
const CHROOT_SCRIPT = `
set -e
mount --make-rprivate /
mount -t tmpfs tmpfs "$1/room"
cd "$1/room"
mkdir upper work merged
cp -a "$1/package" package
mount -t overlay overlay -o "lowerdir=$PWD/package:/,upperdir=$PWD/upper,workdir=$PWD/work" merged
for each in dev sys; do mount --rbind /$each merged/$each; done
mount -t proc proc merged/proc
chroot merged /bin/sh -ec "$2"
exit
`;

/** `directory` is for this program only. Its output goes to the file `log` there. */
export function startInRoot(directory: string, debs: string, plan: RootPlan): ChildProcess {
  for (const name of ['package', 'room']) mkdirSync(join(directory, name));
  for (const file of readdirSync(debs)) {
    if (!plan.packages.some((name) => isPackageFile(file, name))) continue;
    execFileSync('dpkg', ['-x', join(debs, file), join(directory, 'package')]);
  }
  // Remove the systemd units: their directory would hide the host's /lib symlink.
  rmSync(join(directory, 'package/lib'), { recursive: true, force: true });
  // Use a dead resolver address, so that no DNS query leaves the machine.
  const files = { '/etc/resolv.conf': 'nameserver 127.0.0.1\n', ...plan.files };
  for (const [path, text] of Object.entries(files)) {
    const at = join(directory, 'package', path);
    mkdirSync(dirname(at), { recursive: true });
    writeFileSync(at, text, { mode: path.endsWith('.key') ? 0o600 : 0o644 });
  }
  const users = plan.users.map(
    (name) => `groupadd -fr ${name}; id ${name} > /dev/null 2>&1 || useradd -r -g ${name} ${name}`,
  );
  const script = [...users, plan.run].join('\n');
  const box = ['--mount', '--pid', '--fork', '--kill-child'];
  // Log to a file, because Postfix cannot reopen a pipe.
  const log = openSync(join(directory, 'log'), 'a');
  return spawn('unshare', [...box, 'sh', '-c', CHROOT_SCRIPT, 'sh', directory, script], {
    stdio: ['ignore', log, log],
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
  });
}
