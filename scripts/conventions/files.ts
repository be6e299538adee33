// The project's files, found without git, so that the checks also work in an exported tree.
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'

export const ROOT = resolve(import.meta.dirname, '../..')

const SKIPPED = new Set(['node_modules', 'dist', 'coverage', '.git', '.tap', '.cache', '.vagrant'])

/** The files at or below `path`, relative to the project's root. */
export function filesIn(path: string = ROOT): string[] {
  if (!statSync(path).isDirectory()) return [relative(ROOT, path)]
  return readdirSync(path, { withFileTypes: true })
    .filter(entry => !SKIPPED.has(entry.name) && (entry.isFile() || entry.isDirectory()))
    .flatMap(entry => filesIn(join(path, entry.name)))
    .sort()
}

export function read(path: string): string {
  return readFileSync(resolve(ROOT, path), 'utf8')
}

export function isTest(path: string): boolean {
  return /\.test(?:-kit)?\.tsx?$/.test(path)
}

/** A translation has a language tag in its name, like tutorial.zh-CN.md. */
export function isEnglishMarkdown(path: string): boolean {
  return path.endsWith('.md') && !/\.[a-z]{2}(?:-[A-Z]{2})?\.md$/.test(path)
}
