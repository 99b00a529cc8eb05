// Queries a DNSSEC-validating resolver and exposes the AD bit, which Node's resolver hides.

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { getServers } from 'node:dns';
import { connect } from 'node:net';
import {
  type Answer,
  AUTHENTIC_DATA,
  type DecodedPacket,
  decode,
  encode,
  type Packet,
  RECURSION_DESIRED,
  type RecordType,
} from 'dns-packet';
import {
  type Endpoint,
  formatEndpoint,
  isLoopback,
  parseEndpoint,
} from '../../../config/endpoint.js';
import { InvalidValue } from '../../../config/problem.js';

export interface SecureAnswer {
  readonly records: readonly Answer[];
  /** True if DNSSEC validated the records, or their absence. */
  readonly isSecure: boolean;
  /** The end of the CNAME chain, if the name is an alias. */
  readonly target?: string | undefined;
}

const TRIES_PER_SERVER = 2;
/** An EDNS payload size that avoids IP fragmentation. */
const UDP_PAYLOAD_BYTES = 1_232;
const CONCLUSIVE_RCODES = ['NOERROR', 'NXDOMAIN'];

export class SecureDns {
  readonly #servers: readonly Endpoint[];
  readonly #timeoutMs: number;

  /**
   * `dns` lists trusted resolvers as `address` or `address:port`. The default is the system's
   * loopback resolvers, because the AD bit of a remote resolver can be forged in transit.
   */
  constructor(dns: readonly string[], timeoutMs: number) {
    const isLocal = ({ host }: Endpoint): boolean => isLoopback(host);
    this.#servers =
      dns.length > 0 ? dns.map(parseServer) : getServers().map(parseServer).filter(isLocal);
    this.#timeoutMs = timeoutMs;
  }

  /** True if a trusted resolver is available. */
  get isUsable(): boolean {
    return this.#servers.length > 0;
  }

  /** Rejects if no server has a valid answer. */
  async ask(name: string, type: RecordType): Promise<SecureAnswer> {
    let last: unknown = new Error('there is no DNS server');
    for (let round = 0; round < TRIES_PER_SERVER; round += 1) {
      for (const server of this.#servers) {
        try {
          const { answers = [], ...reply } = await this.#queryServer(server, name, type);
          const code = (reply as { rcode?: string }).rcode ?? '';
          if (!CONCLUSIVE_RCODES.includes(code)) throw new Error(`${type} of ${name}: ${code}`);
          const records = answers.filter((one) => one.type === type);
          return { records, isSecure: reply.flag_ad, target: cnameTargetOf(answers) };
        } catch (error) {
          last = error;
        }
      }
    }
    throw last;
  }

  async #queryServer(server: Endpoint, name: string, type: RecordType): Promise<DecodedPacket> {
    const id = randomInt(65_536);
    const size = { type: 'OPT', name: '.', udpPayloadSize: UDP_PAYLOAD_BYTES } as Answer;
    const question = encode({
      type: 'query',
      id,
      flags: RECURSION_DESIRED | AUTHENTIC_DATA,
      questions: [{ type, name }],
      additionals: [size],
    } satisfies Packet);
    const isAnswer = (reply: DecodedPacket): boolean =>
      reply.id === id && reply.type === 'response' && reply.questions?.[0]?.type === type;
    const short = await queryUdp(server, question, isAnswer, this.#timeoutMs);
    return short.flag_tc ? queryTcp(server, question, isAnswer, this.#timeoutMs) : short;
  }
}

function cnameTargetOf(answers: readonly Answer[]): string | undefined {
  const aliases = answers.flatMap((one) => (one.type === 'CNAME' ? [one] : []));
  const owners = new Set(aliases.map(({ name }) => name.toLowerCase()));
  return aliases.map(({ data }) => data.toLowerCase()).find((name) => !owners.has(name));
}

type ReplyMatcher = (reply: DecodedPacket) => boolean;

/** Ignores datagrams that do not answer the query. */
function queryUdp(
  { host, port }: Endpoint,
  question: Buffer,
  isAnswer: ReplyMatcher,
  timeoutMs: number,
): Promise<DecodedPacket> {
  return new Promise((resolve, reject) => {
    const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
    const end = (then: () => void): void => {
      clearTimeout(timer);
      socket.close();
      then();
    };
    const fail = (error: Error): void => end(() => reject(error));
    const timer = setTimeout(fail, timeoutMs, timeoutError(host, port));
    socket.on('error', fail);
    socket.on('message', (bytes) => {
      const reply = decodeOrNull(bytes);
      if (reply !== null && isAnswer(reply)) end(() => resolve(reply));
    });
    // A connected socket receives datagrams from this server only.
    socket.connect(port, host, () => socket.send(question));
  });
}

function queryTcp(
  { host, port }: Endpoint,
  question: Buffer,
  isAnswer: ReplyMatcher,
  timeoutMs: number,
): Promise<DecodedPacket> {
  return new Promise((resolve, reject) => {
    let received = Buffer.alloc(0);
    const length = Buffer.alloc(2);
    length.writeUInt16BE(question.length);
    const socket = connect(port, host, () => socket.write(Buffer.concat([length, question])));
    socket.setTimeout(timeoutMs, () => socket.destroy(timeoutError(host, port)));
    socket.on('error', reject);
    socket.on('close', () =>
      reject(new Error(`${host}: the DNS server has closed the connection`)),
    );
    socket.on('data', (bytes: Buffer) => {
      received = Buffer.concat([received, bytes]);
      if (received.length < 2 || received.length < 2 + received.readUInt16BE()) return;
      const reply = decodeOrNull(received.subarray(2));
      if (reply !== null && isAnswer(reply)) resolve(reply);
      socket.destroy();
    });
  });
}

function timeoutError(host: string, port: number): Error {
  return new Error(`no answer from the DNS server ${formatEndpoint({ host, port })}`);
}

function decodeOrNull(bytes: Buffer): DecodedPacket | null {
  try {
    return decode(bytes);
  } catch {
    return null;
  }
}

function parseServer(text: string): Endpoint {
  const found = parseEndpoint(text, false);
  return found instanceof InvalidValue ? { host: text, port: 53 } : found;
}
