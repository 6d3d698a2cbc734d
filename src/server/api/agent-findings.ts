/** Brings the problems that agents report in their heartbeats into `logboom status`. */
import { fourthFeatureLevel } from '../../lib/base/feature-level.js';
import { systemStreams } from '../../lib/base/shards.js';
import { serveLeaderFindings, type FetchFindings, type NodeServiceParts } from './node-service.js';

export const serveAgentFindings = (parts: NodeServiceParts): FetchFindings =>
  serveLeaderFindings(parts, {
    stream: systemStreams.pipelines,
    name: 'agent-findings',
    featureLevel: fourthFeatureLevel,
    collect: () => parts.services.agents.findings(),
  });
