// The entry point of the liveness worker thread; see liveness.ts.

import { parentPort, workerData } from 'node:worker_threads';
import { systemClock } from './clock.js';
import { Liveness, MainThreadTicks } from './liveness.js';
import type { WorkerData, WorkerMessage } from './liveness-thread.js';
import { TlsMemberNet } from './member-net.js';

const { words, tickMs, identity } = workerData as WorkerData;
const net = new TlsMemberNet(identity);
const liveness = new Liveness(new MainThreadTicks(words), tickMs, systemClock, (to, opened) =>
  net.connect(to, opened),
);
parentPort!.on('message', (message: WorkerMessage) => {
  if ('key' in message) net.identify(message);
  else liveness.order(message);
});
