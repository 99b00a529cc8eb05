// Shows or hides Helios's own entries in a list. The URL holds the choice.

import { linkWith, useUrl } from '../shell/navigation.js';

/** The `internal` parameter of the HTTP API. */
export function useInternal(): 'show' | 'hide' {
  return useUrl().params.internal === 'show' ? 'show' : 'hide';
}

/** `what` is a plural noun, such as "keys". */
export function InternalSwitch({ what }: { what: string }) {
  const isShown = useInternal() === 'show';
  return (
    <a href={linkWith({ internal: isShown ? '' : 'show' })}>
      {isShown ? 'Hide' : 'Show'} Helios's own {what}
    </a>
  );
}
