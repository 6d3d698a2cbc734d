/** Converts the errors of an object store to LogboomErrors. */
import { isLogboomError, LogboomError, type ErrorFacts, type Reason } from '../../../lib/base/errors.js';
import { isObjectStoreError, type ObjectStore, type ObjectStoreErrorCode } from '../../object-store/types.js';

/** @param object its name in the repository, or, if it came from elsewhere, a description that contains spaces */
export function corrupt(object: string, problem: string, cause?: unknown): LogboomError {
  const what = object.includes(' ') ? object : `${object} of the snapshot repository`;
  return new LogboomError('SNAPSHOT_CORRUPT', `${what} ${problem}`, {
    facts: { object },
    cause,
  });
}

/** Runs one store operation on the named object, and converts an object store error to a LogboomError. */
export async function onObject<Value>(
  store: ObjectStore,
  object: string,
  operation: () => Promise<Value>,
): Promise<Value> {
  try {
    return await operation();
  } catch (error) {
    if (!isObjectStoreError(error)) throw error;
    const { code, message } = error;
    const facts: ErrorFacts = { object, repository: store.description, code };
    const namesBoth = message.startsWith(`${store.description}: `) && message.includes(object);
    const text = namesBoth
      ? `the snapshot repository ${message}`
      : `${object} of the snapshot repository ${store.description}: ${message}`;
    throw new LogboomError(reasonOf(code), text, { facts, cause: error });
  }
}

/** Like `onObject`, for opening the store. @param description the store's location, without secrets */
export async function onObjectStore<Value>(description: string, open: () => Promise<Value>): Promise<Value> {
  try {
    return await open();
  } catch (error) {
    if (!isObjectStoreError(error)) throw error;
    const { code, message } = error;
    const text = `the snapshot repository ${description} cannot be opened: ${message}`;
    throw new LogboomError(reasonOf(code), text, { facts: { repository: description, code }, cause: error });
  }
}

/** Whether an object is in an archive class. It is not damaged then, so nothing may be deleted because of it. */
export const needsRestore = (error: unknown): boolean =>
  isLogboomError(error, 'REPOSITORY_REFUSED') && error.facts['code'] === 'NEEDS_RESTORE';

function reasonOf(code: ObjectStoreErrorCode): Reason {
  switch (code) {
    case 'UNAVAILABLE':
      return 'REPOSITORY_UNAVAILABLE';
    case 'DENIED':
    case 'INVALID':
    case 'FULL':
    case 'NEEDS_RESTORE':
      return 'REPOSITORY_REFUSED';
    case 'NOT_FOUND':
      return 'SNAPSHOT_NOT_FOUND';
    case 'TOO_LARGE':
    case 'CORRUPT':
      return 'SNAPSHOT_CORRUPT';
  }
}
