// The HTTP API of a daemon that was started with `-gateway-listen=127.0.0.1:0`.

import type { Daemon } from './daemon.js';

export const FREE_HTTP_PORT = '-gateway-listen=127.0.0.1:0';

export interface HttpAnswer {
  readonly status: number;
  /** The parsed JSON body. */
  readonly body: unknown;
}

/** The most recently logged port: a node restarts on a new port when it joins a cluster. */
export function httpPort({ id, output }: Daemon): number {
  const found = [...output.matchAll(/HTTP API \[address 127\.0\.0\.1:(\d+)\]/g)].at(-1)?.[1];
  if (found === undefined) throw new Error(`${id} has no HTTP API`);
  return Number(found);
}

/** Sends a request with an optional JSON `body` and login `token`. */
export async function http(
  daemon: Daemon,
  method: string,
  path: string,
  body?: unknown,
  token = '',
): Promise<HttpAnswer> {
  const response = await fetch(`http://127.0.0.1:${httpPort(daemon)}${path}`, {
    method,
    headers: token === '' ? {} : { authorization: `Bearer ${token}` },
    body: body === undefined ? null : JSON.stringify(body),
  });
  return { status: response.status, body: await response.json() };
}

export interface ClusterEvent {
  readonly name: string;
  readonly data: Readonly<Record<string, unknown>>;
}

/** Collects a node's events until the node exits or `signal` is aborted. */
export async function followEvents(
  daemon: Daemon,
  signal: AbortSignal,
): Promise<readonly ClusterEvent[]> {
  const url = `http://127.0.0.1:${httpPort(daemon)}/v1/events`;
  const { body } = await fetch(url, { signal });
  const events: ClusterEvent[] = [];
  const read = async (): Promise<void> => {
    let text = '';
    for await (const chunk of body!.pipeThrough(new TextDecoderStream())) {
      const parts = (text + chunk).split('\n\n');
      text = parts.pop()!;
      for (const part of parts) {
        const [, name, data] = /^event: (.*)\ndata: (.*)$/.exec(part) ?? [];
        if (name !== undefined) events.push({ name, data: JSON.parse(data!) });
      }
    }
  };
  read().catch(() => {});
  return events;
}
