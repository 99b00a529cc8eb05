// A liveness message (number term, with a CRC) says that the sender is alive and in this term; see
// store/platform/members/liveness.ts. It uses a dedicated connection, whose key identifies the
// sender. An extra byte says that the sender is running a script, or is blocked by its disk.

import { crcFrame, openCrcFrame } from './crc-frame.js';
import { FrameKind } from './frame.js';

const LIVENESS_BYTES = 8;
const IN_SCRIPT = 1;
const WAITS_FOR_DISK = 2;

export interface LivenessMessage {
  readonly term: number;
  readonly inScript: boolean;
  readonly waitsForDisk?: true;
}

export function encodeLiveness(term: number, inScript = false): Buffer {
  return crcFrame(FrameKind.liveness, LIVENESS_BYTES + Number(inScript), (writer) => {
    writer.number(term);
    if (inScript) writer.u8(IN_SCRIPT);
  });
}

export function encodeDiskWait(term: number): Buffer {
  return crcFrame(FrameKind.liveness, LIVENESS_BYTES + 1, (writer) => {
    writer.number(term);
    writer.u8(WAITS_FOR_DISK);
  });
}

/** Decodes a frame body, or returns an error message. */
export function decodeLiveness(body: Buffer): LivenessMessage | string {
  const plain = openCrcFrame('liveness', body, LIVENESS_BYTES);
  const hasActivity = typeof plain === 'string';
  const reader = hasActivity ? openCrcFrame('liveness', body, LIVENESS_BYTES + 1) : plain;
  if (typeof reader === 'string') return reader;
  const term = reader.number();
  if (!reader.ok || term < 0) return 'liveness message with a term out of range';
  if (hasActivity && reader.u8() === WAITS_FOR_DISK)
    return { term, inScript: false, waitsForDisk: true };
  return { term, inScript: hasActivity };
}
