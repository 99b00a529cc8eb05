// The links between zones. They run in their own thread, so that a busy client does not slow them.

import { parentPort, workerData } from 'node:worker_threads';
import { DelayProxy } from '../../sites/delay-proxy.js';

const { ports, roundTripMs } = workerData as { ports: number[]; roundTripMs: number };
const proxies = ports.map((port) => new DelayProxy(port, roundTripMs / 2, roundTripMs));
parentPort!.postMessage(await Promise.all(proxies.map((proxy) => proxy.listen())));
