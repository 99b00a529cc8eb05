// A DNS server over UDP for tests: answers MX, SRV, PTR, TXT, TLSA, A, AAAA and CNAME from a
// table.

import { createSocket, type RemoteInfo, type Socket } from 'node:dgram';
import { isIPv4 } from 'node:net';

export interface Zone {
  /** Preference and host name. `.` is a null MX. */
  readonly mx?: readonly (readonly [preference: number, name: string])[];
  /** IPv4 or IPv6. */
  readonly addresses?: readonly string[];
  readonly srv?: readonly (readonly [port: number, name: string])[];
  /** Host names for a reverse lookup. */
  readonly ptr?: readonly string[];
  readonly txt?: string | readonly string[];
  /** Usage, selector, matching type, and data. */
  readonly tlsa?: readonly (readonly [number, number, number, Buffer])[];
  /** Sets the DNSSEC AD flag in answers. */
  readonly isSigned?: boolean;
  /** In seconds. Default: 0 */
  readonly ttl?: number;
  /** CNAME target. */
  readonly alias?: string;
  /** Answers with an error instead. */
  readonly fails?: boolean;
}

const TYPE = { A: 1, CNAME: 5, PTR: 12, MX: 15, TXT: 16, AAAA: 28, SRV: 33, TLSA: 52 } as const;
const SERVFAIL = 2;
const NXDOMAIN = 3;

export class DnsServer {
  readonly #socket: Socket;
  /** Records by name; any other name is NXDOMAIN. Tests may change this at any time. */
  readonly zones: Record<string, Zone>;
  /** The queries received, as name and record type. */
  readonly asked: string[] = [];

  private constructor(socket: Socket, zones: Record<string, Zone>) {
    this.#socket = socket;
    this.zones = zones;
    socket.on('message', (query, from) => this.#answer(query, from));
  }

  /** Listens on a free port of 127.0.0.1 by default. */
  static async start(
    zones: Record<string, Zone>,
    { host, port } = { host: '127.0.0.1', port: 0 },
  ): Promise<DnsServer> {
    const socket = createSocket('udp4');
    await new Promise<void>((resolve) => socket.bind(port, host, resolve));
    return new DnsServer(socket, zones);
  }

  /** `address:port`. */
  get address(): string {
    return `127.0.0.1:${this.#socket.address().port}`;
  }

  close(): void {
    this.#socket.close();
  }

  #answer(query: Buffer, from: RemoteInfo): void {
    const labels: string[] = [];
    let at = 12;
    for (let length = query[at]!; length > 0; length = query[at]!) {
      labels.push(query.toString('latin1', at + 1, at + 1 + length));
      at += 1 + length;
    }
    const question = query.subarray(12, at + 5);
    const type = query.readUInt16BE(at + 1);
    const name = labels.join('.').toLowerCase();
    this.asked.push(`${name} ${Object.entries(TYPE).find(([, one]) => one === type)?.[0]}`);
    const zone = this.zones[name];
    const answers = zone?.fails ? [] : this.#records(name, type);
    const code = zone === undefined ? NXDOMAIN : zone.fails ? SERVFAIL : 0;
    const head = Buffer.alloc(12);
    query.copy(head, 0, 0, 2);
    head.writeUInt16BE(0x8580 | (zone?.isSigned ? 0x20 : 0) | code, 2);
    head.writeUInt16BE(1, 4);
    head.writeUInt16BE(answers.length, 6);
    this.#socket.send(Buffer.concat([head, question, ...answers]), from.port, from.address);
  }

  /** Includes the records of the CNAME target, if any. */
  #records(name: string, type: number): Buffer[] {
    const zone = this.zones[name];
    if (zone === undefined) return [];
    const { alias } = zone;
    if (alias === undefined)
      return recordsOf(zone, type).map((data) => record(name, type, data, zone.ttl));
    return [record(name, TYPE.CNAME, nameBytes(alias)), ...this.#records(alias, type)];
  }
}

function record(name: string, type: number, data: Buffer, ttl = 0): Buffer {
  const head = Buffer.alloc(10);
  head.writeUInt16BE(type, 0);
  head.writeUInt16BE(1, 2);
  head.writeUInt32BE(ttl, 4);
  head.writeUInt16BE(data.length, 8);
  return Buffer.concat([nameBytes(name), head, data]);
}

function recordsOf(zone: Zone, type: number): Buffer[] {
  const { mx = [], srv = [], ptr = [], addresses = [], txt, tlsa = [] } = zone;
  if (type === TYPE.PTR) return ptr.map(nameBytes);
  if (type === TYPE.TXT) {
    const withLength = (part: string): string => String.fromCharCode(part.length) + part;
    return [txt ?? []]
      .flat()
      .map((text) => Buffer.from(text.replace(/.{1,255}|^$/gs, withLength), 'latin1'));
  }
  if (type === TYPE.TLSA) {
    return tlsa.map(([usage, selector, matching, data]) =>
      Buffer.concat([Buffer.from([usage, selector, matching]), data]),
    );
  }
  if (type === TYPE.SRV) {
    return srv.map(([port, name], priority) => {
      const numbers = Buffer.alloc(6);
      numbers.writeUInt16BE(priority);
      numbers.writeUInt16BE(port, 4);
      return Buffer.concat([numbers, nameBytes(name)]);
    });
  }
  if (type === TYPE.MX) {
    return mx.map(([preference, name]) => {
      const number = Buffer.alloc(2);
      number.writeUInt16BE(preference);
      return Buffer.concat([number, nameBytes(name)]);
    });
  }
  const wanted = addresses.filter((address) => isIPv4(address) === (type === TYPE.A));
  return type === TYPE.A || type === TYPE.AAAA ? wanted.map(addressBytes) : [];
}

function nameBytes(name: string): Buffer {
  const labels = name.split('.').filter((label) => label !== '');
  return Buffer.concat([
    ...labels.map((label) => Buffer.from(String.fromCharCode(label.length) + label, 'latin1')),
    Buffer.alloc(1),
  ]);
}

function addressBytes(address: string): Buffer {
  if (isIPv4(address)) return Buffer.from(address.split('.').map(Number));
  const [left = [], right = []] = address
    .split('::')
    .map((half) => half.split(':').filter(Boolean));
  const zeros = Array<string>(8 - left.length - right.length).fill('0');
  const groups = [...left, ...zeros, ...right].map((group) => group.padStart(4, '0'));
  return Buffer.from(groups.join(''), 'hex');
}
