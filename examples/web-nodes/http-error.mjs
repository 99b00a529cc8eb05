/** A client error with its HTTP status. */
export class HttpError extends Error {
  constructor(status, message, type = 'invalid_request') {
    super(message);
    this.status = status;
    this.content = { type, message, code: status };
  }
}
