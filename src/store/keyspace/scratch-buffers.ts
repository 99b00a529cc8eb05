// Reusable buffers for collections that a command is building, or that have outgrown their record.
// A buffer that is never returned is left to the garbage collector.

export const SCRATCH_BUFFER_BYTES = 6144;
const IDLE_BUFFERS_MAX = 4;

const idleBuffers: Buffer[] = [];

export function takeScratchBuffer(): Buffer {
  return idleBuffers.pop() ?? Buffer.allocUnsafeSlow(SCRATCH_BUFFER_BYTES);
}

export function returnScratchBuffer(buffer: Buffer): void {
  if (idleBuffers.length < IDLE_BUFFERS_MAX) idleBuffers.push(buffer);
}
