// Code shared by the `stack` commands.
import { NotFoundError, UsageError } from '../../../base/errors.ts'
import type { Client, ServiceView } from '../../client.ts'
import { STACK_LABEL } from './file/plan.ts'

const STACK_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_-]*$/

export function checkStackName(name: string): void {
  if (STACK_NAME.test(name)) return
  throw new UsageError(`invalid stack name "${name}": use letters, digits, "-" and "_", `
    + 'starting with a letter or digit')
}

/** @throws NotFoundError as Docker does, if no service belongs to the stack */
export async function servicesOf(client: Client, stack: string): Promise<ServiceView[]> {
  const found = (await client.services()).filter(({ spec }) => spec.labels[STACK_LABEL] === stack)
  if (found.length === 0) throw new NotFoundError(`nothing found in stack: ${stack}`, { stack })
  return found
}
