// Shields the libraries' background work from an application's `onError` callback.

import { inspect } from 'node:util';

/** If `onError` throws or rejects, the returned function emits a process warning instead. */
export function guardErrorCallback<Args extends unknown[]>(
  onError: (...args: Args) => unknown,
): (...args: Args) => void {
  const run = async (args: Args): Promise<unknown> => onError(...args);
  return (...args) => {
    run(args).catch((error: unknown) => {
      process.emitWarning(`onError failed: ${inspect(error)}`, 'HeliosWarning');
    });
  };
}
