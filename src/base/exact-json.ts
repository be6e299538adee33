// JSON with integers that a JavaScript number cannot hold, such as RLIM_INFINITY in a container's config.json.

type ExactJson = Readonly<{
  parse(text: string, revive: (key: string, value: unknown, context: { source?: string }) => unknown): unknown
  rawJSON(text: string): object
}>

/** Like JSON.parse, but JSON.stringify writes such integers back unchanged. */
export function parseKeepingNumbers(text: string): unknown {
  const json = JSON as unknown as ExactJson
  return json.parse(text, (_, value, { source }) =>
    Number.isInteger(value) && !Number.isSafeInteger(value) ? json.rawJSON(source!) : value)
}
