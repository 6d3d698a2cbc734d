# `npm run generate` writes src/lib/proto/generated from proto/. The options keep messages plain objects with numbers.
version: v2
clean: true
inputs:
  - directory: proto
plugins:
  - local: protoc-gen-ts_proto
    out: src/lib/proto/generated
    opt:
      - annotateFilesWithVersion=false
      - enumsAsLiterals=true
      - env=node
      - exportCommonSymbols=false
      - importSuffix=.js
      - outputJsonMethods=false
      - outputServices=generic-definitions
      - unrecognizedEnum=false
      - useExactTypes=false
      - useJsTypeOverride=true
      - useReadonlyTypes=true
