// Files that the daemon generates in a task's directory and the task may edit, such as /etc/hosts. A file is
// written only when its generated text changes, so edits last, also across a restart of the daemon.
import { chmodSync, existsSync } from 'node:fs'
import { z } from 'zod'
import { overwriteFile } from '../../../base/atomic-files.ts'
import { parseJson } from '../../../base/parse-json.ts'
import { readOrEmpty } from '../../../base/read-file.ts'
import { overwriteUntrusted, readUntrusted } from './untrusted-files.ts'

/** Holds the texts that were written last, by file name. No task sees it. */
const RECORD = 'generated.json'
const MODE = 0o644

const record = z.record(z.string(), z.string())

/** @param texts by file name */
export function writeGenerated(directory: string, texts: Readonly<Record<string, string>>): void {
  const before = lastWritten(directory)
  const changed = Object.entries(texts)
    .filter(([name, text]) => before[name] !== text || !existsSync(`${directory}/${name}`))
  if (changed.length === 0) return
  for (const [name, text] of changed) {
    const path = `${directory}/${name}`
    if (readUntrusted(path, Buffer.byteLength(text)) === text) continue
    overwriteUntrusted(path, text, MODE)
    chmodSync(path, MODE) // readable by every user, whatever our umask is
  }
  try {
    overwriteFile(`${directory}/${RECORD}`, JSON.stringify({ ...before, ...texts }), 0o600)
  } catch {
    // A full disk must not keep a running task from being attached. The next call tries again.
  }
}

function lastWritten(directory: string): Record<string, string> {
  return parseJson(readOrEmpty(`${directory}/${RECORD}`), record) ?? {}
}
