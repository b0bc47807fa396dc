version: 2
updates:
  - package-ecosystem: npm
    # The second has the Node inside the executable.
    directories: [/, /toolchain/runtime]
    schedule:
      interval: weekly
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      # The major versions of Node follow SECURITY.md.
      - dependency-name: "node-linux-*"
        update-types: ["version-update:semver-major"]
      - dependency-name: "@types/node"
        update-types: ["version-update:semver-major"]
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    groups:
      actions:
        patterns: ["*"]
