// A readable log that a member has set aside. The member reports it in INFO while it has no other
// data, so that `doctor` and `recover` can name the command that restores it.

/** The path on the member's host, and the last entry. `time` is Unix time in ms. */
export interface SetAsideLog {
  readonly path: string;
  readonly index: number;
  readonly term: number;
  readonly time: number;
}

export const SET_ASIDE_RUNBOOK =
  '"All members set their logs aside" in docs/operate/disaster-recovery.md';

export function formatSetAsideLog({ path, index, term, time }: SetAsideLog): string {
  return `index=${index},term=${term},time=${Math.floor(time)},path=${encodeURI(path)}`;
}

export function parseSetAsideLog(text = ''): SetAsideLog | null {
  const [, index, term, time, path] =
    /^index=(\d+),term=(\d+),time=(\d+),path=(.+)/.exec(text) ?? [];
  if (path === undefined) return null;
  return { path: decodeURI(path), index: Number(index), term: Number(term), time: Number(time) };
}

export function restoreCommand(nodeId: string, { path }: SetAsideLog): string {
  const word = /^[\w./-]+$/.test(path) ? path : `'${path.replaceAll("'", "'\\''")}'`;
  return `helios-cli restore --from ${word} --data-dir NEW --node-id ${nodeId}`;
}
