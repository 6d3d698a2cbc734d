/** A receiver on loopback that keeps what is posted to it. */
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { json } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import type { PostedAlert } from '../../../../src/services/alerts/delivery/bodies.js';
import type { IssuedCertificate } from '../../../support/certificates.js';

export interface Posted {
  readonly path: string;
  readonly authorization: string | undefined;
  readonly body: { status: string; alerts: (PostedAlert & { status: string })[] };
}

export interface Webhook {
  readonly url: string;
  readonly posts: Posted[];
  /** Those of the last request. */
  headers: http.IncomingHttpHeaders;
  /** The status for a request; undefined leaves it unanswered. */
  answer: (posted: Posted) => number | undefined;
  /** The body of the response, instead of one that repeats the path. */
  text?: string;
  responseHeaders?: http.OutgoingHttpHeaders;
}

export async function startWebhook(tls?: IssuedCertificate): Promise<Webhook> {
  const serve: http.RequestListener = (request, response) => {
    const keep = (body: unknown): void => {
      const posted = { path: request.url!, authorization: request.headers.authorization, body: body as Posted['body'] };
      webhook.posts.push(posted);
      webhook.headers = request.headers;
      const status = webhook.answer(posted);
      if (status !== undefined)
        response
          .writeHead(status, { location: '/moved', ...webhook.responseHeaders })
          .end(webhook.text ?? `about ${request.url}`);
    };
    json(request).then(keep, () => response.destroy());
  };
  const server = tls ? https.createServer({ cert: tls.certificate, key: tls.key }, serve) : http.createServer(serve);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const url = `${tls ? 'https' : 'http'}://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const webhook: Webhook = { url, posts: [], headers: {}, answer: () => 200 };
  return webhook;
}
