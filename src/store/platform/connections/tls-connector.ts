// Opens TLS connections to the client ports of other nodes. Certificate files are read for each
// connection, so they can be rotated at any time.

import { readFileSync } from 'node:fs';
import { isIP } from 'node:net';
import { connect } from 'node:tls';
import { endpoint, type Net, SocketConnection } from '../../../platform/network/net.js';
import type { TlsFiles } from './tls-port.js';

/** `files` returns this node's server certificate, which doubles as its client certificate. */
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
