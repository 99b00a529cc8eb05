// Clients that send mail through the proxy. Our clients vary the message size and continue after a
// rejection. Postfix's smtp-source exits with an error at the first rejection.

import { spawn } from 'node:child_process';
import { SmtpClient } from '../../e2e/smtp/client.js';
import { sleep } from '../../harness/waiting.js';
import type { Ledger } from './ledger.js';
import { LENGTH_HEADER } from './sink.js';

export class Senders {
  readonly #ledger: Ledger;
  readonly #port: number;
  #number = 0;
  #isStopped = false;
  /** Replies other than 250, with their counts. */
  readonly refusals = new Map<string, number>();

  constructor(ledger: Ledger, port: number) {
    this.#ledger = ledger;
    this.#port = port;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Sends until there are `total` messages or it is stopped, in sessions of up to 20. */
  async send(total: number, sessions: number): Promise<void> {
    const one = async (): Promise<void> => {
      while (!this.#isStopped && this.#number < total)
        await this.#session(Math.ceil(Math.random() * 20), total);
    };
    await Promise.all(Array.from({ length: sessions }, one));
  }

  async #session(messages: number, total: number): Promise<void> {
    const client = SmtpClient.open(this.#port);
    const greeting = await client.reply();
    if (!greeting.startsWith('220')) {
      this.#refused(greeting);
      await sleep(500);
      return;
    }
    await client.say('EHLO soak.test');
    for (let left = messages; left > 0 && this.#number < total; left -= 1) {
      this.#number += 1;
      const name = `m${this.#number}`;
      const to = [`${name}@${Math.random() < 0.01 ? 'gone' : 'ok'}.test`];
      const body = bodyOf(sizeOf(Math.random()));
      const reply = await client.message({ from: `${name}@back.test`, to, body });
      if (reply.startsWith('250')) {
        this.#ledger.accept(name);
        continue;
      }
      this.#refused(reply);
      break;
    }
    client.end();
  }

  #refused(reply: string): void {
    const text = reply === '' ? 'connection closed' : reply.slice(0, 60).trim();
    this.refusals.set(text, (this.refusals.get(text) ?? 0) + 1);
  }

  /** Runs smtp-source once. Only its exit code reports a rejection. */
  source(run: number, messages: number): Promise<void> {
    const address = `s${run}@ok.test`;
    const size = String(Math.ceil(Math.random() * 20_000));
    const load = ['-m', String(messages), '-s', '5', '-l', size, '-N'];
    const ends = ['-f', 'a@back.test', '-t', address, `127.0.0.1:${this.#port}`];
    const child = spawn('smtp-source', [...load, ...ends], { stdio: ['ignore', 'ignore', 'pipe'] });
    let errors = '';
    child.stderr.on('data', (chunk) => {
      errors += String(chunk);
    });
    return new Promise((resolve, reject) => {
      child.on('error', reject);
      child.on('close', (code) => {
        if (code !== 0) this.#refused(errors.split('\n')[0] ?? '');
        else for (let at = 1; at <= messages; at += 1) this.#ledger.accept(`${at}s${run}`);
        resolve();
      });
    });
  }
}

/** Most messages are small; one in a hundred has up to 2 MB. `chance` is from 0 to 1. */
function sizeOf(chance: number): number {
  const most = chance < 0.9 ? 8_000 : chance < 0.99 ? 100_000 : 2_000_000;
  return Math.ceil(Math.random() * most);
}

const LINES = `${'soak '.repeat(14)}\r\n`.repeat(30_000);

function bodyOf(size: number): string {
  const text = `${LINES.slice(0, size - (size % 72))}end\r\n`;
  return `Subject: soak\r\n${LENGTH_HEADER}: ${text.length}\r\n\r\n${text}`;
}
