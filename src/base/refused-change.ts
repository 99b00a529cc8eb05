// The error of an operator's change that cannot be made. Its message suits helios-cli, the HTTP
// APIs and the dashboard alike.

const HTTP_STATUSES = { invalid: 400, missing: 404, conflict: 409, unknown: 504 } as const;

export class RefusedChangeError extends Error {
  readonly httpStatus: number;

  constructor(kind: keyof typeof HTTP_STATUSES, message: string) {
    super(message);
    this.httpStatus = HTTP_STATUSES[kind];
  }
}
