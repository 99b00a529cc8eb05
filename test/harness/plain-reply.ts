// Converts internal reply objects to the plain values that ioredis returns.

import type { Redis } from 'ioredis';
import RedisParser from 'redis-parser';
import {
  AttributedReply,
  BigNumberReply,
  DoubleReply,
  EncodedList,
  EntriesReply,
  ErrorReply,
  MapReply,
  NullArray,
  PairsReply,
  PushReply,
  type Reply,
  SetReply,
  SeveralReplies,
  SimpleString,
  VerbatimReply,
} from '../../src/store/resp/reply.js';
import type { ServerResult } from '../../src/store/server/command.js';

/** Sends a command. Returns the reply, with an error as `{ error }`. */
export async function callPlain(client: Redis, ...args: string[]): Promise<unknown> {
  try {
    return await client.call(args[0]!, ...args.slice(1));
  } catch (error) {
    return { error: (error as Error).message };
  }
}

/** A reply as a RESP2 client sees it. */
export function plain(reply: ServerResult): unknown {
  if (typeof reply === 'symbol') throw new Error('no reply yet');
  return plainReply(reply);
}

function plainReply(reply: Reply): unknown {
  if (reply instanceof ErrorReply) return { error: reply.text };
  if (reply instanceof SimpleString || reply instanceof VerbatimReply) return reply.text;
  if (reply instanceof AttributedReply) return plainReply(reply.reply);
  if (reply instanceof NullArray) return null;
  if (reply instanceof DoubleReply) return String(reply.value);
  if (reply instanceof BigNumberReply) return reply.digits;
  if (typeof reply === 'boolean') return reply ? 1 : 0;
  if (
    reply instanceof MapReply ||
    reply instanceof EntriesReply ||
    reply instanceof SetReply ||
    reply instanceof PairsReply ||
    reply instanceof PushReply
  ) {
    return reply.items.map(plainReply);
  }
  if (reply instanceof SeveralReplies) return reply.replies.map(plainReply);
  if (reply instanceof EncodedList) return decoded(reply);
  if (typeof reply === 'object' && reply !== null) return reply.map(plainReply);
  return reply;
}

function decoded({ count, wire }: EncodedList): unknown {
  let decoded: unknown;
  const fail = (error: Error): never => {
    throw error;
  };
  const parser = new RedisParser({
    returnBuffers: true,
    returnReply: (reply: Encoded) => {
      decoded = latin1Of(reply);
    },
    returnError: fail,
    returnFatalError: fail,
  });
  parser.execute(Buffer.concat([Buffer.from(`*${count}\r\n`), ...wire.toBuffers()]));
  return decoded;
}

type Encoded = Buffer | number | null | readonly Encoded[];

function latin1Of(reply: Encoded): unknown {
  if (Buffer.isBuffer(reply)) return reply.latin1Slice();
  return reply === null || typeof reply === 'number' ? reply : reply.map(latin1Of);
}
