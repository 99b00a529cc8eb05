// Parses `host:port` addresses, with IPv6 in brackets. An empty host means all interfaces (":6379",
// "*:6379"), and port 0 means any free port.

import { splitHostPort } from '../base/addresses/host-port.js';
import { InvalidValue, quoted } from './problem.js';

export { isLoopback } from '../base/addresses/host-port.js';

export interface Endpoint {
  /** Host name or IP address without brackets; empty for all interfaces. */
  readonly host: string;
  readonly port: number;
}

const HOST_NAME = /^[A-Za-z0-9_](?:[A-Za-z0-9_.-]{0,251}[A-Za-z0-9_.])?$/;

/** Parses `host:port` or `[::1]:port`. `allInterfaces` also allows `:port`, `*:port` and `port`. */
export function parseEndpoint(text: string, allInterfaces: boolean): Endpoint | InvalidValue {
  if (text === '') return new InvalidValue('is empty');
  if (/^[0-9]+$/.test(text) && allInterfaces) return withPort('', text);
  if (text.startsWith('[')) return parseBracketed(text);
  const { host, port } = splitHostPort(text);
  if (port === null) return new InvalidValue(`${quoted(text)} has no port`);
  if (host.includes(':')) {
    return new InvalidValue(`${quoted(text)} has more than one colon; put IPv6 in brackets`);
  }
  if ((host === '' || host === '*') && allInterfaces) return withPort('', port);
  if (host === '') return new InvalidValue('has no host');
  const name = parseHost(host);
  return name instanceof InvalidValue ? name : withPort(name, port);
}

/** Reads a host name, or an IP address without brackets. */
export function parseHost(text: string): string | InvalidValue {
  const isNumber = /^[0-9.]+$/.test(text);
  const isHost = isNumber ? isIpv4(text) : HOST_NAME.test(text) || isIpv6(text);
  if (isHost) return text;
  return new InvalidValue(`${quoted(text)} is not a host name or IP address`);
}

function parseBracketed(text: string): Endpoint | InvalidValue {
  const { host, port, isBracketed } = splitHostPort(text);
  const lacksAddress = isBracketed ? !isIpv6(host) : !text.includes(']');
  if (lacksAddress) return new InvalidValue(`${quoted(text)} has no IPv6 address in its brackets`);
  if (!isBracketed || port === null) return new InvalidValue(`${quoted(text)} has no port`);
  return withPort(host, port);
}

function isIpv6(host: string): boolean {
  const withoutZone = host.replace(/%[A-Za-z0-9._-]{1,64}$/, '');
  return URL.canParse(`http://[${withoutZone}]`);
}

/** The round trip rejects forms that the URL parser normalizes, such as 127.1 and 010.0.0.1. */
function isIpv4(host: string): boolean {
  const url = `http://${host}`;
  return URL.canParse(url) && new URL(url).hostname === host;
}

function withPort(host: string, text: string): Endpoint | InvalidValue {
  const port = /^[0-9]{1,5}$/.test(text) ? Number(text) : -1;
  if (port < 0 || port > 65_535) return new InvalidValue(`${quoted(text)} is not a port`);
  return { host, port };
}

/** The inverse of parseEndpoint. */
export function formatEndpoint(endpoint: Endpoint): string {
  const host = endpoint.host.includes(':') ? `[${endpoint.host}]` : endpoint.host;
  return `${host}:${endpoint.port}`;
}

/** True for "", 0.0.0.0 and ::, which listen on all interfaces and cannot be advertised. */
export function isWildcard(host: string): boolean {
  return host === '' || host === '0.0.0.0' || host === '::';
}
