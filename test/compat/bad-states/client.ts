// The client of a scenario. It never waits for a reply, and shows errors by their codes.

import { RawClient } from '../../harness/raw-client.js';
import { type Command, encodeCommand } from '../../harness/resp-client.js';
import { parseTree, type ReplyTree, render } from '../resp-tree.js';

export class ScenarioClient {
  id = '';
  sent = 0;
  readonly #raw: RawClient;
  /** Where the replies to the scenario's commands begin. */
  #start = 0;

  private constructor(port: number) {
    this.#raw = new RawClient(port);
  }

  static async logIn(port: number, user: string): Promise<ScenarioClient> {
    const client = new ScenarioClient(port);
    const greeting = await client.#raw.lines(`AUTH ${user} any`, 'CLIENT ID').answer(/:\d+\r\n/);
    client.id = /:(\d+)/.exec(greeting)![1]!;
    client.#start = greeting.length;
    return client;
  }

  get replies(): string[] {
    const { received } = this.#raw;
    const replies: string[] = [];
    for (let next = parseTree(received, this.#start); next; next = parseTree(received, next.end)) {
      replies.push(render(withErrorCodes(next.tree), 'exact'));
    }
    return replies;
  }

  get isClosed(): boolean {
    return this.#raw.ended;
  }

  send(commands: readonly Command[]): void {
    this.sent += commands.length;
    this.#raw.send(commands.map(encodeCommand).join(''));
  }

  leave(how: 'hangs up' | 'resets' | 'half-closes'): void {
    const { socket } = this.#raw;
    if (how === 'half-closes') socket.end();
    else if (how === 'resets') socket.resetAndDestroy();
    else socket.destroy();
  }
}

function withErrorCodes(tree: ReplyTree): ReplyTree {
  if (tree.kind === '-') return { ...tree, text: tree.text.split(' ')[0]! };
  return { ...tree, items: tree.items.map(withErrorCodes) };
}
