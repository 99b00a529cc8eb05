// The entry point of the liveness worker thread; see liveness.ts.

import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads';
import { watchDiskCalls } from '../../../platform/files/disk-wait.js';
import { systemClock, type Timer } from '../../../platform/time/clock.js';
import { Liveness, MainThreadTicks } from './liveness.js';
import type { WorkerData, WorkerMessage } from './liveness-thread.js';
import { TlsMemberNet } from './member-net.js';

const { words, diskCallCounter, tickMs, identity } = workerData as WorkerData;
const net = new TlsMemberNet(identity);
const clock = { now: systemClock.now, every: pollEvery };
const liveness = new Liveness(
  new MainThreadTicks(words),
  tickMs,
  clock,
  (to, opened) => net.connect(to, opened),
  watchDiskCalls(diskCallCounter),
);
parentPort!.on('message', handleMessage);

function handleMessage(message: WorkerMessage): void {
  if ('key' in message) net.identify(message);
  else liveness.order(message);
}

function handleQueuedMessages(): void {
  for (;;) {
    const received = receiveMessageOnPort(parentPort!);
    if (received === undefined) return;
    handleMessage(received.message);
  }
}

/** Without connections the thread blocks between polls, which costs less CPU time than a timer. */
function pollEvery(ms: number, poll: () => void): Timer {
  const neverNotified = new Int32Array(new SharedArrayBuffer(4));
  const run = (): void => {
    poll();
    while (!liveness.hasConnections) {
      Atomics.wait(neverNotified, 0, 0, ms);
      handleQueuedMessages();
      poll();
    }
    timer = systemClock.after(ms, run);
  };
  let timer = systemClock.after(ms, run);
  return { cancel: () => timer.cancel() };
}
