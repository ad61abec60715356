name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: node:26-bookworm
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      # The emulator builds the code cache of the arm64 executables, and binutils strips them.
      - run: apt-get update && apt-get install -y --no-install-recommends binutils-aarch64-linux-gnu qemu-user libstdc++6-arm64-cross libatomic1-arm64-cross
      - run: git config --global --add safe.directory "*"
      - run: npm ci --ignore-scripts
      - run: npm run release -- "$GITHUB_REF_NAME"
        env:
          DEBFULLNAME: ${{ vars.DEBFULLNAME }}
          DEBEMAIL: ${{ vars.DEBEMAIL }}
      - uses: actions/upload-artifact@v7
        with:
          name: release
          path: build/release
          compression-level: 0
          if-no-files-found: error

  # A separate job, so that no dependency runs with the right to write.
  draft:
    needs: build
    runs-on: ubuntu-24.04
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          name: release
      - run: sha256sum --check SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" ./* --draft --verify-tag --notes "See CHANGELOG.md and docs/operating/upgrading.md."
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
