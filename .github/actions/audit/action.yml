name: Audit
description: Fails if a library in the bill of materials of the built checkout has a known vulnerability.
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        init-shell: none
    - shell: bash
      run: |
        micromamba create --yes --quiet --prefix "$RUNNER_TEMP/osv" --channel conda-forge osv-scanner=2.2.2
        "$RUNNER_TEMP/osv/bin/osv-scanner" scan source --config .config/osv-scanner.toml --lockfile dist/bundles/logboom.cdx.json
