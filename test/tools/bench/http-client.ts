// A minimal HTTP client for benchmarks. Node's own client needs more CPU time per request than the
// server under test, with which it shares the cores.

import { connect, type Socket } from 'node:net';

/** One keep-alive connection with one request at a time. Bodies must be ASCII. */
export class BenchHttpClient {
  readonly #socket: Socket;
  #received = '';
  #pending: { resolve(body: unknown): void; reject(error: Error): void } | null = null;

  constructor(port: number) {
    this.#socket = connect(port, '127.0.0.1').setNoDelay().setEncoding('latin1');
    this.#socket.on('data', (text: string) => this.#receive(text));
    this.#socket.on('error', (error) => this.#pending?.reject(error));
    this.#socket.on('close', () => this.#pending?.reject(new Error('the connection was closed')));
  }

  /** Rejects unless the status is 200. */
  post(path: string, body: object): Promise<unknown> {
    const text = JSON.stringify(body);
    const fields = `Host: 127.0.0.1\r\nContent-Length: ${text.length}`;
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      this.#socket.write(`POST ${path} HTTP/1.1\r\n${fields}\r\n\r\n${text}`);
    });
  }

  close(): void {
    this.#socket.destroy();
  }

  #receive(text: string): void {
    this.#received += text;
    const response = this.#received;
    const headEnd = response.indexOf('\r\n\r\n');
    if (headEnd < 0) return;
    const body = response.slice(headEnd + 4);
    if (body.length < Number(/content-length: (\d+)/i.exec(response)![1])) return;
    this.#received = '';
    if (response.startsWith('HTTP/1.1 200')) this.#pending!.resolve(JSON.parse(body));
    else this.#pending!.reject(new Error(response));
  }
}
