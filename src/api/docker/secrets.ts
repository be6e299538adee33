// The /secrets and /configs routes of the Docker Engine API.
import { z } from 'zod'
import { UsageError } from '../../base/errors.ts'
import { labels } from '../../base/schemas.ts'
import { CONTENT_OCTETS_MAX, type ContentKind } from '../../cluster/secrets/limits.ts'
import { templateDriver } from '../../cluster/secrets/rows.ts'
import type { SecretView } from '../client.ts'
import { decode } from './body.ts'
import { filtered, type FilterTests, hasSwarmLabel } from './filters.ts'
import { versionIndex } from './query.ts'
import type { Context, Route } from './route.ts'
import { configInspection, secretInspection } from './views/secret.ts'

const FILTERS: FilterTests<SecretView> = {
  id: (one, value) => one.id.startsWith(value),
  name: (one, value) => one.name.startsWith(value),
  names: (one, value) => one.name === value,
  label: (one, value) => hasSwarmLabel(one.labels, value),
}

const driver = z.object({ Name: z.string().default('') }).optional()
const contentSpec = z.object({
  Name: z.string().default(''),
  Labels: labels.default({}),
  // Go skips line breaks in base64.
  Data: z.string().transform(text => text.replaceAll(/[\r\n]/g, '')).pipe(z.base64('must be valid base64'))
    .transform(text => Buffer.from(text, 'base64')).optional(),
  Driver: driver.refine(given => !given?.Name, 'secret drivers are not supported; send the secret in Data'),
  Templating: driver.transform(given => given?.Name || undefined).pipe(templateDriver.optional()),
})

export const SECRET_ROUTES = routesOf('secret')
export const CONFIG_ROUTES = routesOf('config')

function routesOf(kind: ContentKind): Route[] {
  const path = `/${kind}s`
  return [
    { method: 'GET', path, reads: true, manager: `list ${kind}s`, summary: `List ${kind}s, without their data`,
      handle: ({ control, query }) => filtered(control.secrets.list(kind), query, FILTERS).map(secretInspection) },
    { method: 'GET', path: `${path}/:id`, reads: true, manager: `inspect ${kind}s`, conflict: 400,
      summary: kind === 'secret' ? 'Inspect a secret, without its data' : 'Inspect a config; its data requires full access',
      handle: async ({ control: { secrets }, params }) => kind === 'config'
        ? configInspection(await secrets.config(params['id']!)) : secretInspection(secrets.get(kind, params['id']!)) },
    { method: 'POST', path: `${path}/create`, reads: false, manager: `create ${kind}s`, status: 201,
      summary: `Create a ${kind}`, handle: context => create(kind, context) },
    { method: 'POST', path: `${path}/:id/update`, reads: false, manager: `update ${kind}s`, conflict: 400,
      summary: `Change the labels of a ${kind}`, handle: context => update(kind, context) },
    { method: 'DELETE', path: `${path}/:id`, reads: false, manager: `remove ${kind}s`, status: 204, conflict: 400,
      summary: `Remove a ${kind}`, handle: ({ control, params }) => control.secrets.remove(kind, params['id']!) },
  ]
}

async function create(kind: ContentKind, { body, control }: Context): Promise<object> {
  const { Data: content = Buffer.alloc(0), ...spec } = decode(contentSpec, body)
  if (content.length > CONTENT_OCTETS_MAX[kind]) {
    throw new UsageError(`${kind} "${spec.Name}" is too large: ${content.length} bytes (maximum ${CONTENT_OCTETS_MAX[kind]})`)
  }
  const input = { name: spec.Name, labels: spec.Labels, content, templateDriver: spec.Templating }
  return { ID: (await control.secrets.create(kind, input)).id }
}

async function update(kind: ContentKind, { body, control: { secrets }, params, query }: Context): Promise<void> {
  const version = versionIndex(query, kind)
  const spec = decode(contentSpec, body)
  const { id, name, templateDriver: current } = secrets.get(kind, params['id']!)
  if ((spec.Templating ?? current) !== current) {
    throw new UsageError(`the template driver of ${kind} "${name}" cannot be changed: only updates to Labels are allowed`)
  }
  if (spec.Name !== name) {
    throw new UsageError(`${kind} "${name}" cannot be renamed: only updates to Labels are allowed; send its current Name`)
  }
  await secrets.update(kind, id, { version, labels: spec.Labels, content: spec.Data?.length ? spec.Data : undefined })
}
