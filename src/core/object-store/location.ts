/** Parses the location of a store: a path or a URL. */
import path from 'node:path/posix';
import { LogboomError } from '../../lib/base/errors.js';

export interface FileLocation {
  readonly kind: 'file';
  /** The path is absolute. */
  readonly directory: string;
}

export interface S3Location {
  readonly kind: 's3';
  readonly bucket: string;
  /** The prefix has no leading or trailing `/`, and is empty for the whole bucket. */
  readonly prefix: string;
  /** The default is `us-east-1` if an endpoint is given, and otherwise the region of the environment or the profile. */
  readonly region?: string;
  /** The default is Amazon's endpoint. */
  readonly endpoint?: string;
  /** Whether requests go to `https://host/bucket/key` instead of `https://bucket.host/key`. */
  readonly pathStyle: boolean;
}

export interface GcsLocation extends Pick<S3Location, 'bucket' | 'prefix'> {
  readonly kind: 'gcs';
  /** The default is Google's public endpoint. */
  readonly endpoint?: string;
}

export interface AzureLocation extends Pick<S3Location, 'prefix'> {
  readonly kind: 'azure';
  readonly account: string;
  readonly container: string;
  /** The URL of the account. The default is that of the connection string, or else the one in Azure's public cloud. */
  readonly endpoint?: string;
}

export type ObjectStoreLocation = FileLocation | S3Location | GcsLocation | AzureLocation;

export const urlForms = 'file:///path, s3://bucket/prefix, gs://bucket/prefix or azure://account/container/prefix';

/** The names of buckets or accounts, and the URL parameters that each scheme allows. */
const schemes = {
  s3: {
    hostPattern: /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/,
    hostRule: 'bucket name: use 3 to 63 characters of a-z 0-9 . -',
    parameters: ['region', 'endpoint', 'path-style'],
  },
  gs: {
    hostPattern: /^[a-z0-9][a-z0-9._-]{1,220}[a-z0-9]$/,
    hostRule: 'bucket name: use 3 to 222 characters of a-z 0-9 . _ -',
    parameters: ['endpoint'],
  },
  azure: {
    hostPattern: /^[a-z0-9]{3,24}$/,
    hostRule: 'account name: use 3 to 24 characters of a-z 0-9, as in azure://account/container/prefix',
    parameters: ['endpoint'],
  },
};
const containerPattern = /^(?=.{3,63}$)[a-z0-9]+(-[a-z0-9]+)*$/;
const prefixPattern = /^([A-Za-z0-9_-][A-Za-z0-9._-]*\/)*[A-Za-z0-9_-][A-Za-z0-9._-]*$/;
const prefixCharactersMax = 256;
const regionPattern = /^[a-z0-9-]{1,64}$/;

/**
 * @param field the name of the setting, for error messages
 * @param baseDirectory the directory against which a relative path is resolved
 * @throws LogboomError CONFIGURATION_INVALID with field and value; a value that may hold a secret is not repeated
 */
export function parseObjectStoreLocation(field: string, value: string, baseDirectory: string): ObjectStoreLocation {
  const scheme = /^([A-Za-z][A-Za-z0-9+.-]*):\/\//.exec(value)?.[1];
  if (value.trim() === '') throw invalid(field, value, 'is empty');
  if (/(AccountKey|SharedAccessSignature)=|[?&]sig=/i.test(value)) {
    const advice = 'put it in AZURE_STORAGE_CONNECTION_STRING or AZURE_STORAGE_SAS_TOKEN';
    throw invalid(field, undefined, `holds a secret; ${advice}, and write azure://account/container/prefix`);
  }
  if (value.includes('\0')) throw invalid(field, value, 'has a NUL in it');
  switch (scheme) {
    case undefined:
      return { kind: 'file', directory: path.resolve(baseDirectory, value) };
    case 'file':
      return { kind: 'file', directory: pathOfFileUrl(field, value) };
    case 's3':
      return { kind: 's3', ...parseBucketUrl(field, value, scheme) };
    case 'gs': {
      const { bucket, prefix, endpoint } = parseBucketUrl(field, value, scheme);
      return { kind: 'gcs', bucket, prefix, ...(endpoint === undefined ? {} : { endpoint }) };
    }
    case 'azure':
      return parseAzureUrl(field, value);
    default:
      throw invalid(field, `${scheme}://...`, `is neither a path nor one of ${urlForms}`);
  }
}

function parseAzureUrl(field: string, value: string): AzureLocation {
  const { bucket: account, prefix: rest, endpoint } = parseBucketUrl(field, value, 'azure');
  const [container = '', ...folders] = rest.split('/');
  if (!containerPattern.test(container)) {
    const problem = 'needs a container after the account: 3 to 63 characters of a-z 0-9 and single hyphens';
    throw invalid(field, `azure://${account}/${rest}`, problem);
  }
  return {
    kind: 'azure',
    account,
    container,
    prefix: folders.join('/'),
    ...(endpoint === undefined ? {} : { endpoint }),
  };
}

