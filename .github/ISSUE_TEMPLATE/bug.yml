name: Bug report
description: Frond gives a wrong result, or differs from nats-server.
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, as SECURITY.md describes. Remove passwords, tokens and keys from whatever you paste.
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `frond --version`, the platform, and how you installed Frond.
    validations:
      required: true
  - type: dropdown
    id: hub
    attributes:
      label: Kind of hub
      options:
        - One Frond
        - A Frond cluster
        - One nats-server
        - A nats-server cluster or super-cluster
        - A hosted NATS service
        - No hub
    validations:
      required: true
  - type: textarea
    id: report
    attributes:
      label: What happened
      description: The steps, the result that you expected, and the result that you got. Give the hub's version if it matters.
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of frond doctor
      description: Run `frond doctor -c FILE` with the server's configuration.
      render: text
