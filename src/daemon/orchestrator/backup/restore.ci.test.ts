// What `tapmesh backup` writes, and what `tapmesh restore` accepts, refuses and keeps.
import { execFileSync } from 'node:child_process'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { gunzipSync } from 'node:zlib'
import test, { type ExecutionContext } from 'ava'
import { emptyLab, start } from '../../../api/cli/cli.test-kit.ts'
import { startNode } from '../../../api/server/daemon.test-kit.ts'
import { AUTHORITY_LIFE_MS, MEMBER_LIFE_MS } from '../../../cluster/identity/ca.ts'
import { Vault } from '../../runtime/secrets/vault.ts'
import { finishRestore } from '../../store/restored.ts'
import { backUp, configFileOf, restore } from './backup.test-kit.ts'
import { restoreBackup } from './restore.ts'

const VOTE = `echo '{"runs":["a"],"isVoter":false}' >voter`
const hasVotes = state => JSON.parse(fs.readFileSync(`${state}/voter`, 'utf8')).runs.includes('a')

/** The only node of a cluster with the secret "early", and its backup. */
async function backedUp(t: ExecutionContext) {
  const daemon = await emptyLab(t)
  await daemon.client.initCluster({})
  await daemon.client.createSecret({ name: 'early', data: btoa('one') })
  const state = daemon.config.paths.state
  const sh = (script: string): string => execFileSync('sh', ['-ec', script], { cwd: state, encoding: 'utf8' })
  const files = (): string => sh('find . -type f | sort | xargs cksum; find . -type d | sort')
  const secrets = async () => (await daemon.client.secrets()).map(({ name }) => name).sort()
  const spec = { stateDirectory: state, nodeName: 'node1', force: true, wallMs: Date.now() }
  return { ...daemon, daemon, file: await backUp(daemon), files, secrets, sh, spec, state }
}

function contentsIn(state: string): string[] {
  const vault = new Vault(state)
  return [...vault.entries].map(entry => Buffer.from(vault.read(entry)!).toString()).sort()
}

test('a private backup of a running daemon restores an empty host', async t => {
  const { client, daemon, restart, run, secrets, sh, state } = await backedUp(t)
  sh(VOTE)
  const file = await backUp(daemon)
  t.is(fs.statSync(file).mode & 0o777, 0o600)
  t.deepEqual([...new Set(sh(`tar -tzf ${file} | cut -d/ -f1`).trim().split('\n'))].sort(), [
    'cluster.db',
    'identity',
    'restored',
    'secrets',
  ])
  t.like(await run('backup', '-'), { code: 0, stderr: '' })
  const { id } = await client.node('self')
  await restart(async () => {
    fs.rmSync(state, { recursive: true })
    const { code, stderr, stdout } = await restore(daemon, file)
    t.is(code, 0)
    t.regex(stdout, /^Restored node node1 of cluster "tapmesh"/)
    t.regex(stderr, /no other node, so changes since .* may be lost/)
    t.is(sh('find . -perm /077'), '')
  })
  t.is((await client.node('self')).id, id)
  t.deepEqual([await secrets(), contentsIn(state)], [['early'], ['one']])
})

test('a node without a cluster, or with a damaged identity, leaves the previous backup in place', async t => {
  const { client, file, run, sh } = await backedUp(t)
  const before = fs.readFileSync(file)
  sh('echo >identity/sealing.key')
  t.regex((await run('backup', file)).stderr, /sealing\.key is corrupt/)
  sh('rm identity/sealing.key; echo >identity/node.key')
  t.regex((await run('backup', file)).stderr, /node\.key is corrupt/)
  await client.leaveCluster(true)
  t.regex((await run('backup', file)).stderr, /not part of a cluster/)
  t.deepEqual(fs.readFileSync(file), before)
})

test('archives of the tar command are restored, also with a log, and volumes and local state are kept', async t => {
  const { daemon, folder, restart, secrets, sh, state } = await backedUp(t)
  await daemon.client.createVolume({ name: 'data' })
  // As after a crash. The copy is made by another process, so the daemon keeps its lock.
  sh(`test -s cluster.db-wal; cp cluster.db cluster.db.old; tar -czf ${folder}/old.tgz identity cluster.db* secrets`)
  await restart(async () => {
    const local = (): string => sh('find state.* volumes -type f | sort | xargs cksum')
    const before = local()
    sh(`${VOTE}; echo damaged >cluster.db; echo stale >cluster.db-wal`)
    t.like(await restore(daemon, `${folder}/old.tgz`), { code: 0 })
    t.is(local(), before)
    t.false(hasVotes(state))
    t.is(sh('ls -d cluster.db-wal restore.* 2>/dev/null || true'), '')
  })
  t.deepEqual(await secrets(), ['early'])
})

test('a backup that is extracted with tar also ends the voter identity', async t => {
  const { file, restart, secrets, sh, state } = await backedUp(t)
  await restart(() => {
    sh(`${VOTE}; rm -rf identity cluster.db* secrets; tar -xzf ${file}`)
    finishRestore(state)
    t.false(hasVotes(state))
    sh(VOTE)
    finishRestore(state)
    t.true(hasVotes(state), 'but only once')
  })
  t.deepEqual(await secrets(), ['early'])
})

