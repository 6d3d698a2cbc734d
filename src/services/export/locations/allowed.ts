/** Decides whether a location is within `export.allowedLocations`. Only parsed forms are compared, and only they are opened. */
import { isDeepStrictEqual } from 'node:util';
import { invalidField, isLogboomError, LogboomError } from '../../../lib/base/errors.js';
import { parseObjectStoreLocation, urlForms, type ObjectStoreLocation } from '../../../core/object-store/index.js';

export interface AllowedLocation {
  readonly location: ObjectStoreLocation;
  /** The entry of the setting that allows the location. */
  readonly entry: ObjectStoreLocation;
}

const locationCharactersMax = 1024;

/** Paths are compared by whole components, so that `/logs` does not contain `/logs-old`. */
function partsOf(location: ObjectStoreLocation): string[] {
  return [
    location.kind,
    ...pathOf(location)
      .split('/')
      .filter((part) => part !== ''),
  ];
}

function pathOf(location: ObjectStoreLocation): string {
  if (location.kind === 'file') return location.directory;
  if (location.kind === 'azure') return `${location.account}/${location.container}/${location.prefix}`;
  return `${location.bucket}/${location.prefix}`;
}

/** Endpoints are not compared, because one store can have several. */
function holds(outer: ObjectStoreLocation, inner: ObjectStoreLocation): boolean {
  const parts = partsOf(inner);
  return partsOf(outer).every((part, index) => part === parts[index]);
}

export const locationsOverlap = (one: ObjectStoreLocation, other: ObjectStoreLocation): boolean =>
  holds(one, other) || holds(other, one);

/** @throws LogboomError INVALID_ARGUMENT */
export function parseLocation(text: string): ObjectStoreLocation {
  const invalid = (message: string): LogboomError => invalidField('location', message);
  if (text.length > locationCharactersMax || !/^(\/|[a-z0-9]+:\/\/)/i.test(text)) {
    throw invalid(`location must be an absolute path, ${urlForms}, of at most ${locationCharactersMax} characters`);
  }
  let location: ObjectStoreLocation;
  try {
    location = parseObjectStoreLocation('location', text, '/');
  } catch (error) {
    throw isLogboomError(error) ? invalid(error.message) : error;
  }
  if (/\p{Cc}/u.test(text + partsOf(location).join(''))) throw invalid('location must have no control character');
  return location;
}

/**
 * A location in a bucket gets the options of its entry. It may repeat them, but not change them: another endpoint would be sent the
 * records, in requests that are signed with the server's credentials.
 *
 * @throws LogboomError INVALID_ARGUMENT, EXPORT_LOCATION_NOT_ALLOWED
 */
export function requireAllowed(text: string, entries: readonly ObjectStoreLocation[]): AllowedLocation {
  const given = parseLocation(text);
  const holding = entries.filter((entry) => holds(entry, given));
  // The options of the most specific entry apply.
  for (const entry of holding.toSorted((left, right) => partsOf(right).length - partsOf(left).length)) {
    if (given.kind === 'file' || entry.kind === 'file') return { location: given, entry };
    const isSame = isDeepStrictEqual({ ...given, prefix: entry.prefix }, entry);
    if (isSame || !text.includes('?')) return { location: { ...entry, prefix: given.prefix }, entry };
  }
  if (entries.length === 0) throw locationNotAllowed('export.allowedLocations is empty; set it on every node');
  throw locationNotAllowed(
    holding.length > 0
      ? "the location's options differ from those in export.allowedLocations; leave them out"
      : 'the location is not at or below an entry of export.allowedLocations; choose another, or add it on every node',
  );
}

export const locationNotAllowed = (message: string): LogboomError =>
  new LogboomError('EXPORT_LOCATION_NOT_ALLOWED', message);
