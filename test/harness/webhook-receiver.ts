// A webhook endpoint that verifies each request with the Standard Webhooks library.

import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { Webhook } from 'standardwebhooks';
import type { MailEvent } from '../../src/mail/history/history-types.js';

export const WEBHOOK_KEY = Buffer.alloc(32, 'test key').toString('base64');

export class WebhookReceiver {
  /** The events that got 200, by webhook-id. */
  readonly events = new Map<string, MailEvent>();
  readonly requests: { id: string; path: string }[] = [];
  /** The status of the response; null for no response. */
  statusOf: (event: MailEvent) => number | null = () => 200;
  headers: Record<string, string> = { location: '/moved' };
  /** False for a sender whose clock is not the system's, as the library refuses its timestamps. */
  verifies = true;
  readonly #server = createServer(async (request, response) => {
    const body = await text(request).catch(() => null);
    if (body === null) return;
    const headers = request.headers as Record<string, string>;
    const id = headers['webhook-id']!;
    if (this.verifies) new Webhook(`whsec_${WEBHOOK_KEY}`).verify(body, headers);
    const { data } = JSON.parse(body) as { data: MailEvent };
    this.requests.push({ id, path: request.url! });
    const status = this.statusOf(data);
    if (status === 200) this.events.set(id, data);
    if (status !== null) response.writeHead(status, this.headers).end();
  });

  static async start(): Promise<WebhookReceiver> {
    const receiver = new WebhookReceiver();
    await once(receiver.#server.listen(0, '127.0.0.1'), 'listening');
    return receiver;
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/hook`;
  }

  /** The `history` section of a mail node that sends its events here. */
  get yaml(): string {
    return `{ webhooks: [{ url: "${this.url}", secret: "whsec_${WEBHOOK_KEY}" }] }`;
  }

  close(): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
