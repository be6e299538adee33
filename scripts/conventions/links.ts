// Finds links, anchors and mentions of documents that lead nowhere.
import { posix } from 'node:path'

/** The text of every file of the project, by path. */
export type Tree = ReadonlyMap<string, string>

function withoutCodeBlocks(markdown: string): string {
  return markdown.replace(/^[ \t]*(`{3,})[^`\n]*\n[\s\S]*?^[ \t]*\1[ \t]*$/gm, '')
}

/** The anchor that GitHub gives a heading. */
export function anchorOf(heading: string): string {
  return heading.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1').trim().toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '').replaceAll(' ', '-')
}

function anchorsOf(markdown: string): Set<string> {
  const anchors = new Set([...markdown.matchAll(/<a (?:id|name)="([^"]+)"/g)].map(([, id]) => id!))
  for (const [, heading] of withoutCodeBlocks(markdown).matchAll(/^#{1,6} (.*)/gm)) {
    const first = anchorOf(heading!)
    let anchor = first
    for (let n = 1; anchors.has(anchor); n += 1) anchor = `${first}-${n}`
    anchors.add(anchor)
  }
  return anchors
}

function resolves(tree: Tree, path: string, anchor: string | undefined): boolean {
  const text = tree.get(path)
  if (text === undefined) return [...tree.keys()].some(file => file.startsWith(posix.join(path, '/')))
  return anchor === undefined || !path.endsWith('.md') || anchorsOf(text).has(decodeURIComponent(anchor))
}

/** Relative links and images of Markdown files whose file or anchor does not exist. */
export function brokenLinks(tree: Tree): string[] {
  return [...tree].filter(([path]) => path.endsWith('.md')).flatMap(([path, text]) =>
    [...withoutCodeBlocks(text).replace(/`[^`\n]*`/g, '')
      .matchAll(/\]\(([^)\s]+)[^)]*\)|^\[[^\]]+\]: (\S+)|\b(?:src|href)="([^"]+)"/gm)]
      .map(([, inline, reference, html]) => (inline ?? reference ?? html)!)
      .filter(target => !/^[a-z]+:/.test(target))
      .filter(target => {
        const [file, anchor] = target.split('#')
        return !resolves(tree, file ? posix.join(posix.dirname(path), file) : path, anchor)
      })
      .map(target => `${path}: ${target}`))
}

/** Paths below docs/, mentioned in any file, that do not exist. The docs/ of a URL belongs to another project. */
export function brokenMentions(tree: Tree): string[] {
  return [...tree].flatMap(([path, text]) =>
    [...text.replace(/\bhttps?:\/\/\S+/g, '').matchAll(/(?<![\w-])(docs\/[\w./-]*\w)(?:#([\w-]+))?/g)]
      .filter(([, file, anchor]) => !resolves(tree, file!, anchor))
      .map(([mention]) => `${path}: ${mention}`))
}
