name: Bug report
description: tapmesh does not do what the manual describes
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Do not report a vulnerability here. SECURITY.md describes how to report one privately.
  - type: textarea
    id: steps
    attributes:
      label: Steps to reproduce
      description: The commands, with any settings or stack files that they need.
    validations:
      required: true
  - type: textarea
    id: result
    attributes:
      label: Expected and actual result
      description: Include the exact error message.
    validations:
      required: true
  - type: textarea
    id: environment
    attributes:
      label: Versions
      description: The output of `tapmesh --version`, `uname -srm` and, in a cluster, `tapmesh node ls`.
      render: text
    validations:
      required: true
  - type: textarea
    id: diagnostics
    attributes:
      label: Diagnostics
      description: >-
        Paste the output of `tapmesh doctor`, or attach the archive from `tapmesh report`. Review it first: it contains
        hostnames, addresses and service names.
