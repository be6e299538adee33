// Reads streamed responses: server-sent events, and JSON lines. It uses fetch() because EventSource cannot send a token
// in a header, and would put it into the URL.

export class Refused extends Error {
  readonly status: number
  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

const TOKEN_HEADER = 'tapmesh-token'

/** @throws Refused with the server's message */
export async function ask(path: string, token: string, signal: AbortSignal, body?: unknown): Promise<Response> {
  const headers: Record<string, string> = token === '' ? {} : { [TOKEN_HEADER]: token }
  const answer = await fetch(path, body === undefined ? { headers, signal } : {
    method: 'POST', signal, body: JSON.stringify(body), headers: { ...headers, 'content-type': 'application/json' },
  })
  if (answer.ok) return answer
  const { error } = await answer.json().catch(() => ({})) as { error?: string }
  throw new Refused(answer.status, error ?? `${answer.status} ${answer.statusText}`)
}

export async function* linesOf(answer: Response): AsyncGenerator<string> {
  const reader = answer.body!.pipeThrough(new TextDecoderStream()).getReader()
  let rest = ''
  for (;;) {
    const { done, value } = await reader.read()
    if (done) return
    const lines = (rest + value).split('\n')
    rest = lines.pop()!
    yield* lines
  }
}

/** The data of single-line events, the only kind that the server sends. */
export async function* eventsOf<T>(answer: Response): AsyncGenerator<T> {
  for await (const line of linesOf(answer)) {
    if (line.startsWith('data: ')) yield JSON.parse(line.slice(6)) as T
  }
}
