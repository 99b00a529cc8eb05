// A small HTTP client for what one node asks of another, and the addresses behind a name.

import dns from 'node:dns/promises';
import { type IncomingMessage, request as overHttp } from 'node:http';
import { request as overHttps } from 'node:https';
import { isIP } from 'node:net';

export interface HttpTarget {
  readonly host: string;
  readonly port: number;
  /** What its certificate has to be for. */
  readonly name: string;
}

export interface HttpCall extends HttpTarget {
  readonly method: 'GET' | 'POST';
  readonly path: string;
  /** JSON, unless `headers` has another content-type; empty for none. */
  readonly body: string;
  readonly headers: Readonly<Record<string, string>>;
  /** Null without TLS. `ca`: the authority of the certificate, PEM; empty: those of the system. */
  readonly tls: { readonly ca: string } | null;
  readonly timeoutMs: number;
}

export interface HttpReply {
  readonly status: number;
  readonly text: string;
  /** The header Content-Type; empty if there is none. */
  readonly type: string;
  /** The header Authentication-Info; empty if there is none. */
  readonly proof: string;
}

const REPLY_MAX = 64 * 1024;

/** Rejects if there is no complete reply in time. */
export function askHttp({ host, port, name, tls, body, ...call }: HttpCall): Promise<HttpReply> {
  const { method, path } = call;
  const headers = { 'content-type': 'application/json', ...call.headers };
  const signal = AbortSignal.timeout(call.timeoutMs);
  // A connection of its own: one that was open before may be gone.
  const options = { host, port, method, path, headers, signal, agent: false };
  const servername = isIP(name) === 0 ? name : '';
  return new Promise((resolve, reject) => {
    const receive = (reply: IncomingMessage): void => {
      let text = '';
      reply.setEncoding('utf8').on('error', reject);
      reply.on('data', (chunk: string) => {
        text = (text + chunk).slice(0, REPLY_MAX);
      });
      reply.on('end', () => {
        const proof = String(reply.headers['authentication-info'] ?? '');
        const type = reply.headers['content-type'] ?? '';
        resolve({ status: reply.statusCode ?? 0, text, type, proof });
      });
    };
    const sent =
      tls === null
        ? overHttp(options, receive)
        : overHttps({ ...options, servername, ...(tls.ca === '' ? {} : { ca: tls.ca }) }, receive);
    sent.on('error', reject).end(body);
  });
}

/**
 * All addresses that DNS has for a name: one of a service (`_http._tcp.helios.example`) by its SRV
 * records, whose ports count; any other by its A and AAAA records.
 */
export async function placesOf(host: string, port: number): Promise<readonly HttpTarget[]> {
  if (host.startsWith('_')) {
    const records = await dns.resolveSrv(host);
    return records.map(({ name, port: at }) => ({ host: name, port: at, name }));
  }
  const found = await dns.lookup(host, { all: true });
  return found.map(({ address }) => ({ host: address, port, name: host }));
}
