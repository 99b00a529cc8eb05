// Runs a program in its own Linux namespaces for network, mounts and processes, made by unshare(1)
// as root or with a user namespace. The kernel removes everything together with the first process
// in them, however that ends. So a run leaves no interfaces, rules or daemons behind, and cannot
// affect any outside.

import { type ChildProcess, spawn, spawnSync } from 'node:child_process';

const ROOT = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const USER = ['--user', '--map-root-user'];
/** A shell script that succeeds if all required namespace features work. */
const FEATURE_TEST =
  'mount -t tmpfs tmpfs /run && mkdir /run/netns && ip link set lo up && ip link add br0 type bridge && ' +
  'ip netns add n1 && ip link add v1 type veth peer name eth0 netns n1 && ' +
  'ip netns exec n1 iptables -A INPUT -s 10.0.0.1 -j DROP';

export interface NamespaceSupport {
  /** Arguments of unshare(1); null if namespaces are not available. */
  readonly unshare: readonly string[] | null;
  readonly reason: string;
}

/** Checks whether namespaces are available by creating temporary ones. */
export function detectNamespaces(): NamespaceSupport {
  const options = process.getuid?.() === 0 ? [ROOT] : [[...USER, ...ROOT]];
  let reason = '';
  for (const unshare of options) {
    const { status, stderr, error } = spawnSync('unshare', [...unshare, 'sh', '-c', FEATURE_TEST]);
    if (status === 0) return { unshare, reason: '' };
    reason = error === undefined ? stderr.toString().trim() : error.message;
  }
  return { unshare: null, reason };
}

/**
 * Starts this program again, inside namespaces if there are any. It shares standard output; its
 * standard input is closed when this process ends.
 */
export function startInside(
  unshare: readonly string[] | null,
  args: readonly string[],
): ChildProcess {
  const command = unshare === null ? [] : ['unshare', ...unshare];
  const [program, ...more] = [...command, process.execPath, ...args];
  return spawn(program!, more, { stdio: ['pipe', 'inherit', 'inherit'] });
}
