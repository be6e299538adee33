// The linter's default rules, and the project's rules for imports.
import type { OxlintConfig } from 'oxlint'
import { layerOverrides } from './scripts/conventions/layers.ts'

export default {
  ignorePatterns: ['dist', 'bench/.cache'],
  plugins: ['import', 'oxc', 'typescript', 'unicorn'],
  rules: {
    'import/no-cycle': ['error', { ignoreTypes: false, ignoreExternal: true }],
    'no-restricted-properties': ['error', { object: 'test', property: 'only', message: 'It hides the other tests.' }],
    // The type checker does this, and also understands computed names.
    'import/namespace': 'off',
  },
  overrides: [
    ...layerOverrides(),
    // no-restricted-imports overlooks `require()`. scripts/conventions/imports.test.ts covers other such forms.
    { files: ['src/**'], rules: { 'typescript/no-require-imports': 'error' } },
    {
      files: ['native-tests/**'],
      rules: {
        'no-restricted-imports': ['error', {
          patterns: [{ group: ['../**/bench/**'], message: 'Tests import nothing from bench/, which imports them.' }],
        }],
      },
    },
    // The control plane uses the address types of base/ip.ts, and not 32-bit numbers.
    {
      files: ['src/cluster/**', 'src/daemon/**', 'src/api/**'],
      rules: { 'id-denylist': ['error',
        'parseIpv4', 'tryIpv4', 'formatIpv4', 'parseCidr', 'formatCidr', 'macOfAddress', 'toUint32', 'fromUint32'] }
    },
    // These convert for the packet path, the kernel or packet headers; the last two, for the stored `lastGiven`.
    {
      files: [
        '**/*.test.ts', '**/*.test-kit.ts',
        'src/daemon/diagnostics/{doctor/checks/arrival,ping/ping}.ts',
        'src/daemon/diagnostics/trace/{headers,packet,packet-spec,what-if}.ts',
        'src/daemon/network/{dns/sockets,ingress/ports,lb/show,policy-tables/peers}.ts',
        'src/daemon/network/networks/networks.ts'
      ],
      rules: { 'id-denylist': 'off' }
    },
    // Files that are older than the linter keep what it would change without a gain, until they are rewritten.
    { files: ['src/cluster/tables/row-codec.ts'], rules: { 'no-control-regex': 'off' } },
    { files: ['native-tests/kernel/netlink.gate.test.ts'], rules: { 'no-unsafe-optional-chaining': 'off' } },
    { files: ['src/daemon/store/records/facts.ts'], rules: { 'no-unused-vars': 'off' } },
    { files: ['src/daemon/network/leases/leases.test.ts'], rules: { 'typescript/no-this-alias': 'off' } },
    {
      files: [
        'src/cluster/tables/merkle-tree.ts',
        'src/kernel/io/memory-port.test.ts',
        'src/kernel/io/ring.ts',
        'src/path/mss.test.ts',
        'src/path/frame.test.ts',
        'src/path/lb/maglev.test.ts',
        'src/path/plane.ts',
        'src/wire/ebpf.test-kit.ts'
      ],
      rules: { 'unicorn/no-new-array': 'off' }
    },
    { files: ['src/base/template/parse.ts'], rules: { 'unicorn/no-thenable': 'off' } },
    {
      files: [
        'src/cluster/leases/random-history.test-kit.ts',
        'src/cluster/tables/membership.ts',
        'src/cluster/tables/scenario.test-kit.ts',
        'src/cluster/tables/tables.ts',
        'src/cluster/mesh/transport.node.test.ts',
        'src/kernel/io/memory-port.test.ts'
      ],
      rules: { 'unicorn/no-useless-spread': 'off' }
    }
  ]
} satisfies OxlintConfig
