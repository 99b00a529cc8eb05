// In-process voters and read replicas whose network the test can partition.

import type { Connection } from '../../../../src/platform/network/net.js';
import { type Platform, systemPlatform } from '../../../../src/store/platform/platform.js';
import { eventually } from '../../../harness/waiting.js';
import { NodeGroup, type TestNode } from './in-process-nodes.js';

interface DialedLink {
  readonly from: string;
  readonly port: number;
  readonly connection: Connection;
}

/** Nodes are numbered from 1, voters first. */
export class PartitionedNodes {
  group!: NodeGroup;
  readonly #idByPort = new Map<number, string>();
  #muted = '';
  #links: DialedLink[] = [];
  #sides: readonly (readonly string[])[] | null = null;

  async start(
    voters: number,
    replicas: number,
    args: readonly string[] = [],
    level?: number,
  ): Promise<void> {
    const size = voters + replicas;
    const common = ['-cluster-secret=secret of the tests', ...args];
    const roleOf = (id: string): string[] =>
      Number(id.replace('node-', '')) > voters ? ['-raft-role=replica'] : [];
    this.group = await NodeGroup.start(size, common, (id) => this.#platformOf(id), roleOf, level);
    await eventually('the members have their roles', () =>
      this.group.nodes.every(({ components }) => {
        const { learners, outgoing } = components.core.committedMembership;
        return learners.length === replicas && outgoing.length === 0;
      }),
    );
  }

  node(number: number): TestNode {
    return this.group.nodes.find(({ id }) => id === `node-${number}`)!;
  }

  port(number: number): string {
    return String(this.node(number).client.options.port);
  }

  /** The committed membership at this node. */
  roles(number: number): { voters: readonly string[]; learners: readonly string[] } {
    const { voters, learners } = this.node(number).components.core.committedMembership;
    return { voters, learners };
  }

  /** The reply, or the error, as text. */
  ask(number: number, line: string): Promise<string> {
    const [name, ...args] = line.split(' ');
    return this.node(number)
      .client.call(name!, ...args)
      .then(String, (error: Error) => error.message);
  }

  /** Repeats a command until its reply contains `text`. */
  answers(number: number, line: string, text: string): Promise<string> {
    return eventually(`node-${number} answers ${line} with ${text}`, async () => {
      const reply = await this.ask(number, line);
      if (!reply.includes(text)) throw new Error(reply);
      return reply;
    });
  }

  /** From now on, two nodes reach each other only if one of the sides lists both. */
  partition(...sides: readonly (readonly number[])[]): void {
    this.#sides = sides.map((side) => side.map((number) => `node-${number}`));
    this.#closeCutLinks();
  }

  /** The node can no longer open connections, but still accepts them. */
  mute(number: number): void {
    this.#muted = `node-${number}`;
    this.#closeCutLinks();
  }

  heal(): void {
    this.#muted = '';
    this.#sides = null;
  }

  #closeCutLinks(): void {
    const isOpen = ({ from, port }: DialedLink): boolean =>
      from !== this.#muted &&
      (this.#sides?.some((ids) => ids.includes(from) && ids.includes(this.#idByPort.get(port)!)) ??
        true);
    for (const link of this.#links) if (!isOpen(link)) link.connection.destroy();
    this.#links = this.#links.filter(isOpen);
  }

  #platformOf(id: string): Platform {
    const memberNet: Platform['memberNet'] = (identity) => {
      const net = systemPlatform.memberNet(identity);
      return {
        connect: (to, opened) => {
          const connection = net.connect(to, opened);
          this.#links.push({ from: id, port: to.port, connection });
          this.#closeCutLinks();
          return connection;
        },
        listen: (at, accept) => {
          this.#idByPort.set(at.port, id);
          return net.listen(at, accept);
        },
        identify: (next) => net.identify(next),
        startLiveness: (tickMs, failed) => net.startLiveness(tickMs, failed),
      };
    };
    return { ...systemPlatform, memberNet };
  }
}
