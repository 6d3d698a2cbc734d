/** Takes files that are dropped on any page, or chosen with a button. */
import type { JSX } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { useRoute } from '../lib/router.js';
import { Store, useStore } from '../lib/store.js';
import { UploadDialog } from './upload-dialog.js';

const offered = new Store<readonly File[]>([]);

/** Asks for their topic, unless other files are being appended. */
export function offerFiles(files: readonly File[]): void {
  if (offered.value.length === 0) offered.set(files);
}

export function FileDrop(): JSX.Element {
  const [page, name] = useRoute().segments;
  const files = useStore(offered);
  const [isDragging, setDragging] = useState(false);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    const onDrag = (event: DragEvent): void => {
      if (event.dataTransfer?.types.includes('Files') !== true) return;
      // Otherwise the browser leaves the page to show the file.
      event.preventDefault();
      setDragging(event.type === 'dragover');
      if (event.type === 'drop') offerFiles(Array.from(event.dataTransfer.files));
    };
    for (const type of ['dragover', 'dragleave', 'drop'] as const) addEventListener(type, onDrag, { signal });
    return () => controller.abort();
  }, []);
  return (
    <>
      {isDragging && <div class="dragging" />}
      {files.length > 0 && (
        <UploadDialog files={files} topic={page === 'topics' ? name : undefined} onClose={() => offered.set([])} />
      )}
    </>
  );
}
