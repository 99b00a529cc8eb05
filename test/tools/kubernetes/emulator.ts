// Emulates Kubernetes for the manifests in examples/kubernetes: starts their pods, publishes DNS
// records, and replaces pods as a StatefulSet or Deployment would.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { DnsServer, type Zone } from '../../harness/dns-server.js';
import { run } from '../../harness/programs.js';
import { eventually } from '../../harness/waiting.js';
import type { Network } from '../chaos/cluster/network.js';
import { isService, isWorkload, type Manifest, type Service, type Workload } from './manifests.js';
import { NAMESPACE, Pod } from './pod.js';

const DOMAIN = `${NAMESPACE}.svc.cluster.local`;
const READY_MS_MAX = 120_000;

export interface EmulatorOptions {
  readonly directory: string;
  readonly network: Network;
  /** The address of this process, which runs the DNS server. */
  readonly address: string;
  readonly manifests: readonly Manifest[];
  readonly secret: Readonly<Record<string, string>>;
  /** DNS names outside the cluster. */
  readonly names: Readonly<Record<string, Zone>>;
}

export class Emulator {
  readonly #options: EmulatorOptions;
  readonly #dns: DnsServer;
  /** Running pods, by name. */
  readonly pods = new Map<string, Pod>();
  #addresses = 0;

  private constructor(options: EmulatorOptions, dns: DnsServer) {
    this.#options = options;
    this.#dns = dns;
  }

  /** Only inside the namespaces of chaos/isolation.ts: it replaces /etc/resolv.conf there. */
  static async start(options: EmulatorOptions): Promise<Emulator> {
    const { directory, address, manifests, secret } = options;
    const dns = await DnsServer.start({}, { host: address, port: 53 });
    const file = join(directory, 'resolv.conf');
    const search = `search ${DOMAIN} svc.cluster.local cluster.local`;
    writeFileSync(file, `nameserver ${address}\n${search}\noptions ndots:5\n`);
    const { code, output } = await run('mount', ['--bind', file, '/etc/resolv.conf']);
    if (code !== 0) throw new Error(output);
    const files = manifests.flatMap((one) => ('data' in one ? Object.entries(one.data) : []));
    mkdirSync(join(directory, 'etc'));
    for (const [name, text] of [...files, ...Object.entries(secret)]) {
      writeFileSync(join(directory, 'etc', name), text);
    }
    return new Emulator(options, dns);
  }

  workload(name: string): Workload {
    return this.#options.manifests
      .filter(isWorkload)
      .find(({ metadata }) => metadata.name === name)!;
  }

  podsOf(workload: string): Pod[] {
    return [...this.pods.values()].filter(({ plan }) => plan.workload.metadata.name === workload);
  }

  readyOf(workload: string): Pod[] {
    return this.podsOf(workload).filter(({ isReady, isTerminating }) => isReady && !isTerminating);
  }

  /** Starts all pods at once. */
  async create(workload: Workload): Promise<void> {
    const { name } = workload.metadata;
    for (let at = 0; at < workload.spec.replicas; at++)
      await this.#start(`${name}-${at}`, workload);
    await this.allReady(name);
  }

  async allReady(workload: string): Promise<void> {
    const { replicas } = this.workload(workload).spec;
    await eventually(
      `all of ${workload} are ready`,
      () => this.readyOf(workload).length === replicas,
      READY_MS_MAX,
    );
  }

  /** Recreates a pod with the same name and volume. False if the old pod had to be killed. */
  async replace(pod: Pod): Promise<boolean> {
    const { name, workload } = pod.plan;
    const isGraceful = await pod.remove();
    this.pods.delete(name);
    await this.#start(name, workload);
    return isGraceful;
  }

  /** Rolling update in reverse order. Each pod must be ready before the next is replaced. */
  async update(workload: string): Promise<boolean> {
    let isGraceful = true;
    for (const pod of this.podsOf(workload).reverse()) {
      isGraceful = (await this.replace(pod)) && isGraceful;
      await this.allReady(workload);
    }
    return isGraceful;
  }

  async #start(name: string, workload: Workload): Promise<void> {
    const { directory, network, secret } = this.#options;
    const number = ++this.#addresses;
    await network.add(number);
    const data = join(directory, name);
    mkdirSync(data, { recursive: true });
    const pod = new Pod({
      name,
      workload,
      secret,
      logFile: join(directory, `${name}.log`),
      address: network.addressOf(number),
      prefix: network.prefix(number),
      volumes: { '/data': data, '/etc/helios': join(directory, 'etc') },
      onChange: () => this.#publish(),
    });
    this.pods.set(name, pod);
    this.#publish();
  }

  /** Updates the pods' DNS records. */
  #publish(): void {
    const zones: Record<string, Zone> = { ...this.#options.names };
    for (const service of this.#options.manifests.filter(isService)) {
      Object.assign(zones, this.#zonesOf(service));
    }
    for (const name of Object.keys(this.#dns.zones)) delete this.#dns.zones[name];
    Object.assign(this.#dns.zones, zones);
  }

  #zonesOf({ metadata, spec }: Service): Record<string, Zone> {
    const { app } = spec.selector;
    const pods = spec.publishNotReadyAddresses === true ? this.podsOf(app) : this.readyOf(app);
    const domain = `${metadata.name}.${DOMAIN}`;
    const zones: Record<string, Zone> = {
      [domain]: { addresses: pods.map(({ plan }) => plan.address) },
    };
    const names = pods.map(({ plan: { name, address, workload } }) => {
      const isGoverning = workload.spec.serviceName === metadata.name;
      const own = `${isGoverning ? name : address.replaceAll('.', '-')}.${domain}`;
      zones[own] = { addresses: [address] };
      return own;
    });
    for (const { name, port } of spec.ports) {
      zones[`_${name}._tcp.${domain}`] = { srv: names.map((target) => [port, target]) };
    }
    return zones;
  }
}
