/** How far the removal of hidden data from files has come. Asking for it starts the work, or continues it. */
export interface PurgeProgress {
  readonly isDone: boolean;
  /** A sentence that says what is under way, or what an operator must do. It is empty when all is done. */
  readonly waitsFor: string;
}
