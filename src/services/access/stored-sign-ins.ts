/** Carries out the calls of `SignIns` on the leader of `@access`. */
import * as z from 'zod';
import { LogboomError } from '../../lib/base/errors.js';
import { fourthFeatureLevel, requireFeatureLevel } from '../../lib/base/feature-level.js';
import { trustedWallMs } from '../../lib/base/ports/clock.js';
import { systemStreams } from '../../lib/base/shards.js';
import { serveLeaderCall, type NodeServiceParts, type TableMirror } from '../../server/api/index.js';
import type { NewSignIn, SignIns } from './common/sign-ins.js';
import { AccessView, type AccessValue, type Planned } from './common/table.js';
import { findSignIn, planBegin, planEnd, planRenew } from './sign-in-plans.js';

type Call<Request, Result> = (request: Request, signal: AbortSignal) => Promise<Result>;

export function serveSignIns(
  { environment: { clock }, services, cluster }: NodeServiceParts,
  mirror: TableMirror<AccessValue>,
): SignIns {
  const serve = <Request, Result>(name: string, handle: Call<Request, Result>): Call<Request, Result> => {
    const call = serveLeaderCall(cluster, { name, request: z.custom<Request>(), answer: z.custom<Result>(), handle });
    return async (request, signal) => {
      requireFeatureLevel('signing in', fourthFeatureLevel, cluster.featureLevel());
      return call(services.router.partitionOf(systemStreams.access), request, signal);
    };
  };
  const changing =
    <Request, Result>(
      plan: (view: AccessView, request: Request, nowMs: number) => Planned<Result>,
    ): Call<Request, Result> =>
    (request, signal) =>
      mirror.table.change(signal, (state) => plan(new AccessView(state), request, Math.floor(clock.wallMs())));
  const begin = serve(
    'sign-in-begin',
    // While the clock is not trusted, time 0 makes nothing too old.
    changing((view, request: NewSignIn, nowMs) => planBegin(view, request, nowMs, trustedWallMs(clock) ?? 0)),
  );
  const renew = serve('sign-in-renew', changing(planRenew));
  const end = serve('sign-in-end', changing(planEnd));
  // The calling node spreads a change, because a slow node would use up the time of the call to the leader.
  return {
    get: serve('sign-in-get', async (id: string, signal) =>
      findSignIn(new AccessView(await mirror.table.read(signal)), id, clock.wallMs()),
    ),
    begin: async (request, signal) => {
      const signIn = await begin(request, signal);
      await mirror.spread();
      if (signIn === undefined) throw new LogboomError('PERMISSION_DENIED', "none of the user's groups has a role");
      return signIn;
    },
    renew: async (request, signal) => {
      const signIn = await renew(request, signal);
      if ((request.token ?? request.groups) !== undefined) await mirror.spread();
      return signIn;
    },
    end: async (id, signal) => {
      await end(id, signal);
      await mirror.spread();
    },
  };
}
