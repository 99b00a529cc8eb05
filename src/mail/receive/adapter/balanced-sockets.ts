// Replaces smtp-server's PROXY protocol support, which knows neither version 2 nor networks.

import type { Socket } from 'node:net';
import type { SMTPServer } from 'smtp-server';
import { canonicalIp } from '../../../base/addresses/ip-address.js';
import { systemEntropy } from '../../../platform/crypto/entropy.js';
import { Balancers } from '../../address/balancers.js';
import { isBalancersOwn, type ProxyHeader, readProxyHeader } from './proxy-header.js';

/** The session id is the only mark that smtp-server passes from a socket to its session. */
const BALANCER_SUFFIX = '.balancer';
const NO_HEADER = '421 5.5.2 Expected a PROXY protocol header\r\n';

/** True for a session that a balancer has opened for itself, such as a health check. */
export function isBalancerSession(id: string): boolean {
  return id.endsWith(BALANCER_SUFFIX);
}

/** Follows the server's `useProxy` list, also after a reload. */
export function acceptProxyHeaders(server: SMTPServer): void {
  const expectsHeader = server._expectsProxyHeader.bind(server);
  const handleOthers = server._handleProxy.bind(server);
  let parsedFrom: unknown;
  let balancers = new Balancers([]);
  const isBalancer = ({ remoteAddress = '' }: Socket): boolean => {
    const { useProxy } = server.options;
    if (useProxy !== parsedFrom) balancers = new Balancers(Array.isArray(useProxy) ? useProxy : []);
    parsedFrom = useProxy;
    return balancers.sendsHeader(remoteAddress);
  };
  server._expectsProxyHeader = (socket) => isBalancer(socket) || expectsHeader(socket);
  server._handleProxy = (socket, done) => {
    if (!isBalancer(socket)) return handleOthers(socket, done);
    const { remoteAddress: peer = '', remotePort = 0 } = socket;
    receiveProxyHeader(socket, NO_HEADER, (header) => {
      if (header === null) return done(new Error('no valid PROXY header'));
      const { origin } = header;
      done(null, {
        id:
          systemEntropy.bytes(10).toString('hex') +
          (isBalancersOwn(origin, peer) ? BALANCER_SUFFIX : ''),
        remoteAddress: canonicalIp(origin?.address ?? balancers.unidentifiedClientOf(peer)),
        remotePort: origin?.port ?? remotePort,
      });
    });
  };
}

/** Sends `refusal` and closes the socket, unless it begins with a header. Has no timeout. */
export function receiveProxyHeader(
  socket: Socket,
  refusal: string,
  done: (header: ProxyHeader | null) => void,
): void {
  let bytes = Buffer.alloc(0);
  const finish = (header: ProxyHeader | null): void => {
    socket.off('readable', read).off('end', fail).off('close', fail);
    if (header === null) socket.destroySoon();
    else if (bytes.length > header.length) socket.unshift(bytes.subarray(header.length));
    done(header);
  };
  const fail = (): void => finish(null);
  const read = (): void => {
    for (let chunk = socket.read(); chunk !== null; chunk = socket.read()) {
      bytes = Buffer.concat([bytes, chunk as Buffer]);
    }
    const header = readProxyHeader(bytes);
    if (header === null) socket.write(refusal);
    if (header !== undefined) finish(header);
  };
  // An error is followed by the close event.
  socket.on('error', () => {});
  socket.on('readable', read).on('end', fail).on('close', fail);
}
