// Wraps text at word boundaries for a terminal. A command is never split, so that it can be copied.
import { stripVTControlCharacters } from 'node:util'

const PROGRAM = '(?:tapmesh|docker|kubectl|sudo|systemctl|journalctl|sysctl|nft|ip6?tables\\S*|ufw|firewall-cmd|ip|ss'
  + '|ethtool|modprobe|timedatectl|apt(?:-get)?|echo|rm|df) '
/** A command in quotes, a command from a colon to the end of the line, or a plain word; with the spaces before it. */
const WORD = new RegExp(` *(?:(?<=: )${PROGRAM}.*|(?:\`[^\`]*\`|'${PROGRAM}[^']*'|[^ ])+)`, 'g')
const COMMAND = new RegExp(`^ *${PROGRAM}`)
const PROSE = / (?:the|an?|and|or|of|is|it|its|this|that|between) /
const WIDE = /[\p{Script=Han}\p{Script=Hiragana}\p{Script=Katakana}\p{Script=Hangul}\u3000-\u303f\uff01-\uff60]/gu

/** Infinity for a pipe, a file, or a terminal of unknown width. */
export function columnsOf({ columns, isTTY }: NodeJS.WriteStream): number {
  return isTTY && columns > 0 ? columns : Infinity
}

/** In terminal columns. */
export function widthOf(text: string): number {
  return stripVTControlCharacters(text).replaceAll(WIDE, '  ').length
}

/** The narrowest width that `line` can be wrapped to. */
export function narrowestWidthOf(line: string): number {
  return wrapLine(line, 0).split('\n').reduce((width, part) => Math.max(width, widthOf(part)), 0)
}

/** @param indent starts each continuation line; the first line is not broken within that width */
export function wrapLine(line: string, columns: number, indent = ''): string {
  if (widthOf(line) <= columns) return line
  const lines: string[] = []
  let current = ''
  for (const [word] of line.matchAll(WORD)) {
    // The mark of an older task, "\_", stays with its name.
    if (widthOf(current + word) <= columns || widthOf(current) <= indent.length || current.endsWith('\\_')) {
      current += word
    } else {
      lines.push(current)
      current = indent + word.trimStart()
    }
  }
  return [...lines, current].join('\n')
}

/** For a line that is an instruction or a command. When in doubt it is a command, and only its comment moves. */
export function wrapAdvice(line: string, columns: number): string {
  if (widthOf(line) <= columns) return line
  const indent = /^ */.exec(line)![0]
  const [, advice = line, comment] = /^(.*\S) {3}(# .*)$/.exec(line) ?? []
  const text = PROSE.test(advice) && !COMMAND.test(advice) ? wrapLine(advice, columns, indent) : advice
  return comment === undefined ? text : `${text}\n${wrapLine(indent + comment, columns, `${indent}# `)}`
}
