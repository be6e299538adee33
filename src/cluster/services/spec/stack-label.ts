// Docker's client puts the name of a stack on its services and on their containers. Here tasks inherit it from their
// service and no task template stores it, so a stack has the same templates whichever client deployed it.

type Labels = Readonly<Record<string, string>>

/** Docker's label, which tools expect. */
export const STACK_LABEL = 'com.docker.stack.namespace'

/** The label that tasks inherit from a service with these labels, unless they have their own. */
export function inheritedLabels(service: Labels, own: Labels = {}): Labels {
  const stack = service[STACK_LABEL]
  return stack === undefined || Object.hasOwn(own, STACK_LABEL) ? {} : { [STACK_LABEL]: stack }
}

/** Container labels without the one that is inherited anyway; undefined if none is left. */
export function withoutInheritedLabels(service: Labels, container: Labels = {}): Record<string, string> | undefined {
  const own = Object.entries(container).filter(([key, value]) => key !== STACK_LABEL || value !== service[STACK_LABEL])
  return own.length === 0 ? undefined : Object.fromEntries(own)
}
