// A marker is a cached script that proves that a shared mail list was in use before a flush
// (mail/lists/flush-markers.ts). From MARKER_SCRIPTS_LEVEL, the store keeps markers through
// eviction and SCRIPT FLUSH, and migrates them with the slot of their key.

/** The most markers that SCRIPT FLUSH keeps or a migration carries. A namespace has up to seven. */
export const MARKERS_MAX = 1000;

const MARKER =
  /^-- (\d{1,2}) (([^\r\n]{0,500})\{cluster\}:lists:states)\nreturn redis\.call\('HGET', KEYS\[1\], '([a-z]{1,20})'\)$/;

/** Never change this text: its hash identifies the markers that released versions have left. */
export function markerScript(db: number, key: string, list: string): string {
  return `-- ${db} ${key.replace(/[\r\n]/g, ' ')}\nreturn redis.call('HGET', KEYS[1], '${list}')`;
}

/** Null if the script is not a marker. This rule runs in `apply`. */
export function keyOfMarker(body: string): string | null {
  return parseMarker(body)?.key ?? null;
}

/** `prefix` is the part of the key before `{cluster}:`. This rule runs in `apply`. */
export function parseMarker(
  body: string,
): { db: number; key: string; prefix: string; name: string } | null {
  const [, db, key, prefix = '', name = ''] = MARKER.exec(body) ?? [];
  return key === undefined ? null : { db: Number(db), key, prefix, name };
}

/** The marker that a flush leaves if it erases the data of the marker `name`. */
export function lossMarkerName(name: 'queue' | 'overrides'): string {
  return `${name}lost`;
}
