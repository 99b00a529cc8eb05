// Pages through a list whose cursors only lead forward.

import { useState } from 'preact/hooks';
import { Button } from './controls.js';

interface Pages {
  /** The cursors of the pages after the first, up to the current page. */
  readonly cursors: readonly string[];
  readonly setCursors: (cursors: readonly string[]) => void;
}

/** Returns to the first page when `list` changes. */
export function usePages(list: string): Pages {
  const [state, setState] = useState<{ list: string; cursors: readonly string[] }>();
  if (state !== undefined && state.list !== list) setState(undefined);
  return {
    cursors: state?.list === list ? state.cursors : [],
    setCursors: (cursors) => setState({ list, cursors }),
  };
}

export function Pager({ pages, next }: { pages: Pages; next: string | null }) {
  const { cursors, setCursors } = pages;
  if (cursors.length === 0 && next === null) return null;
  const forward = (): void => {
    // `next` is stale while the next page is loading.
    if (next !== cursors.at(-1)) setCursors([...cursors, next!]);
  };
  return (
    <div class="toolbar">
      <Button disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
        Previous
      </Button>
      <span class="quiet">Page {cursors.length + 1}</span>
      <Button disabled={next === null} onClick={forward}>
        Next
      </Button>
    </div>
  );
}
