// The real HTTP API over the real server, without a cluster. Requests come from 127.0.0.1.

import { Audit } from '../../../src/gateway/audit.js';
import type { GatewayOptions } from '../../../src/gateway/gateway.js';
import { allRoutes } from '../../../src/gateway/routes/all-routes.js';
import { mailRoutes } from '../../../src/mail/routes/mail-routes.js';
import { silentLogger } from '../../../src/observe/logger.js';
import { systemEntropy } from '../../../src/platform/crypto/entropy.js';
import { readLuaBinary } from '../../../src/platform/lua-binary.js';
import { systemClock } from '../../../src/platform/time/clock.js';
import { openHttpApi } from '../../../src/programs/atlasd/http-api.js';
import { FEATURE_LEVEL } from '../../../src/store/commands/spec.js';
import { LuaInterpreter } from '../../../src/store/lua/lua-vm.js';
import { systemKeys } from '../../../src/store/platform/members/member-keys.js';
import { makeServer, type TestServer } from '../store/server/test-server.js';

export const ALL_ROUTES = allRoutes(mailRoutes());

export type Headers = Readonly<Record<string, string>>;

export interface GatewayResponse {
  readonly status: number;
  readonly body: Readonly<Record<string, unknown>>;
  readonly headers: globalThis.Headers;
}

export interface TestGateway extends Pick<TestServer, 'group' | 'server'> {
  readonly url: string;
  readonly grpcPort: number | null;
  /** `body`: sent as JSON, unless it is a string. */
  call(method: string, path: string, body?: unknown, headers?: Headers): Promise<GatewayResponse>;
  /** Creates a user with these ACL rules, and returns its Authorization header. */
  user(name: string, ...rules: string[]): { readonly authorization: string };
  close(): Promise<void>;
}

export async function startGateway(
  options: Partial<GatewayOptions> = {},
  flags: readonly string[] = [],
): Promise<TestGateway> {
  const lua = LuaInterpreter.of(readLuaBinary());
  const { group, server, actionListeners } = makeServer([], systemClock, lua, flags);
  const audit = new Audit(server, silentLogger, true);
  actionListeners.push(audit.noteCommand);
  group.machine.users.level = FEATURE_LEVEL;
  const key = systemKeys.create();
  const listener = await openHttpApi(
    { host: '127.0.0.1', port: 0 },
    {
      server,
      entropy: systemEntropy,
      logger: silentLogger,
      audit,
      tls: null,
      grpcAddr: '',
      reload: () => ({ changed: [], kept: [] }),
      signer: {
        key: systemKeys.fingerprintOf(key),
        sign: (purpose, text) => systemKeys.endorse(key, purpose + text),
        signerOf: (signature, purpose, text) => systemKeys.endorserOf(signature, purpose + text),
      },
      ...options,
    },
  );
  const url = `http://127.0.0.1:${listener.port}`;
  return {
    group,
    server,
    url,
    grpcPort: listener.grpcPort,
    async call(method, path, body, headers = {}) {
      const text = body === undefined || typeof body === 'string' ? body : JSON.stringify(body);
      const response = await fetch(url + path, { method, headers, body: text ?? null });
      const answer = (await response.json()) as GatewayResponse['body'];
      return { status: response.status, body: answer, headers: response.headers };
    },
    user(name, ...rules) {
      group.machine.users.set(name, ['on', `#${PASSWORD_HASH}`, ...rules], Date.now());
      const credentials = Buffer.from(`${name}:${PASSWORD}`).toString('base64');
      return { authorization: `Basic ${credentials}` };
    },
    async close() {
      server.close();
      await listener.close();
    },
  };
}

export const PASSWORD = 'secret';
/** The SHA-256 hash of PASSWORD. */
const PASSWORD_HASH = '2bb80d537b1da3e38bd30361aa855686bde0eacd7162fef6a25fe97bf527a25b';
