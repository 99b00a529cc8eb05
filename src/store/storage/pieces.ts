// Splits a large write, so that each piece can be synced by itself.

/** The same bytes in groups of `size()` bytes; the last one may be smaller. */
export function* piecesOf(
  buffers: readonly Uint8Array[],
  size: () => number,
): Iterable<Uint8Array[]> {
  let piece: Uint8Array[] = [];
  let room = size();
  for (const buffer of buffers) {
    for (let at = 0; at < buffer.length;) {
      const part = buffer.subarray(at, at + room);
      piece.push(part);
      at += part.length;
      room -= part.length;
      if (room > 0) continue;
      yield piece;
      piece = [];
      room = size();
    }
  }
  if (piece.length > 0) yield piece;
}
