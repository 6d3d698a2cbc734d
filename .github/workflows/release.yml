# A tag vVERSION builds and publishes a release. A run by hand only builds. See "Make a release" in docs/reference/compatibility.md.
name: Release

on:
  push:
    tags: ['v[0-9]*']
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - name: Compare the tag with the version
        if: github.event_name == 'push'
        run: |
          version=$(node -p 'require("./package.json").version')
          if [[ $GITHUB_REF_NAME != "v$version" || $version == *-dev ]]; then
            echo "::error::The tag is $GITHUB_REF_NAME, and package.json has $version. They must agree, without -dev."
            exit 1
          fi
      - run: npm pack
      - uses: ./.github/actions/audit
      - uses: actions/upload-artifact@v5
        with:
          name: package
          path: logboom-*.tgz
          if-no-files-found: error

  # Each architecture has its own machine, so its native packages are run and not only copied.
  image:
    needs: package
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 40
    env:
      ARCH: ${{ matrix.arch }}
    steps:
      - uses: actions/checkout@v5
      - uses: actions/setup-node@v5
        with:
          node-version: 24
      - run: bash scripts/test-install.sh
      - run: docker build --tag "logboom:$ARCH" .
      - name: Append and query in the image
        run: |
          docker run --detach --name node "logboom:$ARCH"
          trap 'docker logs node; docker rm --force node' EXIT
          timeout 120 sh -c 'until docker exec node node /opt/logboom/docker/health-check.cjs /readyz; do sleep 1; done'
          echo hello | docker exec --interactive node logboom append trial
          docker exec node logboom search trial hello
          docker exec node logboom sql 'SELECT line FROM trial' | grep hello
      - run: docker save "logboom:$ARCH" | gzip >"logboom-image-$ARCH.tar.gz"
      - uses: actions/upload-artifact@v5
        with:
          name: image-${{ matrix.arch }}
          path: logboom-image-*.tar.gz
          if-no-files-found: error

  publish:
    if: github.event_name == 'push'
    needs: [package, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          merge-multiple: true
      - name: Push the images under one tag
        if: vars.IMAGE_REPOSITORY != ''
        env:
          IMAGE_REPOSITORY: ${{ vars.IMAGE_REPOSITORY }}
          IMAGE_USER: ${{ vars.IMAGE_USER }}
          IMAGE_PASSWORD: ${{ secrets.IMAGE_PASSWORD }}
        run: |
          image=$IMAGE_REPOSITORY:${GITHUB_REF_NAME#v}
          docker login "${IMAGE_REPOSITORY%%/*}" --username "$IMAGE_USER" --password-stdin <<<"$IMAGE_PASSWORD"
          for arch in amd64 arm64; do
            docker load --input "logboom-image-$arch.tar.gz"
            docker tag "logboom:$arch" "$image-$arch"
            docker push "$image-$arch"
          done
          docker buildx imagetools create --tag "$image" "$image-amd64" "$image-arm64"
      - name: Attach the files to a release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum logboom-* >SHA256SUMS
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'CHANGELOG.md lists the changes.' logboom-* SHA256SUMS
