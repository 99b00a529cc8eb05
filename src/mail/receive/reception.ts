// The entry point for incoming mail: opens a session for each client, and holds what the sessions
// of a node share.

import type { ClientLink } from './client-link.js';
import { InboundSession } from './inbound-session.js';
import type { ReceptionOptions, ReceptionState } from './reception-state.js';

export class Reception implements ReceptionState {
  #options: ReceptionOptions;
  hasCustomServer = false;
  accepted = 0;
  hasSubmissions = false;
  draining = false;

  constructor(options: ReceptionOptions) {
    this.#options = options;
  }

  get options(): ReceptionOptions {
    return this.#options;
  }

  /** Applies a reloaded configuration, also to open sessions. */
  use(options: ReceptionOptions): void {
    this.#options = options;
  }

  /** The caller must close() the session, even if connect() refuses the client. */
  open(link: ClientLink): InboundSession {
    return new InboundSession(this, link);
  }

  /** True if this address may relay without a login. */
  mayRelay(client: string): boolean {
    return this.#options.admission.isOwn({ client, user: '' });
  }
}
