import { describe, expect, test } from 'vitest';
import { GrpcStatus, LogboomError, errorRegistry } from '../../../../src/lib/base/errors.js';
import type { Reason } from '../../../../src/lib/base/errors.js';
import { noLogger } from '../../../../src/lib/base/ports/logger.js';
import type { LogFields } from '../../../../src/lib/base/ports/logger.js';
import { toServiceError } from '../../../../src/services/protocols/grpc/errors.js';
import { decodeAppendSessionRequest } from '../../../../src/server/api/wire/requests.js';
import { encodeAppendSessionError } from '../../../../src/server/api/wire/responses.js';
import { decodeErrorInfo, encodeStatus } from '../../../../src/lib/proto/status.js';
import { decodeStatusDetails, streamCodecs } from '../../../support/proto-codecs.js';
import { ErrorReporter, ForwardedError } from '../../../../src/server/api/common/error-reporter.js';

const reasons = Object.keys(errorRegistry) as Reason[];

describe('every reason, as a status and as the answer of a session', () => {
  test.each(reasons)('%s', (reason) => {
    const { status, retryable, explanation } = errorRegistry[reason];
    const error = new LogboomError(reason, `what went wrong, ${'ä\ud83d\ude00'}`, {
      facts: { limit: 'limits.recordBytes', used: 12 },
      retryAfterMs: 1250.5,
    });
    expect(error.reason).toBe(reason);
    expect([error.status, error.retryable]).toEqual([status, retryable]);
    expect(Object.values(GrpcStatus)).toContain(status);
    expect(explanation).toMatch(/\.$/);

    const serviceError = toServiceError(error);
    expect(serviceError.code).toBe(status);
    expect(serviceError.details).toBe(error.message);
    const [trailer] = serviceError.metadata.get('grpc-status-details-bin');
    expect(decodeStatusDetails(trailer as Buffer)).toEqual({
      code: status,
      message: error.message,
      errorInfo: { reason, domain: 'logboom', metadata: { limit: 'limits.recordBytes', used: '12' } },
      hasRetryInfo: true,
      retryDelayMs: 1251,
    });

    const request = streamCodecs('AppendSession').encodeRequest({ requestId: '18446744073709551615' });
    const { requestId } = decodeAppendSessionRequest(request);
    const answer = streamCodecs('AppendSession').decodeResponse(encodeAppendSessionError(requestId, error));
    expect(answer).toMatchObject({
      requestId: '18446744073709551615',
      result: 'error',
      error: {
        code: status,
        message: error.message,
        reason,
        facts: { limit: 'limits.recordBytes', used: '12' },
        retryable,
        retryAfterMs: 1251,
      },
    });
  });
});

test.each(reasons)(
  '%s has a RetryInfo exactly if it is retryable, without a delay where there is no hint',
  (reason) => {
    const error = new LogboomError(reason, 'none');
    const { hasRetryInfo, retryDelayMs } = decodeStatusDetails(encodeStatus(error));
    expect([hasRetryInfo, retryDelayMs]).toEqual([error.retryable, undefined]);
  },
);

test('text is cut to what trailers can carry, and lone surrogates do not break the header', () => {
  const facts = Object.fromEntries(Array.from({ length: 50 }, (_, index) => [`fact${index}`, 'x'.repeat(10_000)]));
  const error = new LogboomError('INTERNAL', `\ud800${'y'.repeat(100_000)}`, { facts });
  const serviceError = toServiceError(error);
  expect(() => encodeURI(serviceError.details)).not.toThrow();
  expect(serviceError.details.length).toBeLessThanOrEqual(1000);
  const [trailer] = serviceError.metadata.get('grpc-status-details-bin');
  expect((trailer as Buffer).length).toBeLessThan(8000);
  expect(Object.keys(decodeStatusDetails(trailer as Buffer).errorInfo.metadata)).toHaveLength(16);
});

test.each([' ', 'ä', '日', '😀', '\ud800'])(
  'trailers full of %j stay within 8 KiB, also when forwarded',
  (character) => {
    const text = character.repeat(5000);
    const long = Array.from({ length: 15 }, (_, index): [string, string] => [`a_fact_with_a_long_name_${index}`, text]);
    const facts = { ...Object.fromEntries(long), leader_address: 'logboom-2.logboom.default.svc.cluster.local:7400' };
    const own = new LogboomError('NOT_LEADER', text, { facts, retryAfterMs: 1500 });
    const remote = { code: own.status, message: text, details: Buffer.alloc(15_000) };
    for (const error of [own, new ForwardedError(remote, { reason: own.reason, facts })]) {
      const { code, details, metadata } = toServiceError(error);
      const status = metadata.get('grpc-status-details-bin')[0] as Buffer;
      const headers = {
        ':status': '200',
        'content-type': 'application/grpc+proto',
        date: new Date(0).toUTCString(),
        'grpc-status': String(code),
        'grpc-message': encodeURI(details),
        'grpc-status-details-bin': status.toString('base64'),
      };
      // As HTTP/2 counts a header list (RFC 9113, 6.5.2).
      const bytes = Object.entries(headers).reduce((sum, [name, value]) => sum + name.length + value.length + 32, 0);
      expect(bytes).toBeLessThanOrEqual(8192);
      expect(new Set(details.slice(0, -'...'.length))).toEqual(new Set(Buffer.from(character).toString()));
      expect(decodeStatusDetails(status).errorInfo).toMatchObject({
        reason: 'NOT_LEADER',
        metadata: { leader_address: facts.leader_address },
      });
    }
  },
);

describe('unexpected errors', () => {
  const logged: LogFields[] = [];
  const logger = { ...noLogger, error: (_message: string, fields?: LogFields) => void logged.push(fields ?? {}) };
  const reporter = new ErrorReporter({ logger, random: { nextUint32: () => 0xabcdef } });

  test('become INTERNAL with an id that is logged, and tell nothing of themselves', () => {
    const secret = new TypeError('secret in /home/me');
    const error = reporter.publicError(secret, 'Append');
    expect(error.reason).toBe('INTERNAL');
    expect(`${error.message}${JSON.stringify(error.facts)}`).not.toMatch(/secret|home|TypeError/);
    expect(logged).toEqual([{ method: 'Append', errorId: error.facts['error_id'], error: secret }]);
    expect(error.message).toContain(String(error.facts['error_id']));
  });

  test('known ones pass as they are', () => {
    const known = new LogboomError('QUEUE_FULL', 'full');
    expect(reporter.publicError(known, 'Append')).toBe(known);
  });
});

const reasonOf = (error: LogboomError): unknown[] => toServiceError(error).metadata.get('logboom-reason');

const forwarded = (details: Buffer | undefined): ForwardedError =>
  new ForwardedError({ code: 9, message: 'refused', details }, decodeErrorInfo(details));

test("the text trailer has the reason, also that of another node's error, and none is made up", () => {
  const error = new LogboomError('SEQ_MISMATCH', 'refused');
  const status = encodeStatus(error);
  const ofNewerNode = Buffer.from(status.toString('latin1').replace('SEQ_', 'NEW_'), 'latin1');
  expect(reasonOf(error)).toEqual(['SEQ_MISMATCH']);
  expect(reasonOf(forwarded(status))).toEqual(['SEQ_MISMATCH']);
  expect(reasonOf(forwarded(ofNewerNode))).toEqual(['NEW_MISMATCH']);
  expect(reasonOf(forwarded(undefined))).toEqual([]);
});
