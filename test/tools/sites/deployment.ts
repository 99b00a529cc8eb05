// Store nodes in three sites. Links between members in different sites go through delaying proxies.

import { join } from 'node:path';
import { allocateNodes, Cluster, peerList } from '../../harness/cluster.js';
import { Daemon, END_WITH_PARENT, memberFlags } from '../../harness/daemon.js';
import { REPOSITORY } from '../../harness/repository.js';
import { temporaryDirectory } from '../../harness/temporary-directory.js';
import { DelayProxy } from './delay-proxy.js';

export const ROUND_TRIP_MS = 60;
const REDIRECT_PORTS = `--import=${join(REPOSITORY, 'test/tools/sites/redirect-ports.mjs')}`;

export type Site = 'home' | 'east' | 'west';

export interface SiteMember {
  readonly site: Site;
  readonly flags: readonly string[];
}

export class Deployment {
  readonly cluster = new Cluster(temporaryDirectory(), []);
  readonly #members: readonly SiteMember[];
  readonly #proxies: DelayProxy[] = [];
  readonly #homeLinks: DelayProxy[] = [];

  constructor(members: readonly SiteMember[]) {
    this.#members = members;
  }

  async start(): Promise<void> {
    const places = await allocateNodes(this.cluster.directory, this.#members.length);
    for (const [at, { site, flags }] of this.#members.entries()) {
      const redirects: Record<number, number> = {};
      for (const [to, { raftPort }] of places.entries()) {
        const other = this.#members[to]!.site;
        if (other !== site) redirects[raftPort] = await this.#link([site, other], raftPort);
      }
      const env = {
        HELIOS_RAFT_PEERS: peerList(places),
        HELIOS_CLUSTER_SECRET: 'secret of the drill',
        NODE_OPTIONS: `${END_WITH_PARENT} ${REDIRECT_PORTS}`,
        TEST_REDIRECTS: JSON.stringify(redirects),
      };
      const all = [...memberFlags(places[at]!), `-availability-zone=${site}`, ...flags];
      this.cluster.daemons.push(new Daemon(places[at]!, all, { env }));
    }
    await this.cluster.startAll();
    await this.cluster.ready();
  }

  at(site: Site): Daemon[] {
    return this.cluster.daemons.filter((_, at) => this.#members[at]!.site === site);
  }

  /** Like a power cut: the other sites see no connection close. */
  async loseHome(): Promise<void> {
    for (const proxy of this.#homeLinks) proxy.cut();
    await Promise.all(this.at('home').map((daemon) => daemon.kill()));
  }

  /** The home site starts again with its old data. */
  async restoreHome(): Promise<void> {
    for (const proxy of this.#homeLinks) proxy.repair();
    await Promise.all(this.at('home').map((daemon) => daemon.start()));
  }

  async stop(): Promise<void> {
    for (const proxy of this.#proxies) proxy.close();
    await this.cluster.stop(/removed from the cluster/);
  }

  #link(ends: readonly Site[], targetPort: number): Promise<number> {
    const proxy = new DelayProxy(targetPort, ROUND_TRIP_MS / 2);
    this.#proxies.push(proxy);
    if (ends.includes('home')) this.#homeLinks.push(proxy);
    return proxy.listen();
  }
}
