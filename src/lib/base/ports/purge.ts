/** The progress of removing hidden data from files. Requesting it starts or continues the work. */
export interface PurgeProgress {
  readonly isDone: boolean;
  /** A sentence that says what is in progress, or what an operator must do. It is empty when all is done. */
  readonly waitsFor: string;
}

export interface VersionsProgress extends PurgeProgress {
  /** Once it is done: a sentence that names what the bucket still keeps. It is empty if the bucket keeps nothing. */
  readonly remains: string;
}
