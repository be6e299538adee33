// The service map.
import { Services } from '../services.tsx'
import type { ViewProps } from '../view-props.ts'

export function ServiceMap(props: ViewProps) {
  return <Services {...props} />
}
