/** The cluster's DNS: A records of Services, and of the pods of a headless one (RFC 1035). */
import { createSocket } from 'node:dgram';
import { once } from 'node:events';

/** As long as CoreDNS caches them in many clusters. A restarted pod is looked for at its old address for up to this time. */
const addressesCachedMs = 30_000;
const absenceCachedMs = 5000;

const headerBytes = 12;
const typeA = 1;
const responseCode = { found: 0, failure: 2, noSuchName: 3 };

interface Service {
  readonly spec: { readonly clusterIP: string };
}

interface EndpointSlices {
  readonly items: readonly {
    readonly endpoints: readonly { hostname?: string; addresses: string[]; conditions: { ready?: boolean } }[] | null;
  }[];
}

/** Undefined: there is no such object. */
type Get = (path: string) => Promise<unknown>;

async function addressesOf(name: string, get: Get): Promise<string[]> {
  const [, pod, service, namespace] = /^(?:([\w-]+)\.)?([\w-]+)\.([\w-]+)\.svc\.cluster\.local$/.exec(name) ?? [];
  if (service === undefined) return [];
  const found = (await get(`/api/v1/namespaces/${namespace}/services/${service}`)) as Service | undefined;
  if (found === undefined) return [];
  if (found.spec.clusterIP !== 'None') return pod === undefined ? [found.spec.clusterIP] : [];
  const slices = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`;
  const { items } = (await get(`${slices}?labelSelector=kubernetes.io/service-name=${service}`)) as EndpointSlices;
  return items
    .flatMap(({ endpoints }) => endpoints ?? [])
    .filter(({ hostname, conditions }) => conditions.ready === true && (pod === undefined || hostname === pod))
    .flatMap(({ addresses }) => addresses);
}

export async function serveDns(address: string, get: Get): Promise<void> {
  const cache = new Map<string, { readonly addresses: string[]; readonly untilMs: number }>();
  async function cached(name: string): Promise<string[]> {
    const known = cache.get(name);
    if (known !== undefined && known.untilMs > performance.now()) return known.addresses;
    const addresses = await addressesOf(name, get);
    const cachedMs = addresses.length > 0 ? addressesCachedMs : absenceCachedMs;
    cache.set(name, { addresses, untilMs: performance.now() + cachedMs });
    return addresses;
  }

  async function answer(query: Buffer): Promise<Buffer> {
    const labels: string[] = [];
    let at = headerBytes;
    for (; query.readUInt8(at) > 0; at += 1 + query.readUInt8(at))
      labels.push(query.toString('latin1', at + 1, at + 1 + query.readUInt8(at)));
    const addresses = await cached(labels.join('.').toLowerCase()).catch(() => undefined);
    const records = query.readUInt16BE(at + 1) === typeA ? (addresses ?? []) : [];
    const { found, failure, noSuchName } = responseCode;
    const code = addresses === undefined ? failure : addresses.length > 0 ? found : noSuchName;
    // An authoritative response with one question. Each record points to the question's name, and has a lifetime of 0.
    const flagsAndCounts = Buffer.from([0x85, 0x80 | code, 0, 1, 0, records.length, 0, 0, 0, 0]);
    const record = (ip: string): Buffer =>
      Buffer.from([0xc0, headerBytes, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, ...ip.split('.').map(Number)]);
    const question = query.subarray(headerBytes, at + 5);
    return Buffer.concat([query.subarray(0, 2), flagsAndCounts, question, ...records.map(record)]);
  }

  const socket = createSocket('udp4', (query, from) => {
    void answer(query).then((response) => socket.send(response, from.port, from.address, () => {}));
  });
  await once(socket.bind(53, address), 'listening');
}
