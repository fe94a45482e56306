# A tag creates a draft release with archives, packages, the Helm chart, checksums, SBOMs and signed provenance.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write
  id-token: write
  attestations: write

jobs:
  qualify:
    uses: ./.github/workflows/qualify.yml
    permissions:
      contents: read

  release:
    needs: qualify
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version: "1.27.x"
          check-latest: true
      - uses: anchore/sbom-action/download-syft@v0
      - name: Check that the tag matches the chart
        run: test "v$(bash deploy/packaging/version.sh)" = "$GITHUB_REF_NAME"
      - run: make dist-release
      - name: Add the chart and SBOMs
        run: |
          helm package --destination dist deploy/helm/outbox-relay
          cd dist
          for archive in *.tar.gz *.zip; do syft "$archive" -o "spdx-json=$archive.sbom.json"; done
          sha256sum outbox-relay* >SHA256SUMS
      - uses: actions/attest-build-provenance@v3
        with:
          subject-checksums: dist/SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --prerelease=${{ contains(github.ref_name, '-') }} --notes "See CHANGELOG.md." dist/*
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}
