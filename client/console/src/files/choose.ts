// The ways in which files come to the page: chosen, or dropped.

import type { Place } from "../route";
import { enqueue } from "./uploads";

export function chooseFiles({ bucket, folder }: Place, isFolder: boolean, onChosen?: () => void): void {
  const input = Object.assign(document.createElement("input"), {
    type: "file",
    multiple: true,
    webkitdirectory: isFolder,
  });
  input.onchange = () => {
    void enqueue(bucket, (add) => {
      for (const file of input.files ?? []) add(folder + (file.webkitRelativePath || file.name), file);
    });
    onChosen?.();
  };
  input.click();
}

type Add = (key: string, file: File, error?: unknown) => void;

const NOTHING = new File([], "");

const OPENED_AT_ONCE = 100;

/** All before any is opened: Chromium freezes a page that opens a file while a large folder is still being listed. */
async function entriesOf(folder: FileSystemDirectoryEntry): Promise<FileSystemEntry[]> {
  const [reader, all] = [folder.createReader(), new Array<FileSystemEntry>()];
  // Each call gives only some of the entries.
  for (;;) {
    const some = await new Promise<FileSystemEntry[]>((resolve, reject) => reader.readEntries(resolve, reject));
    if (some.length === 0) return all;
    all.push(...some);
  }
}

async function walk(entry: FileSystemEntry, folder: string, add: Add): Promise<void> {
  const key = folder + entry.name + (entry.isDirectory ? "/" : "");
  try {
    if (entry.isFile)
      return add(key, await new Promise((resolve, reject) => (entry as FileSystemFileEntry).file(resolve, reject)));
    const entries = await entriesOf(entry as FileSystemDirectoryEntry);
    if (entries.length === 0) return add(key, NOTHING);
    const files = entries.filter((it) => it.isFile);
    for (let first = 0; first < files.length; first += OPENED_AT_ONCE)
      await Promise.all(files.slice(first, first + OPENED_AT_ONCE).map((it) => walk(it, key, add)));
    for (const it of entries) if (it.isDirectory) await walk(it, key, add);
  } catch {
    add(key, NOTHING, new Error("The browser could not read it. Check its permissions, and drop it again."));
  }
}

export function takeDrop({ bucket, folder }: Place, dropped: DataTransfer): void {
  // The items are gone once the event has been handled.
  const items = [...dropped.items]
    .filter((item) => item.kind === "file")
    .map((item) => item.webkitGetAsEntry() ?? item.getAsFile());
  void enqueue(bucket, async (add) => {
    for (const item of items) {
      if (item instanceof File) add(folder + item.name, item);
      else if (item) await walk(item, folder, add);
    }
  });
}
