// A liveness message (number term, with a CRC) says that the sender is alive and in this term; see
// platform/liveness.ts. It uses a dedicated connection, whose key identifies the sender. From
// feature level 4, an extra byte says that the sender is running a script.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

const LIVENESS_BYTES = 8;

export interface LivenessMessage {
  readonly term: number;
  readonly inScript: boolean;
}

export function encodeLiveness(term: number, inScript = false): Buffer {
  return crcFrame(FrameKind.liveness, LIVENESS_BYTES + Number(inScript), (writer) => {
    writer.number(term);
    if (inScript) writer.u8(1);
  });
}

/** Decodes a frame body, or returns an error message. */
export function decodeLiveness(body: Buffer): LivenessMessage | string {
  const plain = openCrcFrame('liveness', body, LIVENESS_BYTES);
  const inScript = typeof plain === 'string';
  const reader = inScript ? openCrcFrame('liveness', body, LIVENESS_BYTES + 1) : plain;
  if (typeof reader === 'string') return reader;
  const term = reader.number();
  return reader.ok && term >= 0 ? { term, inScript } : 'liveness message with a term out of range';
}
