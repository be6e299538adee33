// tapmesh completion: what a shell is to source, so that the Tab key works. The shell then asks
// `tapmesh __complete` what fits: its answer has a line for each candidate, the word, a tab, and what
// it means.
import type { Command } from 'commander'
import { UsageError } from '../../../base/errors.ts'
import { addHelpSection } from '../help.ts'
import { addExample } from '../words.ts'

export function define(command: Command): void {
  command
    .description('Generate a script that completes commands, options and object names.')
    .argument('<shell>', '"bash", "zsh" or "fish"')
    .action((shell: string) => {
      if (!Object.hasOwn(COMPLETION_SCRIPTS, shell)) {
        throw new UsageError(`unsupported shell "${shell}"; specify one of: `
          + `${Object.keys(COMPLETION_SCRIPTS).join(', ')}`)
      }
      process.stdout.write(COMPLETION_SCRIPTS[shell]!)
    })
  addHelpSection(command, 'Load into the current shell', `
bash  source <(tapmesh completion bash)
zsh   source <(tapmesh completion zsh)
fish  tapmesh completion fish | source`)
  addExample(command, 'tapmesh completion bash >/etc/bash_completion.d/tapmesh',
    'tapmesh completion fish >~/.config/fish/completions/tapmesh.fish')
}

/** The only line of an answer that has no candidates, where the shell must not offer files instead. */
export const NO_FILES = ':no-files'

const BASH = `# tapmesh completion for bash: source <(tapmesh completion bash)
_tapmesh() {
  local line
  COMPREPLY=()
  while IFS= read -r line; do
    if [[ $line == ${NO_FILES} ]]; then compopt +o default 2>/dev/null || :
    else COMPREPLY+=("\${line%%$'\\t'*}"); fi
  done < <("\${COMP_WORDS[0]}" __complete --mark-names -- "\${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null)
}
complete -o default -F _tapmesh tapmesh
`

const ZSH = `#compdef tapmesh
# tapmesh completion for zsh: source <(tapmesh completion zsh)
_tapmesh() {
  local line
  local -a found
  for line in \${(f)"$("\${words[1]}" __complete --mark-names -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"}; do
    [[ $line == ${NO_FILES} ]] && return 1
    found+=("\${\${line%%$'\\t'*}//:/\\\\:}:\${line#*$'\\t'}")
  done
  if (( \${#found} )); then _describe tapmesh found; else _files; fi
}
if [[ "\${funcstack[1]}" == _tapmesh ]]; then _tapmesh "$@"; else compdef _tapmesh tapmesh; fi
`

const FISH = `# tapmesh completion for fish: tapmesh completion fish | source
function __tapmesh_complete
  set -l words (commandline -opc)
  set -l last (commandline -ct)
  set -l found ($words[1] __complete --mark-names -- $words[2..-1] "$last" 2>/dev/null)
  if test "$found" = ${NO_FILES}
    return
  else if test (count $found) -gt 0
    printf '%s\\n' $found
  else
    __fish_complete_path "$last"
  end
end
complete -c tapmesh -f -a '(__tapmesh_complete)'
`

export const COMPLETION_SCRIPTS: Readonly<Record<string, string>>
  = { bash: BASH, zsh: ZSH, fish: FISH }
