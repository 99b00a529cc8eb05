// The events that the state machine reports to the rest of the node. Every listener receives each
// event, so listeners are independent of each other. They must not change the replicated state.

import type { DeniedCall, Publish } from '../commands/spec.js';

export interface MachineEvents {
  /** A message was published. Returns the number of receivers; PUBLISH replies with the sum. */
  publish: Publish;
  /** An ACL denied a command. `context` is the name that ACL LOG uses. */
  denied(...denied: [...DeniedCall, context: 'toplevel' | 'multi' | 'lua']): void;
  /** A client of another node attempted a blocking pop. */
  remotePop(): void;
  /** The elements of this node's write `seq` are kept until the node settles them. */
  popKept(seq: number): void;
  /** `apply` is about to run a command whose time depends on the data. */
  slowCommand(args: readonly string[]): void;
  /** A Lua engine is about to start. The first one in a process takes as long as a long script. */
  engineStart(): void;
  /** Lua code is about to run. */
  scriptStart(): void;
  /** Emitted once in a long script, at a command that it calls or at its end. */
  longScript(): void;
  /** Commands have used much working memory, and one is about to allocate `bytes` more. */
  memoryPressure(bytes: number): void;
  /** A script of one of this node's clients asked to sleep. */
  sleep(ms: number): void;
  /** A command failed in a way that only a bug can cause. */
  bug(command: string, error: unknown): void;
}

export type MachineListeners = { readonly [Name in keyof MachineEvents]: MachineEvents[Name][] };

export function noListeners(): MachineListeners {
  return {
    publish: [],
    denied: [],
    remotePop: [],
    popKept: [],
    slowCommand: [],
    engineStart: [],
    scriptStart: [],
    longScript: [],
    memoryPressure: [],
    sleep: [],
    bug: [],
  };
}
