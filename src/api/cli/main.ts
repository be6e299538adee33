// Entry of the `tapmesh` command. It imports nothing up front, because a daemon must first resume forwarding.
void main(process.argv.slice(2))

async function main(words: string[]): Promise<void> {
  const [command, ...rest] = words
  const isDaemon = command === 'daemon' && (rest.length === 0 || (rest.length === 2 && rest[0] === '--config'))
  if (isDaemon || command === '_standby') {
    (await import('./host/own-modules.ts')).resolveOwnModulesAtOnce()
    const { resumeForwarding, standBy } = await import('../server/resume.ts')
    if (!isDaemon) return standBy(rest[0] ?? '')
    await resumeForwarding(rest[1])
  }
  const [{ runCommandLine }, { guardOutput }] = await Promise.all([import('./command-line.ts'), import('./output.ts')])
  guardOutput()
  const exitCode = await runCommandLine(words)
  // A command that succeeds may have set an exit code itself.
  if (exitCode !== 0) process.exitCode = exitCode
}
