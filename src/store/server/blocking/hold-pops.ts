// Stops blocking pops before a shutdown. A load balancer cuts a node's connections soon after its
// port closes, and an element is lost if its reply is cut.

import type { Catalogue } from '../../commands/catalogue.js';
import type { Gate, Server } from '../server.js';

class PopGate implements Gate {
  readonly until = Number.POSITIVE_INFINITY;
  readonly #commands: Catalogue;

  constructor(commands: Catalogue) {
    this.#commands = commands;
  }

  holds(name: string, mayWrite: boolean): boolean {
    // The empty name stands for the attempts of clients that are already blocked.
    if (name === '') return true;
    return mayWrite && this.#commands.get(name)?.flags.includes('blocking') === true;
  }
}

/** Leaves another gate in place, such as CLIENT PAUSE, because it holds pops too. */
export function holdPops(server: Pick<Server, 'gate' | 'setGate' | 'commands'>): void {
  if (server.gate === null) server.setGate(new PopGate(server.commands));
}

export function arePopsHeld({ gate }: Pick<Server, 'gate'>): boolean {
  return gate instanceof PopGate;
}
