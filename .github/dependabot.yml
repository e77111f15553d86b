version: 2
updates:
  - package-ecosystem: gomod
    directories: [/, /packaging/tool]
    schedule:
      interval: weekly
    groups:
      go-modules:
        update-types: [minor, patch]
    ignore:
      # Upgraded by hand, with the list of traps in bootstrap/components/README.md.
      - dependency-name: github.com/redpanda-data/benthos/v4

  - package-ecosystem: npm
    directory: /plugins/contract/example/node
    schedule:
      interval: monthly

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
