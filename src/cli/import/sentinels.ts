// The Sentinels of a source. After a failover, the old primary keeps its role for several seconds
// while clients write to the new one, so only the Sentinels know that its data is outdated.

import { formatEndpoint } from '../../config/endpoint.js';
import { CliError, LoginRejectedError } from '../frame/errors.js';
import { type NodeAddress, NodeClient, type NodeCredentials } from '../frame/node-client.js';

const DISCOVERY_TIMEOUT_MS = 5_000;
/** Writers wait during the cutover's check. */
const CHECK_TIMEOUT_MS = 1_000;

type Query = (timeoutMs: number) => Promise<NodeAddress>;

export class Sentinels {
  readonly primary: NodeAddress;
  readonly #queries: readonly Query[];
  /** Each Sentinel's first answer. They can know one server under different addresses. */
  readonly #expected: readonly string[];

  private constructor(primary: NodeAddress, queries: readonly Query[], expected: string[]) {
    this.primary = primary;
    this.#queries = queries;
    this.#expected = expected;
  }

  /** The first Sentinel in the list that answers names the primary. */
  static async discover(
    addresses: readonly NodeAddress[],
    access: NodeCredentials,
    name: string,
  ): Promise<Sentinels> {
    const queries = addresses.map((at) => (ms: number) => querySentinel(at, access, name, ms));
    const failures: string[] = [];
    const answers = await Promise.all(
      addresses.map((at, index) =>
        queries[index]!(DISCOVERY_TIMEOUT_MS).catch((error: Error) => {
          failures[index] =
            error instanceof LoginRejectedError
              ? `the Sentinel ${formatEndpoint(at)} rejects the login: check --sentinel-password`
              : error.message;
          return null;
        }),
      ),
    );
    const primary = answers.find((answer) => answer !== null);
    if (primary === undefined) throw new CliError(failures.join('\n'));
    const expected = answers.map((answer) => formatEndpoint(answer ?? primary));
    return new Sentinels(primary, queries, expected);
  }

  /** Rejects after a failover. Sentinels that have been shut down are no obstacle. */
  async checkPrimary(): Promise<void> {
    const answers = await Promise.all(
      this.#queries.map((query) => query(CHECK_TIMEOUT_MS).then(formatEndpoint, () => null)),
    );
    const moved = answers.find((answer, at) => answer !== null && answer !== this.#expected[at]);
    if (moved === undefined) return;
    throw new CliError(`the primary has failed over to ${moved}: repeat the command`);
  }
}

/** Retries without credentials: Sentinels often do not have the users of the primary. */
async function querySentinel(
  at: NodeAddress,
  access: NodeCredentials,
  name: string,
  timeoutMs: number,
): Promise<NodeAddress> {
  const client = new NodeClient(at, access, timeoutMs);
  try {
    await client.connect();
    const found = await client.ask(['SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name]);
    if (!Array.isArray(found)) throw new CliError(`${client.address} knows no master "${name}"`);
    return { host: String(found[0]), port: Number(found[1]) };
  } catch (error) {
    const isRefused = access.password !== '' && error instanceof LoginRejectedError;
    if (!isRefused) throw error;
    const without = querySentinel(at, { ...access, username: '', password: '' }, name, timeoutMs);
    return await without.catch(() => {
      throw error;
    });
  } finally {
    client.close();
  }
}
