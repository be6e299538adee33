// Messages give advice for a host with systemd. This rewrites it where tapmesh runs as a Kubernetes DaemonSet.

/** The manifest sets it to "true", and `cni install` passes it on to the plugin. */
export const DAEMONSET_VARIABLE = 'TAPMESH_IN_DAEMONSET'

const KUBECTL = 'kubectl -n tapmesh'
const PODS = `${KUBECTL} get pods -o wide`

/** Applied in order. */
const REWRITES: readonly (readonly [RegExp, string])[] = [
  [/Run `systemctl start tapmesh` or `tapmesh daemon`/g,
    `Check this node's pod with \`${PODS}\`; if it has none, apply the tapmesh manifest again`],
  [/change node\.name on one of the two nodes/g,
    'a node that has lost its state joins by itself once its former self is reported down'],
  [/install tapmesh (\S+) on \S+ then run: systemctl restart tapmesh/g, 'apply the manifest and image of tapmesh $1'],
  [/with `systemctl edit tapmesh`/g, 'in the unit of the container runtime, restart that'],
  // A change of the variable replaces the pods.
  [/in the configuration file, then run: systemctl re(?:start|load) tapmesh/g, 'in TAPMESH_SETTINGS of the DaemonSet'],
  [/in (?:the configuration file|(?:\/etc\/tapmesh\/)?tapmesh\.yaml)/g, 'in TAPMESH_SETTINGS of the DaemonSet'],
  [/change (mesh|underlay)\.port(?: on all nodes)?/g, 'set $1.port in TAPMESH_SETTINGS of the DaemonSet'],
  [/systemctl restart tapmesh(?![\w-])/g, `${KUBECTL} rollout restart daemonset/tapmesh`],
  [/systemctl (?:start|status) tapmesh(?![\w-])|^tapmesh daemon$/g, PODS],
  [/journalctl -u tapmesh/g, `${KUBECTL} logs --prefix --tail 100 -l app.kubernetes.io/name=tapmesh`],
]

export function isInDaemonSet(): boolean {
  return process.env[DAEMONSET_VARIABLE] === 'true'
}

/** @returns the text unchanged outside a DaemonSet */
export function adaptAdvice(text: string, inDaemonSet = isInDaemonSet()): string {
  return inDaemonSet ? REWRITES.reduce((result, [from, to]) => result.replace(from, to), text) : text
}
