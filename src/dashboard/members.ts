// Decides which member answers this page: its requests, its event stream and its login. The page
// starts with the node that served it, and stays with a member until that member fails.
//
// An address gets no token or password before it has answered as a member of this cluster, and none
// after a failure until it has done so again. The page's own origin defines which cluster that is.

import type { DashboardMembers } from '../gateway/api-types.js';

/** A member that takes longer for a simple read is considered down. */
export const READ_TIMEOUT_MS = 1500;
export const PAGE_URL = new URL('.', location.href).href;
const HTTP_UNAVAILABLE = 503;

export class NotMemberError extends Error {}
/** The member is running, but a request has got no answer, as when it waits for other members. */
export class UnansweredError extends Error {}

class MemberChoice {
  /** A base URL with a trailing slash. */
  #url = PAGE_URL;
  #isVerified = false;
  #known: DashboardMembers | undefined;
  #leaving = new AbortController();
  /** The ID of the node that served the page. */
  pageNode = '';

  /** Aborts when the page leaves the current member. */
  get left(): AbortSignal {
    return this.#leaving.signal;
  }

  get all(): DashboardMembers['members'] {
    return this.#known?.members ?? [];
  }

  /** The URL of a member that has just answered. Fails over if the current one does not. */
  async choose(msMax = READ_TIMEOUT_MS): Promise<string> {
    await this.ask((url, signal) => this.verify(url, signal), msMax);
    return this.#url;
  }

  /** Calls `send` for one member after another, until one answers with anything but 503. */
  async ask<Answer>(
    send: (url: string, signal: AbortSignal) => Promise<Answer>,
    msMax: number,
  ): Promise<Answer> {
    const tried = new Set<string>();
    let refusal: Answer | undefined;
    let failure: unknown;
    for (let url = this.#next(tried); url !== undefined; url = this.#next(tried)) {
      tried.add(url);
      const isCurrent = url === this.#url;
      // A read that waits for a member that the page leaves fails over, whatever its timeout is.
      const signal = AbortSignal.any([
        AbortSignal.timeout(msMax),
        ...(isCurrent ? [this.left] : []),
      ]);
      try {
        if (!isCurrent) await this.verify(url);
        else if (!this.#isVerified) await this.verify(url, signal);
        const answer = await send(url, signal);
        if (answer instanceof Response && answer.status === HTTP_UNAVAILABLE) {
          // The body is read now, because the timeout also ends it.
          refusal ??= new Response(await answer.blob(), answer) as Answer;
          continue;
        }
        if (!isCurrent) this.#switchTo(url);
        return answer;
      } catch (error) {
        if (url === this.#url) this.#isVerified = false;
        failure ??= error;
      }
    }
    if (refusal !== undefined) return refusal;
    if (failure instanceof NotMemberError) throw failure;
    const node = this.#known?.node ?? location.host;
    await this.verify(this.#url).catch(() => {
      throw new Error(`${node} does not answer`);
    });
    throw new UnansweredError(`The request got no answer in time, although ${node} is running`);
  }

  /** Rejects unless a member of this cluster answers at `url`. Sends no token. */
  async verify(url: string, signal = AbortSignal.timeout(READ_TIMEOUT_MS)): Promise<void> {
    const found = await this.#describe(url, signal);
    if (found === null) return;
    if (url === PAGE_URL) this.pageNode = found.node;
    if (url !== PAGE_URL && found.cluster !== this.#known?.cluster)
      throw new NotMemberError(`${url} is not a member of this cluster`);
    // A node that is still starting lists no members.
    if (url === this.#url && (found.members.length > 0 || !this.#known)) this.#known = found;
    if (found.removed) throw new NotMemberError(`${found.node} was removed from the cluster`);
    if (url === this.#url) this.#isVerified = true;
  }

  /** Null if the page's own node refuses this client, which the next request reports. */
  async #describe(url: string, signal: AbortSignal): Promise<DashboardMembers | null> {
    const target = new URL('v1/dashboard/members', url);
    const answer = await fetch(target, { signal }).catch(async (error: unknown) => {
      if (url !== this.#url || url === PAGE_URL) throw error;
      // Browsers report a refused origin like a node that is down, except in this mode.
      await fetch(target, { signal, mode: 'no-cors' });
      throw new NotMemberError(`${this.#known?.node} no longer accepts pages of ${this.pageNode}`);
    });
    if (answer.ok) return answer.json();
    if (url === PAGE_URL && answer.status < 500) return null;
    throw new Error(`${url} answered ${answer.status}`);
  }

  #next(tried: ReadonlySet<string>): string | undefined {
    const others = this.all.flatMap(({ id, url }) =>
      id === this.pageNode ? [] : new URL(url).href,
    );
    return [this.#url, PAGE_URL, ...others].find((url) => !tried.has(url));
  }

  #switchTo(url: string): void {
    if (url === this.#url) return;
    this.#url = url;
    // The next request asks the new member for its name and its list.
    this.#isVerified = false;
    this.#leaving.abort();
    this.#leaving = new AbortController();
  }
}

export const members = new MemberChoice();
