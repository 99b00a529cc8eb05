// Hosts in network namespaces, joined by a bridge in a namespace of its own. Nothing links them to
// the machine's network, so multicast cannot leave. The kernel removes each namespace together with
// its last process.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';

const CAPABILITY_PROBE =
  'ip link add br0 type bridge && ip link add v0 type veth peer name v1 && nsenter -V';

/** Needs root, iproute2 and util-linux. */
export function hasPrivateNetworks(): boolean {
  return spawnSync('unshare', ['--net', 'sh', '-c', CAPABILITY_PROBE]).status === 0;
}

export class NetworkHost {
  /** Put this in front of a command to run it on this host. */
  readonly enter: readonly string[];
  readonly holder: ChildProcess;

  private constructor(holder: ChildProcess) {
    this.holder = holder;
    this.enter = ['nsenter', `--net=/proc/${holder.pid}/ns/net`];
  }

  static async create(): Promise<NetworkHost> {
    const holder = spawn('unshare', ['--net', 'sh', '-c', 'ip link set lo up && echo && exec cat']);
    // Until it prints, the process may still be in the machine's namespace.
    await once(holder.stdout, 'data');
    return new NetworkHost(holder);
  }

  ip(...commands: readonly string[]): void {
    const [program, ...args] = [...this.enter, 'ip', '-batch', '-'];
    execFileSync(program!, args, { input: commands.join('\n') });
  }

  /** The host has no default route. */
  setAddress(address: string): void {
    this.ip('address flush dev eth0', `address add ${address}/24 dev eth0`, 'link set eth0 up');
  }
}

export class PrivateNetwork {
  readonly #bridge: NetworkHost;
  readonly #hosts: NetworkHost[] = [];

  private constructor(bridge: NetworkHost) {
    this.#bridge = bridge;
  }

  static async create(): Promise<PrivateNetwork> {
    const bridge = await NetworkHost.create();
    bridge.ip('link add br0 type bridge', 'link set br0 up');
    return new PrivateNetwork(bridge);
  }

  async addHost(address: string): Promise<NetworkHost> {
    const host = await NetworkHost.create();
    const link = `v${this.#hosts.push(host)}`;
    this.#bridge.ip(
      `link add ${link} type veth peer name eth0 netns ${host.holder.pid}`,
      `link set ${link} master br0 up`,
    );
    host.setAddress(address);
    return host;
  }

  close(): void {
    for (const { holder } of [this.#bridge, ...this.#hosts]) holder.kill();
  }
}
