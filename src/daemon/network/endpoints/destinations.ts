// The widest and the narrowest destinations of a route.
import { familyOf } from '../../../base/ip.ts'

export const DEFAULT_ROUTES = { 4: '0.0.0.0/0', 6: '::/0' } as const

export const hostPrefix = (address: string): string => `${address}/${familyOf(address) === 4 ? 32 : 128}`
