// Forwards commands to the shard that owns their keys. This node has already checked the caller's
// permissions, and shards trust each other, so forwarded commands run as the node.

import { pause } from '../platform/time/deadline.js';
import {
  type Argument,
  CLOSED,
  type RawReply,
  ReplyError,
  RespPipeline,
} from '../store/resp/pipeline.js';
import type { Server } from '../store/server/server.js';
import { Shards } from '../store/server/sharding/shards.js';

/** During a slot migration, two shards may briefly redirect a command to each other. */
const REDIRECTS_MAX = 50;
const RETRY_DELAY_MS = 20;

export class OtherShards {
  readonly #server: Server;
  /** Keyed by shard and oldest valid secret, because shards close links with a retired secret. */
  readonly #pipelines = new Map<string, Promise<RespPipeline>>();
  readonly #linkClosers = new Set<() => void>();
  #commandsInFlight = 0;
  #isClosed = false;

  constructor(server: Server) {
    this.#server = server;
  }

  /** The number of forwarded commands awaiting a reply. */
  get open(): number {
    return this.#commandsInFlight;
  }

  /** Tries the command locally with `here`, and follows MOVED redirections. */
  async send(
    args: readonly Argument[],
    here: (args: readonly Argument[]) => Promise<RawReply>,
  ): Promise<RawReply> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await here(args);
      } catch (error) {
        const slot = movedSlot(error);
        if (slot === null || attempt > REDIRECTS_MAX) throw error;
        const answer = await this.#sendToSlotOwner(slot, args);
        if (answer !== undefined) return answer;
      }
      await pause(this.#server.clock, RETRY_DELAY_MS);
    }
  }

  close(): void {
    this.#isClosed = true;
    for (const close of this.#linkClosers) close();
  }

  /** Resolves with undefined if the other shard redirects the command too. */
  async #sendToSlotOwner(slot: number, args: readonly Argument[]): Promise<RawReply | undefined> {
    this.#commandsInFlight += 1;
    try {
      const shard = this.#server.group.machine.slots.map?.ownerOf(slot) ?? '';
      const pipeline = await this.#pipelineTo(shard);
      return await pipeline.send(args);
    } catch (error) {
      if (movedSlot(error) !== null) return undefined;
      throw error;
    } finally {
      this.#commandsInFlight -= 1;
    }
  }

  #pipelineTo(shard: string): Promise<RespPipeline> {
    const key = `${shard} ${this.#server.group.machine.slots.secrets.oldestId}`;
    const known = this.#pipelines.get(key);
    if (known !== undefined) return known;
    const made = this.#connect(shard, key);
    this.#pipelines.set(key, made);
    made.catch(() => this.#pipelines.delete(key));
    return made;
  }

  async #connect(shard: string, key: string): Promise<RespPipeline> {
    const shards = Shards.of(this.#server);
    if (shards === null) throw new ReplyError('CLUSTERDOWN the other shards cannot be reached');
    const link = await shards.openLink(shard).catch((error: Error) => {
      throw new ReplyError(`CLUSTERDOWN the key's shard cannot be reached: ${error.message}`);
    });
    if (this.#isClosed) {
      link.close();
      throw new ReplyError(CLOSED);
    }
    const pipeline = new RespPipeline((bytes) => link.write(bytes));
    const close = (): void => link.close();
    link.pass((bytes) => pipeline.receive(bytes));
    link.onEnd(() => {
      pipeline.end(new ReplyError(CLOSED));
      this.#pipelines.delete(key);
      this.#linkClosers.delete(close);
    });
    this.#linkClosers.add(close);
    return pipeline;
  }
}

/** The slot of a MOVED error; null for any other error. */
function movedSlot(error: unknown): number | null {
  const [, slot] = (error instanceof ReplyError && /^MOVED (\d+) /.exec(error.message)) || [];
  return slot === undefined ? null : Number(slot);
}
