export type ContentErrorCode = 'ARCHIVE_TRUNCATED' | 'ARCHIVE_DAMAGED' | 'FORMAT_UNSUPPORTED';

/** The bytes of an input cannot be turned into lines. The message is a predicate: the caller puts the input's name before it. */
export class ContentError extends Error {
  override readonly name = 'ContentError';
  readonly code: ContentErrorCode;

  constructor(code: ContentErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