test('newer join tokens and secrets survive, and a rollback needs --force', async t => {
  const { client, daemon, file, restart, state } = await backedUp(t)
  const { token } = await client.rotateJoinToken('worker')
  await client.createSecret({ name: 'late', data: btoa('two') })
  await restart(async () => {
    t.regex((await restore(daemon, file)).stderr, /would undo every change since the backup.*--force/)
    t.like(await restore(daemon, '--force', file), { code: 0 })
    t.deepEqual(contentsIn(state), ['one', 'two'])
  })
  t.is((await client.joinToken('worker')).token, token)
})

test('a restore that would do harm, or of a bad archive, changes nothing', async t => {
  const { address, client, daemon, file, files, folder, restart, sh, spec } = await backedUp(t)
  const refused = async (archive: string, reason: RegExp): Promise<void> => {
    const { code, stderr } = await restore(daemon, '--force', archive)
    t.is(code, 1)
    t.regex(stderr, reason)
  }
  await refused(file, /while the daemon .* is running/)
  const other = await startNode(t, 'node2')
  await other.client.initCluster({})
  const ofCluster = await backUp(other, 'cluster.tgz')
  await other.client.leaveCluster(true)
  await other.client.joinCluster({ token: (await client.joinToken('worker')).token, seeds: [address] })
  const ofNode = await backUp(other, 'node.tgz')
  const whole = fs.readFileSync(file)
  const written = (content: Uint8Array | string): string => {
    fs.writeFileSync(`${folder}/bad`, content)
    return `${folder}/bad`
  }
  const edited = (script: string): string => {
    sh(`cd ${folder}; rm -rf x; mkdir x; cd x; tar -xzf ${file}; ${script}; tar -czf ../bad .`)
    return `${folder}/bad`
  }
  await restart(async () => {
    sh('echo >identity/keyring')
    const before = files()
    await refused(ofCluster, /backup is of cluster \w+, but this host is in cluster/)
    await refused(ofNode, /backup is of node node2 .* but this host is node node1/)
    await refused(written(''), /does not look like a tar archive/)
    await refused(written('some text\n'.repeat(200)), /cannot restore this backup/)
    await refused(written(whole.subarray(0, -4)), /truncated/)
    await refused(written(gunzipSync(whole).subarray(0, -1024)), /truncated/)
    await refused(written(whole.with(-6, whole.at(-6)! ^ 1)), /corrupt/)
    await refused(edited('rm cluster.db'), /lacks "cluster\.db"/)
    await refused(edited('truncate -s 5000 cluster.db'), /the store cluster\.db is corrupt.*; nothing was changed/)
    await refused(edited('rm identity/ca.key'), /: identity\/ca\.key is missing; nothing was changed/)
    await refused(edited('touch state.db'), /contains "state\.db"/)
    await refused(edited('ln -s ../cluster.db secrets/link'), /"secrets\/link" is not a regular file/)
    await refused(`${folder}/none`, /no such file/)
    t.is(files(), before)
    sh('rm -r identity')
    await refused(ofNode, /this host is named node1/)
    const later = { ...spec, nodeName: 'node2', wallMs: Date.now() + AUTHORITY_LIFE_MS + MEMBER_LIFE_MS }
    await t.throwsAsync(restoreBackup(fs.createReadStream(ofNode), later), {
      message: /certificate in the backup expired/,
    }, 'no manager can renew it')
    t.like(await restore(daemon, written(gunzipSync(whole))), { code: 0 })
  })
})

test('as a process of its own, a restore that fails early reports that', async t => {
  const { daemon, file, folder, restart } = await backedUp(t)
  const whole = fs.readFileSync(file)
  fs.writeFileSync(`${folder}/bad`, whole.with(-6, whole.at(-6)! ^ 1))
  await restart(async () => {
    const { code, stderr } = await start(t, ['restore', '--config', configFileOf(daemon), `${folder}/bad`]).ended
    t.is(code, 1)
    t.regex(stderr, /archive is corrupt/)
  })
})

test.serial('a restore that is killed at any change of a file leaves the old state or the new one', async t => {
  const { client, file, folder, restart, secrets, sh, spec, state } = await backedUp(t)
  await client.createSecret({ name: 'late', data: btoa('two') })
  await restart(() => sh(`${VOTE}; cp -a . ${folder}/before; ln cluster.db ${folder}/original`))
  const real = { renameSync: fs.renameSync, rmSync: fs.rmSync }
  const outcomes = new Set<string>()
  for (let limit = 0, isKilled = true; isKilled; limit += 1) {
    await restart(async () => {
      sh(`rm -rf ./*; cp -a ${folder}/before/. .`)
      // A copy of cluster.db would count as restored.
      sh(`cat cluster.db >${folder}/original; ln -f ${folder}/original cluster.db`)
      let calls = 0
      const mortal = (call: (...args: any[]) => void) => (...args: any[]): void => {
        // Until the commit, the work on the copy is all alike.
        if (!/restore\.new\/./.test(args.at(typeof args[1] === 'string' ? 1 : 0))) calls += 1
        if (calls > limit) throw new Error('killed')
        call(...args)
      }
      Object.assign(fs, { renameSync: mortal(real.renameSync), rmSync: mortal(real.rmSync) })
      syncBuiltinESMExports()
      isKilled = await restoreBackup(fs.createReadStream(file), spec).then(() => false, () => true)
      Object.assign(fs, real)
      syncBuiltinESMExports()
    })
    outcomes.add(`${await secrets()} ${contentsIn(state)} voter=${hasVotes(state)}`)
    t.is(sh('ls -d restore.* 2>/dev/null || true'), '')
  }
  t.deepEqual([...outcomes], ['early,late one,two voter=true', 'early one,two voter=false'])
})
