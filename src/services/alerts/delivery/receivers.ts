/** The Alertmanagers and webhooks that get all alerts. */
import { createHash } from 'node:crypto';
import { inParallel } from '../../../lib/async/in-parallel.js';
import type { Configuration } from '../../../server/config/index.js';
import { alertLimits } from '../common/limits.js';
import type { AlertNotification, Receiver } from '../common/ports.js';
import type { TemplateGlobals } from '../rules/templates.js';
import { postedAlert, webhookMessage } from './bodies.js';
import { Endpoint } from './endpoint.js';

const alertmanagerResendMs = 60_000;
/** Alertmanager's default `repeat_interval`. */
export const webhookResendMs = 4 * 3_600_000;
const webhookRequestsMax = 4;

export function configuredReceivers(settings: Configuration['alerts'], globals: () => TemplateGlobals): Receiver[] {
  const { caFile, sendTimeoutMs: timeoutMs } = settings;
  return (['alertmanager', 'webhook'] as const).flatMap((kind) => {
    const given = settings[`${kind}Urls`].map((text) => (kind === 'webhook' ? new URL(text) : alertsUrl(text)).href);
    const urls = [...new Set(given)].map((href) => new URL(href));
    return urls.map((url): Receiver => {
      const secretFile = settings[`${kind}SecretFile`];
      const headers = settings[`${kind}Headers`];
      const endpoint = new Endpoint({ kind, url, secretFile, headers, caFile, timeoutMs });
      const name = `${kind} ${url.host}${urls.filter(({ host }) => host === url.host).length > 1 ? ` ${markOf(url)}` : ''}`;
      if (kind === 'webhook') {
        const send = webhookSender((each, signal) => endpoint.post(webhookMessage(each, globals()), signal));
        return { name, resendMs: webhookResendMs, send };
      }
      return {
        name,
        resendMs: alertmanagerResendMs,
        send: (notifications, signal) =>
          endpoint.post(
            notifications.map((notification) => postedAlert(notification, globals())),
            signal,
          ),
      };
    });
  });
}

/** Accepts either the base URL of Alertmanager or the URL of its alerts route. */
function alertsUrl(text: string): URL {
  const url = new URL(text);
  url.pathname = `${url.pathname.replace(/(\/api\/v[12](\/alerts)?)?\/*$/, '')}/api/v2/alerts`;
  return url;
}

/**
 * Returns a hash that distinguishes the URLs of one host, whatever their order in the list. The hash is too short to
 * reveal a URL.
 */
function markOf({ protocol, username, pathname, search }: URL): string {
  return createHash('sha256')
    .update(JSON.stringify([protocol, username, pathname, search]))
    .digest('hex')
    .slice(0, 6);
}

export function webhookSender(
  post: (notification: AlertNotification, signal: AbortSignal) => Promise<void>,
): Receiver['send'] {
  /**
   * The last notice of each fingerprint, if a failed attempt has delivered it. The sender will offer it again, in any
   * later batch, and a rate-limited webhook would otherwise get it again and again.
   */
  const taken = new Map<string, string>();
  return async (notifications, signal) => {
    const waiting = notifications.filter((each) => taken.get(each.fingerprint) !== occurrenceOf(each));
    // The requests ignore the lane's signal, because one that is in progress when another fails may still succeed.
    await inParallel(waiting, { width: webhookRequestsMax, signal }, async (notification) => {
      taken.delete(notification.fingerprint);
      await post(notification, signal);
      taken.set(notification.fingerprint, occurrenceOf(notification));
      // A notice that is never offered again would stay for ever, so the oldest one makes room.
      if (taken.size > alertLimits.alerts) taken.delete(taken.keys().next().value as string);
    });
    for (const { fingerprint } of notifications) taken.delete(fingerprint);
  };
}

const occurrenceOf = ({ state, firedUnixMs }: AlertNotification): string => `${state} ${firedUnixMs}`;
