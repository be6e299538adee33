name: Feature request
description: Propose a new command, option or behavior
labels: [enhancement]
body:
  - type: textarea
    id: problem
    attributes:
      label: Problem
      description: What do you need to do, and what prevents it today?
    validations:
      required: true
  - type: textarea
    id: proposal
    attributes:
      label: Proposal
      description: Show the command or setting as you would use it. If Docker has an equivalent, name it.
  - type: textarea
    id: workaround
    attributes:
      label: Workarounds that you tried
