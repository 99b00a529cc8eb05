// An endpoint for the logins' own webhooks. Resend's package verifies each request.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { Resend, type WebhookEventPayload } from 'resend';

export type EmailEvent = Extract<WebhookEventPayload, { data: { from: string; to: string[] } }>;

export class ResendReceiver {
  /** By login, which is the last part of its URL. */
  readonly secrets = new Map<string, string>();
  /** The events that got 200, by svix-id. */
  readonly accepted = new Map<string, { login: string; event: EmailEvent; at: number }>();
  /** The login of each request. */
  readonly requests: string[] = [];
  /** The status of the response; null for no response. */
  statusOf: (login: string, event: EmailEvent) => number | null = () => 200;
  readonly #resend = new Resend('re_unused', { baseUrl: 'http://127.0.0.1' });
  readonly #server = createServer(async (request, response) => {
    const payload = await text(request).catch(() => null);
    if (payload === null) return;
    const login = request.url!.split('/').at(-1)!;
    const field = (name: string): string => String(request.headers[`svix-${name}`]);
    const headers = {
      id: field('id'),
      timestamp: field('timestamp'),
      signature: field('signature'),
    };
    this.requests.push(login);
    let event: EmailEvent;
    try {
      const webhookSecret = this.secrets.get(login)!;
      event = this.#resend.webhooks.verify({ payload, headers, webhookSecret }) as EmailEvent;
    } catch {
      response.writeHead(401).end();
      return;
    }
    const status = this.statusOf(login, event);
    if (status === 200 && !this.accepted.has(headers.id))
      this.accepted.set(headers.id, { login, event, at: Date.now() });
    if (status !== null) response.writeHead(status).end();
  });

  static async start(): Promise<ResendReceiver> {
    const receiver = new ResendReceiver();
    await once(
      receiver.#server.listen({ port: 0, host: '127.0.0.1', backlog: 4_096 }),
      'listening',
    );
    return receiver;
  }

  urlOf(login: string): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/url-token/${login}`;
  }

  eventsOf(login: string): EmailEvent[] {
    return [...this.accepted.values()].flatMap((one) => (one.login === login ? one.event : []));
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
