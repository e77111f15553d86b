name: Bug report
description: Something does not work as the manual describes.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: >-
        This report is public. Remove passwords, keys and message contents from what you paste.
        Report vulnerabilities privately, with "Report a vulnerability" on the Security tab.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the steps that reproduce it, if you know them.
    validations:
      required: true
  - type: dropdown
    id: impact
    attributes:
      label: Was a guarantee broken?
      multiple: true
      options:
        - A message was lost
        - A message was duplicated
        - A message was changed
        - Two nodes worked at the same time
        - No node worked
  - type: input
    id: version
    attributes:
      label: Version
      description: The output of `bootstrap -version`. In the packages the program is called `understudy`.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: Status of each node
      description: The output of `bootstrap status -o json` on every node. If no node starts, that of `bootstrap -configcheck bootstrap.properties`.
      render: json
    validations:
      required: true
  - type: textarea
    id: configuration
    attributes:
      label: Configuration
      description: "`bootstrap.properties` and the affected workflow of `adapter.yaml`."
      render: text
  - type: textarea
    id: logs
    attributes:
      label: Logs
      description: The log of each node from a minute before the problem. After a takeover, also the output of `bootstrap takeovers -o json`.
      render: text
