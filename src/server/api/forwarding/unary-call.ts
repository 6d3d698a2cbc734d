/** A unary gRPC call of encoded messages, as a promise. */
import type { CallOptions, Client, ClientUnaryCall, Metadata } from '@grpc/grpc-js';

export const passThrough = (bytes: Buffer): Buffer => bytes;

export type WithClient = (make: (client: Client) => ClientUnaryCall) => ClientUnaryCall;

/** @throws ServiceError */
export function unaryCall(
  client: Client | WithClient,
  path: string,
  request: Buffer,
  headers: Metadata,
  { signal, ...options }: CallOptions & { readonly signal?: AbortSignal },
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const cancel = (): void => call.cancel();
    const make = (chosen: Client): ClientUnaryCall =>
      chosen.makeUnaryRequest(path, passThrough, passThrough, request, headers, options, (error, response) => {
        signal?.removeEventListener('abort', cancel);
        if (error) reject(error);
        else resolve(response as Buffer);
      });
    const call = typeof client === 'function' ? client(make) : make(client);
    signal?.addEventListener('abort', cancel, { once: true });
    if (signal?.aborted) cancel();
  });
}
