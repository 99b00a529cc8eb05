// The ACL users that `user` directives and an ACL file define.

import { sha256 } from '../../platform/crypto/checksum.js';
import type { Directive, ReportProblem } from '../platform/redis-conf-file.js';

export interface ConfiguredUser {
  readonly name: string;
  /** Rules for ACL SETUSER. They begin with `reset`, and passwords are hashed. */
  readonly rules: readonly string[];
  readonly label: string;
}

/** `requirepass` is a byte string. It replaces `nopass` in a definition of the default user. */
export function parseUserDirectives(
  directives: readonly Directive[],
  requirepass: string,
  report: ReportProblem,
): ConfiguredUser[] {
  const channels = directives.findLast(({ name }) => name === 'acl-pubsub-default')?.args[0];
  const initial = channels?.toLowerCase() === 'allchannels' ? ['reset', 'allchannels'] : ['reset'];
  const users = new Map<string, ConfiguredUser>();
  for (const { args, label } of directives.filter(({ name }) => name === 'user')) {
    const [name = '', ...given] = args;
    if (name === '' || users.has(name)) {
      report(label, name === '' ? 'has no user name' : `defines ${name} a second time`);
      continue;
    }
    const needsPassword = name === 'default' && requirepass !== '';
    const rules = given.flatMap((rule) =>
      needsPassword && /^nopass$/i.test(rule) ? ['resetpass', `>${requirepass}`] : [rule],
    );
    users.set(name, { name, rules: [...initial, ...rules.map(withHash)], label });
  }
  return [...users.values()];
}

/** Replaces the password in a rule by its hash. */
export function withHash(rule: string): string {
  if (rule.startsWith('>')) return `#${sha256(rule.slice(1))}`;
  return rule.startsWith('<') ? `!${sha256(rule.slice(1))}` : rule;
}

const POSSIBLE_PASSWORD = / '(?![-+]@?[a-z|.-]+':).*'(?=:|\.$)/s;

/** Formats an ACL SETUSER error for the log. It quotes a command or category, but no other rule. */
export function describeRefusal({ label, name }: ConfiguredUser, error: string): string {
  return `${label} ${name}: ${error.replace(/^ERR /, '').replace(POSSIBLE_PASSWORD, '')}`;
}
