// Secrets and configs in Docker's shape, for the Docker API and `inspect`.
import type { ConfigView, SecretView } from '../../client.ts'

export function secretInspection({ id, createdAt, updatedAt, version, name, labels }: SecretView): Record<string, unknown> {
  return { ID: id, Version: { Index: version ?? 1 }, CreatedAt: createdAt, UpdatedAt: updatedAt ?? createdAt,
    Spec: { Name: name, Labels: labels } }
}

export function configInspection(config: ConfigView): Record<string, unknown> {
  const { Spec: spec, ...rest } = secretInspection(config)
  return { ...rest, Spec: { ...spec as object, Data: config.data } }
}
