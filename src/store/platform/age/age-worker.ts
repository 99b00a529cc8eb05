// The thread that runs the age library, one job at a time (age-thread.ts).

import { parentPort, workerData } from 'node:worker_threads';
import { Decrypter, Encrypter, generateX25519Identity, identityToRecipient } from 'age-encryption';
import type { AgeBuffers, AgeEvent, AgeJob, AgeOrder } from './age-thread.js';

const { input, output } = workerData as AgeBuffers;
let onInput = (_length: number): void => {};
let onTaken = (): void => {};

parentPort!.on('message', (order: AgeOrder) => {
  if (order.kind === 'input') onInput(order.length);
  else if (order.kind === 'taken') onTaken();
  else {
    runJob(order).then(
      (result) => post({ kind: 'end', result }),
      (error: Error) => post({ kind: 'failed', message: error.message }),
    );
  }
});

function post(event: AgeEvent): void {
  parentPort!.postMessage(event);
}

async function runJob(job: AgeJob): Promise<string> {
  switch (job.kind) {
    case 'generate':
      return generateX25519Identity();
    case 'recipient':
      return identityToRecipient(job.identity);
    case 'encrypt': {
      const encrypter = new Encrypter();
      for (const recipient of job.recipients) encrypter.addRecipient(recipient);
      const encrypted = await encrypter.encrypt(inputStream());
      post({ kind: 'size', bytes: encrypted.size(job.bytes) });
      await sendOutput(encrypted);
      return '';
    }
    case 'decrypt': {
      const decrypter = new Decrypter();
      decrypter.addIdentity(job.identity);
      await sendOutput(await decrypter.decrypt(inputStream()));
      return '';
    }
  }
}

function inputStream(): ReadableStream<Uint8Array> {
  return new ReadableStream({
    async pull(controller) {
      const length = await new Promise<number>((resolve) => {
        onInput = resolve;
        post({ kind: 'need' });
      });
      // A copy, because the stream requests the next chunk while it still holds this one.
      if (length > 0) controller.enqueue(input.slice(0, length));
      else controller.close();
    },
  });
}

/** The library's chunks have about 64 KB, so each fits into the output buffer. */
async function sendOutput(chunks: ReadableStream<Uint8Array>): Promise<void> {
  let length = 0;
  const flush = async (): Promise<void> => {
    await new Promise<void>((resolve) => {
      onTaken = resolve;
      post({ kind: 'data', length });
    });
    length = 0;
  };
  for await (const chunk of chunks) {
    if (length + chunk.length > output.length) await flush();
    output.set(chunk, length);
    length += chunk.length;
  }
  if (length > 0) await flush();
}
