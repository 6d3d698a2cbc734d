name: Toolchains
description: Installs what scripts/ci-services.mjs needs to build and fetch the third-party programs of .ci/services.
runs:
  using: composite
  steps:
    - shell: bash
      run: |
        git config --global --add safe.directory "$GITHUB_WORKSPACE"
        apt-get update -qq
        apt-get install -y -qq --no-install-recommends python3-venv python3-pip
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        cache: false
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
