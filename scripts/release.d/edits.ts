// The changes to files that make a release, and those that start the next development version.

/** The new text of each file, by its path. */
export type Edits = Readonly<Record<string, string>>
type Read = (path: string) => string
/** Each pattern matches only the version, wherever the file has it. */
type Places = Readonly<Record<string, RegExp>>

const AFTER_NAME = /(?<="name": "tapmesh",\s+"version": ")[^"]+/g
const TREE_VERSION: Places = {
  'package.json': AFTER_NAME,
  'package-lock.json': AFTER_NAME,
  'docs/openapi.json': /(?<="title": "tapmesh",\s+"version": ")[^"]+/g,
}
const NODE_LIST = /(?<= Ready .* {2})\d+\.\d+\.\d+(?:-dev)?$/gm
const APT_OUTPUT = /(?<= tapmesh \()[^)]+(?=\) \.\.\.$)/
/** Output in the manual shows the last release. */
const RELEASED_VERSION: Places = {
  'docs/tutorial.md': NODE_LIST,
  'docs/tutorial.zh-CN.md': NODE_LIST,
  'docs/how-to/install.md': new RegExp(`${NODE_LIST.source}|${APT_OUTPUT.source}`, 'gm'),
  'docs/how-to/production.md': /(?<=EngineVersion.* uniq -c\n +\d+ )\S+/g,
}
const CHANGELOG = 'CHANGELOG.md'
const UNRELEASED = '## Unreleased'

/** @param date YYYY-MM-DD */
export function releaseEdits(read: Read, version: string, date: string): Edits {
  const changelog = read(CHANGELOG)
  const entries = changelog.split(/^(?=## )/m).find(section => section.startsWith(`${UNRELEASED}\n`))
  if (!/^[^#\s]/m.test(entries ?? '')) {
    throw new Error(`${CHANGELOG} has no entries under "${UNRELEASED}"; describe the changes there and commit them`)
  }
  return {
    ...versionEdits(read, version),
    [CHANGELOG]: changelog.replace(new RegExp(`^${UNRELEASED}$`, 'm'), `## ${version} (${date})`),
  }
}

export function versionEdits(read: Read, version: string): Edits {
  return setVersion(read, { ...TREE_VERSION, ...RELEASED_VERSION }, version)
}

export function developmentEdits(read: Read, version: string): Edits {
  return {
    ...setVersion(read, TREE_VERSION, version),
    [CHANGELOG]: read(CHANGELOG).replace(/^## /m, `${UNRELEASED}\n\n## `),
  }
}

/** The smallest next version, so that its development builds sort before whichever release follows. */
export function nextDevelopmentVersion(released: string): string {
  return released.replace(/\d+$/, patch => `${Number(patch) + 1}-dev`)
}

function setVersion(read: Read, places: Places, version: string): Edits {
  return Object.fromEntries(Object.entries(places).map(([path, pattern]) => {
    const text = read(path)
    if (text.search(pattern) < 0) throw new Error(`${path}: version not found; update scripts/release.d/edits.ts`)
    return [path, text.replaceAll(pattern, version)]
  }))
}
