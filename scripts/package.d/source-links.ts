// For scripts/package. A package has the manual without the source, so `source-links.ts DIRECTORY` turns the manual's links
// to files that DIRECTORY lacks into text.
import { existsSync, globSync, readFileSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** Code is matched too, so that what looks like a link in it stays. */
const CODE_OR_LINK = /^[ \t]*(`{3,})[\s\S]*?^[ \t]*\1|\[([^[\]]+)\]\((?![a-z]+:)([^)#\s]+)[^)]*\)|`[^`\n]*`/gm

/** @param page the path of `markdown`, from the same directory as the paths that `exists` gets */
export function withoutSourceLinks(page: string, markdown: string, exists: (path: string) => boolean): string {
  return markdown.replace(CODE_OR_LINK, (whole, _fence, text?: string, target?: string) => {
    if (text === undefined || target === undefined) return whole
    const path = posix.join(posix.dirname(page), target)
    return exists(path) ? whole : text.includes(path) ? text : `${text} (\`${path}\` in the source)`
  })
}

if (import.meta.main) {
  const directory = process.argv[2]!
  for (const page of globSync(['README.md', 'docs/**/*.md'], { cwd: directory })) {
    const file = join(directory, page)
    writeFileSync(file, withoutSourceLinks(page, readFileSync(file, 'utf8'), path => existsSync(join(directory, path))))
  }
}
