// The frames that wait for one member until the end of the turn. A commit notification is encoded
// as late as possible, because a later message often makes it redundant.

import type { Heartbeat } from '../raft/messages.js';
import { encodeRaft, type PeerMessage } from './raft-codec.js';

export class LinkOutbox {
  #frames: Buffer[] | null = null;
  #notice: Heartbeat | null = null;

  /** Returns false for a commit notification, which is not urgent. */
  addMessage(message: PeerMessage): boolean {
    if (this.#notice !== null && supersedes(message, this.#notice)) this.#notice = null;
    if (message.type !== 'heartbeat' || message.readRound > 0) {
      this.addFrames(encodeRaft(message));
      return true;
    }
    this.#encodeNotice();
    this.#notice = message;
    return false;
  }

  /** Takes ownership of the array. */
  addFrames(frames: Buffer[]): void {
    this.#encodeNotice();
    if (this.#frames === null) this.#frames = frames;
    else for (const frame of frames) this.#frames.push(frame);
  }

  /** Removes and returns all frames; null if there are none. */
  take(): Buffer[] | null {
    this.#encodeNotice();
    const frames = this.#frames;
    this.#frames = null;
    return frames;
  }

  #encodeNotice(): void {
    const notice = this.#notice;
    if (notice === null) return;
    this.#notice = null;
    this.addFrames(encodeRaft(notice));
  }
}

function supersedes(message: PeerMessage, { term, commitIndex }: Heartbeat): boolean {
  if (message.type !== 'heartbeat' && message.type !== 'append') return false;
  // The member is known to have the notice's entry, so it cannot refuse an append right after it.
  if (message.type === 'append' && message.prevIndex !== commitIndex) return false;
  return message.term === term && message.commitIndex >= commitIndex;
}
