import type { Logger } from '../../../lib/base/ports/logger.js';
import type { PipelineSpec } from '../../../server/pipelines/pipeline.js';
import type { LineProcessorFactory } from './line-processor.js';
import type { Redactor } from '../../../server/pipelines/redactor.js';
import type { Labels, SourceRegistry } from './source.js';
import type { StateFiles } from './state-files.js';

/** The dependencies of every collector. */
export interface CollectorParts {
  readonly registry: SourceRegistry;
  readonly logger: Logger;
  /** Every record of this agent gets these: `host`, and those of its configuration. */
  readonly labels: Labels;
  /** A dry run has none. */
  readonly stateFiles?: StateFiles | undefined;
}

/** A pipeline that is ready to run. An unchanged pipeline stays the same object. */
export interface PreparedPipeline<Source extends PipelineSpec['source'] = PipelineSpec['source']> extends PipelineSpec {
  readonly source: Source;
  readonly processor: LineProcessorFactory;
  /** `processor` already applies this redactor. Undefined for a pipeline that neither drops nor masks. */
  readonly redactor?: Redactor | undefined;
  /** The key with which `processor` encrypts its states. */
  readonly stateKey?: Buffer | undefined;
  /**
   * Whether the pipeline may read this real path. A central pipeline may read only paths that the agent's configuration
   * allows.
   */
  readonly mayRead: (realPath: string) => boolean;
}
