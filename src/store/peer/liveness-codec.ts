// A liveness message: number term, with a CRC. The sender is alive and in this term
// (platform/liveness.ts). It is the only frame on its connection: the key that the connection has
// shown says who sends it. From feature level 4 on, a further byte says that the sender is running
// a script.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

const LIVENESS_BYTES = 8;

export interface LivenessNote {
  readonly term: number;
  readonly inScript: boolean;
}

export function encodeLiveness(term: number, inScript = false): Buffer {
  return crcFrame(FrameKind.liveness, LIVENESS_BYTES + Number(inScript), (writer) => {
    writer.number(term);
    if (inScript) writer.u8(1);
  });
}

/** Decodes a frame body, or says what is wrong. */
export function decodeLiveness(body: Buffer): LivenessNote | string {
  const plain = openCrcFrame('liveness', body, LIVENESS_BYTES);
  const inScript = typeof plain === 'string';
  const reader = inScript ? openCrcFrame('liveness', body, LIVENESS_BYTES + 1) : plain;
  if (typeof reader === 'string') return reader;
  const term = reader.number();
  return reader.ok && term >= 0 ? { term, inScript } : 'liveness message with a term out of range';
}
