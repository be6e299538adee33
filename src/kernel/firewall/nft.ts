// The packet filter of the kernel, nftables: changed by the command nft(8), in JSON and one
// transaction at a time; and asked by netlink whether anybody has changed it since.
import { spawn } from 'node:child_process'
import { closeSync } from 'node:fs'
import netlink from 'netlink'
import { messageOf, TapmeshError } from '../../base/errors.ts'
import { isExecutable } from '../../base/read-file.ts'
import { missingProgram } from '../../base/requirements.ts'
import { openMemory } from '../descriptor.ts'
import { parseAttributes } from '../netlink/message.ts'
import { openRtnetlink, type Rtnetlink } from '../netlink/rtnetlink.ts'
import { readProgram } from '../process/read-program.ts'

/** What stands in one of the lists of libnftables-json(5). */
export type NftCommand = Readonly<Record<string, unknown>>

/** Not by PATH: one of npm's programs has the same name. */
const NFT_PATHS = ['/usr/sbin/nft', '/sbin/nft', '/usr/local/sbin/nft', '/usr/bin/nft']
export const NFT_TIMEOUT_MS = 10_000
/** A host of Kubernetes with ten thousand services has some megabytes. */
export const NFT_LIST_OCTETS_MAX = 32 << 20
const COMPLAINT_LETTERS_MAX = 200
/** The last is from a kernel that has nfnetlink, but not nf_tables. */
const LACKS_MODULE =
  /^nft failed: .*(?:No such file or directory|not supported|cache initialization failed: Invalid argument)/

// linux/netfilter/nfnetlink.h, nf_tables.h: a message's type is subsystem and kind.
const NFNL_SUBSYS_NFTABLES = 10
const NFT_MSG_GETGEN = 16
const NFTA_GEN_ID = 1
/** struct nfgenmsg: family, version, resource */
const NFGENMSG_OCTETS = 4

/** @throws AbsentError when the command is not there, or nobody may execute it */
function findNft(): string {
  const path = NFT_PATHS.find(isExecutable)
  if (path !== undefined) return path
  throw missingProgram('nft')
}

export function hasNft(): boolean {
  return NFT_PATHS.some(isExecutable)
}

/** Whether changeNft() has failed as it does when the kernel lacks nftables, a type of chain or an expression. */
export function lacksModule(error: unknown): boolean {
  return LACKS_MODULE.test(messageOf(error))
}

/**
 * Do all of it, or nothing, in the network namespace of the calling thread.
 * @throws AbsentError as findNft
 * @throws TapmeshError TM_NFT with what nft says, and when it does not end in time
 */
export async function changeNft(commands: readonly NftCommand[]): Promise<void> {
  const program = findNft()
  // nft opens /dev/stdin, which fails for the socket that Node would create.
  const input = openMemory(Buffer.from(JSON.stringify({ nftables: commands })))
  let child
  try {
    child = spawn(program, ['-j', '-f', '-'], {
      stdio: [input, 'ignore', 'pipe'], timeout: NFT_TIMEOUT_MS, killSignal: 'SIGKILL',
    })
  } finally {
    closeSync(input)
  }
  let complaint = ''
  child.stderr!.setEncoding('utf8').on('data', (text: string) => {
    complaint = (complaint + text).slice(0, COMPLAINT_LETTERS_MAX)
  })
  const code = await new Promise<number | string | null>(resolve => {
    child.once('error', error => resolve(error.message))
    child.once('close', (exitCode, signal) => resolve(exitCode ?? signal))
  })
  if (code === 0) return
  const said = complaint.trim().split('\n')[0] || `exit status ${code}`
  throw new TapmeshError('TM_NFT', `nft failed: ${said}`, { code })
}

/**
 * What `nft list` prints, in the network namespace of the calling thread.
 * @param words what is to be listed: "chains", or "table", its family and its name
 * @throws AbsentError as findNft
 * @throws TapmeshError TM_NFT when nft refuses, TM_TIMEOUT, TM_LIMIT
 */
export async function listNft(...words: string[]): Promise<NftCommand[]> {
  const text = await readProgram([findNft(), '-j', 'list', ...words],
    { timeoutMs: NFT_TIMEOUT_MS, octetsMax: NFT_LIST_OCTETS_MAX })
  if (text === '') throw new TapmeshError('TM_NFT', `nft list ${words.join(' ')} returned no output`)
  return (JSON.parse(text) as { nftables: NftCommand[] }).nftables
}

/**
 * A rule as people write it; null: it is gone.
 * @param table family and name, "inet filter"
 * @throws as listNft
 */
export async function nftRule(table: string, chain: string, handle: number): Promise<string | null> {
  const text = await readProgram([findNft(), '-s', '-a', 'list', 'chain', ...table.split(' '), chain],
    { timeoutMs: NFT_TIMEOUT_MS, octetsMax: NFT_LIST_OCTETS_MAX })
  const line = text.split('\n').find(one => one.endsWith(` # handle ${handle}`) && !one.includes('{ #'))
  return line?.slice(0, line.lastIndexOf(' # handle')).trim() ?? null
}

/** A socket to the packet filter of the calling thread's network namespace. */
export function openNftables(): Rtnetlink {
  return openRtnetlink(netlink.Protocol.NETFILTER)
}

/** A number that changes with each transaction of anybody. @throws KernelError without nftables */
export async function nftGeneration(nftables: Rtnetlink): Promise<number> {
  const type = NFNL_SUBSYS_NFTABLES << 8 | NFT_MSG_GETGEN
  const answer = await nftables.get(type, Buffer.alloc(NFGENMSG_OCTETS), {})
  const id = parseAttributes(answer.subarray(NFGENMSG_OCTETS)).get(NFTA_GEN_ID)
  if (id === undefined) throw new TapmeshError('TM_NETLINK', 'nftables did not report a ruleset generation')
  return id.readUInt32BE(0)
}
