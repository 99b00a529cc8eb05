// A client for the Postfix policy delegation protocol.

import { connect, type Socket } from 'node:net';

export type Attributes = Readonly<Record<string, string | number>>;

/** What Postfix 3.7 sends for a recipient. */
export const RECIPIENT: Attributes = {
  request: 'smtpd_access_policy',
  protocol_state: 'RCPT',
  protocol_name: 'ESMTP',
  client_address: '192.0.2.1',
  client_name: 'client.test',
  client_port: 40001,
  reverse_client_name: 'client.test',
  server_address: '127.0.0.1',
  server_port: 25,
  helo_name: 'client.test',
  sender: 'ann@sender.test',
  recipient: 'bob@ours.test',
  recipient_count: 0,
  queue_id: '',
  instance: '',
  size: 0,
  etrn_domain: '',
  stress: '',
  sasl_method: '',
  sasl_username: '',
  sasl_sender: '',
  ccert_subject: '',
  encryption_protocol: '',
  encryption_keysize: 0,
  policy_context: '',
};

export function requestOf(attributes: Attributes): string {
  const lines = Object.entries(attributes).map(([name, value]) => `${name}=${value}\n`);
  return `${lines.join('')}\n`;
}

export class PolicyClient {
  readonly #socket: Socket;
  readonly #waiting: ((text: string) => void)[] = [];
  #received = '';

  /** `at`: a port of this machine, or the path of a Unix socket. */
  constructor(at: number | string) {
    this.#socket = typeof at === 'string' ? connect(at) : connect(at, '127.0.0.1');
    this.#socket.setNoDelay(true);
    this.#socket.on('data', (text) => {
      this.#received += String(text);
      for (let end = this.#received.indexOf('\n\n'); end !== -1;) {
        this.#waiting.shift()?.(this.#received.slice(0, end));
        this.#received = this.#received.slice(end + 2);
        end = this.#received.indexOf('\n\n');
      }
    });
    this.#socket.on('error', () => this.#socket.destroy());
    this.#socket.on('close', () => {
      for (const resolve of this.#waiting.splice(0)) resolve('');
    });
  }

  /** The action for a recipient with these attributes; empty if the connection was closed. */
  async ask(attributes: Attributes): Promise<string> {
    const answer = await this.raw(requestOf({ ...RECIPIENT, ...attributes }));
    return answer.replace(/^action=/, '');
  }

  /** Sends raw bytes and returns the next response, or '' if the connection closes. */
  raw(bytes: string | Buffer): Promise<string> {
    return new Promise((resolve) => {
      if (this.#socket.destroyed) {
        resolve('');
        return;
      }
      this.#waiting.push(resolve);
      this.#socket.write(bytes);
    });
  }

  /** Half-closes the connection. */
  end(): void {
    this.#socket.end();
  }

  close(): void {
    this.#socket.destroy();
  }
}