function pathOfFileUrl(field: string, value: string): string {
  const url = parseUrl(field, value);
  if (url.hostname !== '' && url.hostname !== 'localhost')
    throw invalid(
      field,
      value,
      `names the host ${url.hostname}; a path on this machine is file:///path, with three slashes`,
    );
  if (url.search !== '' || url.hash !== '')
    throw invalid(field, value, 'has query parameters, which a file URL does not support');
  try {
    return path.resolve('/', decodeURIComponent(url.pathname));
  } catch {
    throw invalid(field, value, 'has a % that does not begin an escape');
  }
}

function parseBucketUrl(field: string, value: string, scheme: keyof typeof schemes): Omit<S3Location, 'kind'> {
  const { hostPattern, hostRule, parameters } = schemes[scheme];
  // Error messages leave out the parameters, because a user may have put a secret in one.
  const shown = value.split(/[?#]/)[0] as string;
  if (value.includes('@'))
    throw invalid(
      field,
      `${scheme}://...`,
      'holds credentials or an @; credentials come from the environment, a profile or a role, never from the URL',
    );
  const url = parseUrl(field, value, shown);
  const bucket = url.host;
  if (!hostPattern.test(bucket) || !value.startsWith(`${scheme}://${bucket}`))
    throw invalid(field, shown, `has an invalid ${hostRule}`);
  if (url.hash !== '') throw invalid(field, shown, 'has a fragment (#)');
  const prefix = url.pathname.replace(/^\/+|\/+$/g, '');
  if (prefix !== '' && (!prefixPattern.test(prefix) || prefix.length > prefixCharactersMax))
    throw invalid(
      field,
      shown,
      `has a bad prefix: parts of A-Z a-z 0-9 . _ - that do not begin with a dot, up to ${prefixCharactersMax} characters`,
    );
  // An emulator of Azure has the account in its path.
  const endpointPath = scheme === 'azure' ? `/${bucket}` : '';
  return { bucket, prefix, ...parseParameters(field, url.searchParams, parameters, endpointPath) };
}

function parseParameters(
  field: string,
  given: URLSearchParams,
  parameters: readonly string[],
  endpointPath: string,
): Pick<S3Location, 'region' | 'endpoint' | 'pathStyle'> {
  for (const name of given.keys()) {
    if (!parameters.includes(name))
      throw invalid(`${field}, parameter ${name}`, undefined, `is not known; there are ${parameters.join(', ')}`);
    if (given.getAll(name).length > 1) throw invalid(`${field}, parameter ${name}`, undefined, 'is given twice');
  }
  const region = given.get('region') ?? undefined;
  const endpoint = given.get('endpoint') ?? undefined;
  const pathStyle = given.get('path-style') ?? (endpoint === undefined ? 'false' : 'true');
  if (region !== undefined && !regionPattern.test(region))
    throw invalid(`${field}, parameter region`, region, 'is not a region, such as eu-west-1');
  if (pathStyle !== 'true' && pathStyle !== 'false')
    throw invalid(`${field}, parameter path-style`, pathStyle, 'is neither true nor false');
  return {
    ...(region === undefined ? {} : { region }),
    ...(endpoint === undefined
      ? {}
      : { endpoint: checkedEndpoint(`${field}, parameter endpoint`, endpoint, endpointPath) }),
    pathStyle: pathStyle === 'true',
  };
}

function checkedEndpoint(field: string, value: string, allowedPath: string): string {
  const problem = 'is not a URL of a host, such as https://objects.example.org:9000';
  if (value.includes('@')) throw invalid(field, undefined, 'holds credentials or an @');
  const shown = value.replace(/\?.*/s, '?...');
  if (!URL.canParse(value)) throw invalid(field, shown, problem);
  const { protocol, pathname, search, hash, origin } = new URL(value);
  const givenPath = pathname.replace(/\/$/, '');
  if (!/^https?:$/.test(protocol) || !['', allowedPath].includes(givenPath) || search !== '' || hash !== '')
    throw invalid(field, shown, problem);
  return origin + givenPath;
}

function parseUrl(field: string, value: string, shown = value): URL {
  if (!URL.canParse(value)) throw invalid(field, shown, 'is not a URL');
  return new URL(value);
}

function invalid(field: string, value: string | undefined, problem: string): LogboomError {
  const shown = value === undefined ? '' : ` ${JSON.stringify(value)}`;
  return new LogboomError('CONFIGURATION_INVALID', `${field}:${shown} ${problem}.`, { facts: { field } });
}
