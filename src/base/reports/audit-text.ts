// The wording of audit log entries, which is the same for helios-cli and the HTTP APIs.

/** Describes an action. The IDs come last, because the audit log truncates long entries. */
export function actionText(action: string, options: object, ids: readonly string[] = []): string {
  const given = Object.entries(options)
    .filter(([, value]) => value !== undefined && value !== false)
    .map(([name, value]) => (value === true ? name : `${name}=${String(value)}`));
  return [action, ...given, ...ids].join(' ');
}

/** The fields in which JSON replies report how many items an action has changed. */
const COUNT_FIELDS = ['changed', 'count', 'purged', 'replayed', 'restored'];

/** Describes the result of a successful action, given its JSON reply. */
export function resultText(reply: unknown): string {
  const fields = Object(reply) as Readonly<Record<string, unknown>>;
  const count = COUNT_FIELDS.map((name) => fields[name]).find(Number.isInteger);
  return count === undefined ? 'OK' : `${String(count)} changed`;
}
