/** The listeners and the sink import this file to turn the requests of a protocol into calls of the API. */
export type { Api, AppendSession, RequestContext } from './api.js';
export { shuttingDown } from './common/admission.js';
export { AppendIds, isReceiptExpired, mayBeStored } from './common/append-ids.js';
export { callerCancelled, deadlinePassed, type AdapterCall } from './common/calls.js';
export { ErrorReporter, ForwardedError } from './common/error-reporter.js';
export type { EncodedApi } from './encoded-api.js';
export type { IngestApi } from './ingest-api.js';
export type { SessionChannel } from './streams/append-session.js';
export type { BatchContent, DirectRules, MaskedBatch } from './streams/direct-appends.js';
export { defaultRetentionOf } from './topics/new-topics.js';
export type { AgreedSettings } from '../cluster/index.js';
