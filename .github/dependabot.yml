version: 2
updates:
  - package-ecosystem: npm
    directory: /
    schedule:
      interval: monthly
    # Dependencies are pinned exactly.
    versioning-strategy: increase
    groups:
      # The packages include this Node, which must have the same version on both architectures.
      node:
        patterns: ['node-linux-*', '@types/node']
      development:
        dependency-type: development
        update-types: [minor, patch]
    ignore:
      # A new major version of Node needs the review that CONTRIBUTING.md describes.
      - dependency-name: 'node-linux-*'
        update-types: ['version-update:semver-major']
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ['*']
