/** A receiver, or the destination of samples, has answered with an HTTP status that is no success. */
export class StatusError extends Error {
  readonly status: number;
  /** The start of the response's body, which must not be shown. Only remote write and named receivers read it. */
  readonly answer: string;
  /** The pause that the response asks for. */
  readonly retryAfterMs: number | undefined;

  constructor(message: string, status: number, answer: string, retryAfterMs?: number) {
    super(message);
    this.status = status;
    this.answer = answer;
    this.retryAfterMs = retryAfterMs;
  }
}
