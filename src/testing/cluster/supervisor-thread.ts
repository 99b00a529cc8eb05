// The entry point of the supervisor's thread. Its sockets close when the thread is terminated.

import { parentPort } from 'node:worker_threads';
import { reasonOf } from '../../base/errors.js';
import type { SupervisorReply, SupervisorRequest } from './protocol.js';
import { Supervisor } from './supervisor.js';

const supervisor = new Supervisor();

async function answer({ id, method, args }: SupervisorRequest): Promise<SupervisorReply> {
  try {
    return { id, result: await Reflect.apply(supervisor[method], supervisor, args) };
  } catch (error) {
    return { id, error: reasonOf(error) };
  }
}

parentPort!.on('message', async (request: SupervisorRequest) => {
  parentPort!.postMessage(JSON.stringify(await answer(request)));
});
