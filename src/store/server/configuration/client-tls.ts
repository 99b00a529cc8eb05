// TLS for the client port and the HTTP API. If reloaded certificate files are invalid,
// the previous certificate stays in use.

import { OperationalError } from '../../../base/errors.js';
import type { Setting } from '../../../config/setting.js';
import type { Logger } from '../../../observe/logger.js';
import type { Connection, ListenAt, Listener, Socket } from '../../../platform/network/net.js';
import { openTls, TlsPort } from '../../platform/connections/tls-port.js';
import { type AtlasValues, atlasSettings } from '../../settings/atlas-settings.js';
import {
  gatewayCaProblem,
  httpClientCertificates,
  tlsFilesOf,
} from '../../settings/client-ports.js';
import type { Server } from '../server.js';

const TLS_SETTINGS: readonly Setting[] = [
  atlasSettings.tlsCertFile,
  atlasSettings.tlsKeyFile,
  atlasSettings.tlsCaCertFile,
  atlasSettings.tlsAuthClients,
  atlasSettings.gatewayTlsAuthClients,
];

export class ClientTls {
  #server: Server;
  readonly #logger: Logger;
  readonly #port = new TlsPort();

  /** Throws E_TLS when the files cannot be used. */
  constructor(server: Server, logger: Logger) {
    this.#server = server;
    this.#logger = logger;
    this.#loadCertificates(server.settings.values);
  }

  /** Switches to the server that takes over once the data is loaded. */
  follow(server: Server): void {
    this.#server = server;
    server.instruments.certificateExpiresAt = this.#port.expiresAt;
    server.instruments.tlsKey = this.#port.tlsKey;
    server.instruments.clientCertificates = () => this.#port.clientCertificates.earliest();
    const concerns = (rows: readonly Setting[]): boolean =>
      rows.some((row) => TLS_SETTINGS.includes(row));
    server.settings.onCheck((next, rows) => {
      if (!concerns(rows)) return;
      const problem = gatewayCaProblem(next);
      if (problem !== null) throw new OperationalError('E_TLS', problem);
      openTls(tlsFilesOf(next));
    });
    server.settings.onChange((_values, rows) => {
      if (concerns(rows)) this.reload();
    });
  }

  listen(at: ListenAt, accept: (connection: Connection) => void): Promise<Listener> {
    return this.#port.listen(at, accept);
  }

  /** Starts TLS on a socket that another listener accepted. */
  begin(socket: Socket, accept: (secured: Socket) => void, alpn?: 'h2'): void {
    this.#port.begin(socket, accept, alpn);
  }

  /** Returns the error, or null on success. */
  reload(): unknown {
    try {
      this.#loadCertificates(this.#server.settings.values);
      this.#logger.info('Client port certificate reloaded');
      return null;
    } catch (error) {
      this.#logger.error('Client port certificate reload failed', { error });
      return error;
    }
  }

  #loadCertificates(values: AtlasValues): void {
    this.#port.use(tlsFilesOf(values), httpClientCertificates(values));
    this.#server.instruments.tlsKey = this.#port.tlsKey;
    this.#server.instruments.certificateExpiresAt = this.#port.expiresAt;
  }
}
