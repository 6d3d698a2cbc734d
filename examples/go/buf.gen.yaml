# `npx buf generate` writes gen/. The .proto files name no Go package, so this file does.
version: v2
managed:
  enabled: true
  override:
    - file_option: go_package_prefix
      value: example.com/logboom/gen
inputs:
  - directory: ../../proto
    paths: [../../proto/logboom/v1/streams.proto, ../../proto/logboom/v1/topics.proto]
plugins:
  - local: [go, tool, protoc-gen-go]
    out: gen
    opt: paths=source_relative
  - local: [go, tool, protoc-gen-go-grpc]
    out: gen
    opt: paths=source_relative
