# Builds the packages, the image and the chart of a tag, and attaches them to a draft release (CONTRIBUTING.md).
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      # The image takes its libraries from this system.
      image: node:26-bookworm
      # The tests create namespaces and mount file systems.
      options: --privileged --init
    env:
      DEBIAN_FRONTEND: noninteractive
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      # The folder belongs to the runner's user, and git rejects the repository of another user.
      - run: chown -R root:root .
      - name: Check that the tag names the version
        run: |
          version=v$(node -p 'require("./package.json").version')
          [ "$GITHUB_REF_NAME" = "$version" ] || { echo "the tag is $GITHUB_REF_NAME, but package.json has $version" >&2; exit 1; }
      - run: |
          apt-get -qq update
          apt-get -qq -y upgrade
          apt-get -qq -y install binutils-aarch64-linux-gnu qemu-user-static
      - run: npm audit --package-lock-only --audit-level=moderate
      # .ci/run installs the S3 server and Kubernetes with it.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none
          micromamba-binary-path: /usr/local/bin/micromamba
      - run: .ci/run release
      # The build is reproducible, so this makes the tested packages again, beside those for arm64.
      - run: scripts/install-arm64.sh && npm run package -- --arm64
      - run: scripts/test/packages.sh arm64
      - uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
        with:
          name: packages
          path: |
            dist/release/*
            !dist/release/*-image

  publish:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
    env:
      GH_TOKEN: ${{ github.token }}
      IMAGE_REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
    steps:
      - uses: actions/checkout@d23441a48e516b6c34aea4fa41551a30e30af803 # v6.1.0
        with:
          persist-credentials: false
      - uses: actions/download-artifact@3e5f45b2cfb9172054b4087a40e8e0b5a5461e7c # v8.0.1
        with:
          name: packages
          path: release
      - name: Pack the chart
        run: |
          version=${GITHUB_REF_NAME#v}
          # The released chart names the image that is pushed below.
          if [ -n "$IMAGE_REPOSITORY" ]; then
            sed -i "s|^  repository: localhost/walnut$|  repository: $IMAGE_REPOSITORY|" packaging/chart/walnut/values.yaml
            grep -qxF "  repository: $IMAGE_REPOSITORY" packaging/chart/walnut/values.yaml
          fi
          helm lint --strict packaging/chart/walnut
          # Helm's name for the file is that of the npm tarball.
          helm package packaging/chart/walnut --version "$version" --app-version "$version" --destination chart
          mv "chart/walnut-$version.tgz" "release/walnut-$version-chart.tgz"
          cd release && sha256sum "walnut-$version-chart.tgz" >>SHA256SUMS
      - name: Push the image
        if: vars.IMAGE_REPOSITORY != ''
        run: |
          version=${GITHUB_REF_NAME#v}
          skopeo login --username "$GITHUB_ACTOR" --password-stdin "${IMAGE_REPOSITORY%%/*}" <<<"$GH_TOKEN"
          skopeo copy --all "oci-archive:release/walnut-$version-image.tar" "docker://$IMAGE_REPOSITORY:$version"
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes "See CHANGELOG.md." release/*
