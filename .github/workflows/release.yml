# A tag creates a draft release with archives, packages, checksums and SBOMs, and the image that the Helm chart names.
name: release
on:
  push:
    tags: ["v*"]
permissions:
  contents: write

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
      - uses: actions/setup-go@v5
        with:
          go-version: "1.26.x"
          check-latest: true
      - uses: anchore/sbom-action/download-syft@v0
      - name: Check that the tag matches the chart
        run: test "v$(bash deploy/packaging/version.sh)" = "$GITHUB_REF_NAME"
      - run: make dist PLATFORMS="$(echo {linux,darwin,windows}/{amd64,arm64})"
      - name: Add the source archive and SBOMs
        run: |
          git archive -o "dist/outbox-relay-${GITHUB_REF_NAME#v}.tar.gz" HEAD
          cd dist
          for archive in *.tar.gz *.zip; do syft "$archive" -o "spdx-json=$archive.sbom.json"; done
          sha256sum outbox-relay* >SHA256SUMS
      - run: gh release create "$GITHUB_REF_NAME" --draft --prerelease=${{ contains(github.ref_name, '-') }} --notes "See CHANGELOG.md." dist/*
        env:
          GITHUB_TOKEN: ${{ secrets.GITHUB_TOKEN }}

  image:
    needs: release
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v4
      - uses: docker/setup-buildx-action@v3
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ secrets.GITHUB_TOKEN }}
      - uses: docker/metadata-action@v5
        id: meta
        with:
          images: ghcr.io/${{ github.repository }}
          tags: type=semver,pattern={{version}} # v1.0.0 is 1.0.0
      - uses: docker/build-push-action@v6
        with:
          platforms: linux/amd64,linux/arm64
          build-args: VERSION=${{ steps.meta.outputs.version }}
          tags: ${{ steps.meta.outputs.tags }}
          labels: ${{ steps.meta.outputs.labels }}
          sbom: true
          push: true
