// Lengthens a list whose route takes a limit.

import { count } from '../format.js';
import { setParams, useUrl } from '../shell/navigation.js';
import { Button } from './controls.js';

const INITIAL_LIMIT = 20;
/** "Show more" multiplies the limit by this factor. */
const LIMIT_FACTOR = 5;
const SHOWN_MAX = 1000;

/** The number of items to request. */
export function useLimit(): number {
  return Math.min(SHOWN_MAX, Number(useUrl().params.limit) || INITIAL_LIMIT);
}

export function ShowMore({ total }: { total: number }) {
  const limit = useLimit();
  if (total <= limit) return null;
  if (limit === SHOWN_MAX)
    return <p class="quiet">This list shows only the first {count(limit)}.</p>;
  return (
    <div class="toolbar">
      <Button onClick={() => setParams({ limit: String(limit * LIMIT_FACTOR) })}>
        Show more of {count(total)}
      </Button>
    </div>
  );
}
