// Connections with TLS to nodes that clients reach by it too. The files are read for each, so that
// they can be replaced at any time.

import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { endpoint, type Net, SocketConnection } from './net.js';
import type { TlsFiles } from './tls-port.js';

/** `files` are those with which this node answers its own clients. */
export function tlsConnector(
  files: () => Omit<TlsFiles, 'clientCertificates'>,
): Pick<Net, 'connect'> {
  return {
    connect({ host, port }, opened) {
      const { cert, key, ca } = files();
      const socket = connect({
        host,
        port,
        cert: readFileSync(cert),
        key: readFileSync(key),
        ...(ca === '' ? {} : { ca: readFileSync(ca) }),
        ...(isIP(host) > 0 ? {} : { servername: host }),
      });
      socket.setNoDelay(true);
      socket.once('secureConnect', opened);
      return new SocketConnection(socket, endpoint(host, port));
    },
  };
}
