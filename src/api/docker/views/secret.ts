// Secrets and configs in Docker's shape, for the Docker API and `inspect`.
import type { ConfigView, SecretView } from '../../client.ts'

export function secretInspection(secret: SecretView): Record<string, unknown> {
  const { id, createdAt, updatedAt, version, name, labels, templateDriver } = secret
  return { ID: id, Version: { Index: version ?? 1 }, CreatedAt: createdAt, UpdatedAt: updatedAt ?? createdAt,
    Spec: { Name: name, Labels: labels, ...templateDriver && { Templating: { Name: templateDriver } } } }
}

export function configInspection(config: ConfigView): Record<string, unknown> {
  const { Spec: spec, ...rest } = secretInspection(config)
  return { ...rest, Spec: { ...spec as object, Data: config.data } }
}
