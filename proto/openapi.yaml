openapi: 3.1.0
info:
  title: Logboom HTTP API
  version: '1'
  license: { name: Apache-2.0, identifier: Apache-2.0 }
  description: >-
    Records, search, SQL, topics, groups, exports, agents and the status of a Logboom cluster. Any node serves any request. Later versions
    may add fields to responses. The same port serves OTLP and Loki's API, which their own specifications describe.
servers:
  - url: /
security:
  - bearer: []
  - basic: []
  - {}
paths:
  /v1/topics/{topic}/records:
    parameters:
      - $ref: '#/components/parameters/topic'
    post:
      operationId: appendRecords
      summary: Append plain lines or JSON Lines
      description: >-
        Responds when the accepted records are durable on a quorum. Creates a missing topic if the token allows it. A chunked
        request without a producer that stays open for some seconds is stored while it arrives, as with PUT.
      parameters: &appendParameters
        - name: format
          in: query
          description: By default `json` if a field is named or Content-Type is a JSON type, otherwise `lines`.
          schema: { type: string, enum: [lines, json] }
        - name: message_field
          in: query
          description: >-
            The field that becomes the value; the other fields become attributes. Without it the object is stored whole. Nested
            fields are named with dots. Given a comma-separated list, the first field that a record has is used.
          schema: { type: string }
        - name: time_field
          in: query
          description: The field that becomes the timestamp. Given a list, the first field that a record has is used.
          schema: { type: string }
        - name: time
          in: query
          description: >-
            `auto` finds each record's time in its text or its usual fields. `dmy`, `mdy` and `ymd` also give the order of numeric
            dates. The default is the topic's setting, which `none` turns off.
          schema: { type: string, enum: [auto, dmy, mdy, ymd, none] }
        - name: time_zone
          in: query
          description: The zone of times that name none, such as `Europe/Berlin` or `+05:30`. By default the topic's, or UTC.
          schema: { type: string }
        - name: records_field
          in: query
          description: The field whose array holds the records, such as `Records`. The fields beside it are not stored.
          schema: { type: string }
        - name: binary
          in: query
          description: Splits the body at line feeds without checking that it is text, unpacking a file or converting it.
          schema: { type: boolean, default: false }
        - name: label_fields
          in: query
          description: Comma-separated fields that become labels.
          schema: { type: string }
        - name: key_field
          in: query
          description: The field whose value chooses the shard. Given a list, the first field that a record has is used.
          schema: { type: string }
        - name: label
          in: query
          description: A label of every record, as KEY=VALUE.
          schema: { type: array, items: { type: string } }
        - name: key
          in: query
          description: Chooses the shard of the records that have no key field.
          schema: { type: string }
        - name: producer_id
          in: query
          description: With record_number, makes it safe to send the same request again.
          schema: { type: string }
        - name: producer_epoch
          in: query
          description: A higher epoch of a producer fences the lower ones.
          schema: { type: integer, minimum: 0, default: 0 }
        - name: record_number
          in: query
          description: The producer's sequence number of the first record. Start at 0, then use `next_record_number` of the last response.
          schema: { type: integer, minimum: 0 }
      requestBody: &appendBody
        description: May be compressed with gzip, deflate or zstd (Content-Encoding).
        content:
          text/plain:
            schema: { type: string }
          application/x-ndjson:
            schema: { type: string }
          application/json:
            schema:
              oneOf:
                - type: object
                - { type: array, items: { type: object } }
      responses: &appendResponses
        '200':
          description: The accepted records are durable. Others may have been rejected.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/AppendResult' }
        '400':
          description: The request is invalid, or all of its records are.
          content:
            application/json:
              schema:
                type: object
                required: [error]
                properties:
                  error: { $ref: '#/components/schemas/Error' }
                  accepted: { type: integer }
                  rejected: { type: integer }
                  problems: { type: array, items: { $ref: '#/components/schemas/Problem' } }
                  repeated: { type: integer }
                  next_record_number: { type: integer }
                  hints: { type: array, items: { type: string } }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    put:
      operationId: streamRecords
      summary: Append a body of any length while it arrives
      description: >-
        This is what `app | curl -T - URL` sends. It appends, so sending it again stores the records again. The facts `accepted` and
        `lines` of an error say how much is stored. With a producer or deflate it needs Content-Length, and is treated as a POST.
      parameters: *appendParameters
      requestBody: *appendBody
      responses: *appendResponses
    get:
      operationId: readRecords
      summary: Read a page of records, or follow the topic
      description: >-
        The shards are merged by append time. At most one of since, since_unix_ms, last, from_seq and page_token sets the start.
        By default a page starts at the oldest record (with reverse, at the newest), and follow returns only new records.
      parameters:
        - name: since
          in: query
          description: A time with a zone (`2026-01-31T12:00:00Z`), or how long ago (`10m`). It is compared with the append time.
          schema: { type: string }
        - { name: since_unix_ms, in: query, schema: { type: integer, format: int64, minimum: 0 } }
        - { name: last, in: query, description: Start at the last N records., schema: { type: integer, minimum: 0 } }
        - name: from_seq
          in: query
          description: Start at this seq. Requires `shard` if the topic has several.
          schema: { type: integer, format: int64, minimum: 0 }
        - { name: page_token, in: query, description: From an earlier HTTP or gRPC response., schema: { type: string } }
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 10000, default: 1000 } }
        - { name: reverse, in: query, description: Newest first., schema: { type: boolean, default: false } }
        - name: follow
          in: query
          description: 'Streams new records, like `Accept: text/event-stream`. Cannot be combined with limit or reverse.'
          schema: { type: boolean, default: false }
        - name: Last-Event-ID
          in: header
          description: When following, the id of the last event. It overrides the start parameters.
          schema: { type: string }
        - name: archive
          in: query
          description: Reads the files of this export, with the same page tokens. Cannot be combined with follow or stale.
          schema: { type: string }
        - $ref: '#/components/parameters/shard'
        - $ref: '#/components/parameters/readFormat'
        - $ref: '#/components/parameters/stale'
      responses:
        '200':
          description: The records.
          content:
            application/json:
              schema:
                type: object
                required: [records, next_page_token, more]
                properties:
                  records: { type: array, items: { $ref: '#/components/schemas/Record' } }
                  next_page_token: { type: string, description: On the last page it continues with later appends. }
                  more: { type: boolean, description: False when every shard was read to its end. }
                  filtered:
                    {
                      type: boolean,
                      description: 'With archive: the export holds only the records that matched its filter.',
                    }
                  has_earlier_topic:
                    type: boolean
                    description: 'With archive: the export also has files of an earlier topic of this name, which only SQL reads.'
            text/plain:
              schema:
                type: string
                description: Each value and a line feed. A page has the headers X-Logboom-Next-Page-Token and X-Logboom-More.
            text/event-stream:
              schema:
                type: string
                description: >-
                  The data of an event is an object with `records`, and its id is a page token. The last event, of the type
                  `failure`, has a Failure as its data.
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/topics/{topic}/context:
    parameters:
      - $ref: '#/components/parameters/topic'
    get:
      operationId: getContext
      summary: Read the records around one record of a shard
      description: A topic of several shards needs `shard`.
      parameters:
        - { name: seq, in: query, required: true, schema: { type: integer, format: int64, minimum: 0 } }
        - { name: before, in: query, schema: { type: integer, minimum: 0, maximum: 5000, default: 10 } }
        - { name: after, in: query, schema: { type: integer, minimum: 0, maximum: 5000, default: 10 } }
        - name: same_producer
          in: query
          description: Return only records from the same producer.
          schema: { type: boolean, default: false }
        - $ref: '#/components/parameters/shard'
        - $ref: '#/components/parameters/readFormat'
        - $ref: '#/components/parameters/stale'
      responses:
        '200':
          description: The records, oldest first, including the requested one.
          content:
            application/json:
              schema:
                type: object
                required: [records, before_count, after_count, more_before, more_after]
                properties:
                  records: { type: array, items: { $ref: '#/components/schemas/Record' } }
                  before_count: { type: integer }
                  after_count: { type: integer }
                  more_before: { type: boolean }
                  more_after: { type: boolean }
            text/plain:
              schema:
                type: string
                description: Each value and a line feed. The other fields are headers, such as X-Logboom-Before-Count.
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/query:
    get:
      operationId: query
      summary: Run a LogQL query, or follow one
      description: >-
        A log query finds hits from since (inclusive) to until (exclusive), ordered by event time, topic, shard and seq. A metric
        query is evaluated at until, or with a step at since, since + step and so on.
      parameters: &queryParameters
        - { name: query, in: query, description: 'The LogQL query. Required.', schema: { type: string } }
        - $ref: '#/components/parameters/topics'
        - $ref: '#/components/parameters/since'
        - $ref: '#/components/parameters/sinceUnixNanos'
        - $ref: '#/components/parameters/until'
        - $ref: '#/components/parameters/untilUnixNanos'
        - $ref: '#/components/parameters/allowPartial'
        - $ref: '#/components/parameters/staleQuery'
        - { name: step, in: query, description: 'A duration such as `30s`. It needs since.', schema: { type: string } }
        - name: limit
          in: query
          description: Maximum hits per page, up to the setting query.hits.
          schema: { type: integer, minimum: 1, default: 100 }
        - { name: reverse, in: query, description: Newest first., schema: { type: boolean, default: false } }
        - name: page_token
          in: query
          description: Continues a query. Send the same query, topics, times and reverse as before.
          schema: { type: string }
        - name: budget
          in: query
          description: >-
            A duration such as `1s`, after which the page ends with the hits so far, `searched` and a token. A sum of
            count_over_time or bytes_over_time then has pages too, whose values add up.
          schema: { type: string }
        - name: follow
          in: query
          description: 'Streams hits in new records, like `Accept: text/event-stream`. Only query, topic, format and tail_token apply.'
          schema: { type: boolean, default: false }
        - name: tail_token
          in: query
          description: Where follow starts, as a page's tail_token or an event's id. By default it returns only new records.
          schema: { type: string }
        - { name: Last-Event-ID, in: header, description: Overrides tail_token., schema: { type: string } }
        - $ref: '#/components/parameters/readFormat'
      responses:
        '200': { $ref: '#/components/responses/QueryResult' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: postQuery
      summary: Run a LogQL query that is too long for a URL
      parameters: *queryParameters
      requestBody:
        description: Any of the parameters, in place of the URL. At most 256 KiB.
        content:
          application/json:
            schema: { type: object }
          application/x-www-form-urlencoded:
            schema: { type: object }
      responses:
        '200': { $ref: '#/components/responses/QueryResult' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/query/sources:
    get:
      operationId: listSources
      summary: List the label sets that have records, with counts
      parameters:
        - { name: selector, in: query, description: 'Such as `{app="web"}`.', schema: { type: string } }
        - $ref: '#/components/parameters/topics'
        - $ref: '#/components/parameters/since'
        - $ref: '#/components/parameters/sinceUnixNanos'
        - $ref: '#/components/parameters/until'
        - $ref: '#/components/parameters/untilUnixNanos'
        - $ref: '#/components/parameters/allowPartial'
        - $ref: '#/components/parameters/staleQuery'
        - name: by
          in: query
          description: Comma-separated labels to group the sources by.
          schema: { type: string }
        - name: names_only
          in: query
          description: Return label_names instead of sources.
          schema: { type: boolean, default: false }
        - name: limit
          in: query
          description: Up to the setting query.sources, which is also the default.
          schema: { type: integer, minimum: 1 }
      responses:
        '200':
          description: The sources, in ascending order.
          content:
            application/json:
              schema:
                type: object
                required: [truncated, gaps, stats]
                properties:
                  sources:
                    type: array
                    items:
                      type: object
                      required: [labels, records, bytes]
                      properties:
                        labels: { $ref: '#/components/schemas/Labels' }
                        records: { type: integer, format: int64 }
                        bytes: { type: integer, format: int64 }
                  label_names: { type: array, items: { type: string } }
                  truncated: { type: boolean, description: There are more than the limit. }
                  gaps: { $ref: '#/components/schemas/Gaps' }
                  staleness: { $ref: '#/components/schemas/Staleness' }
                  stats: { $ref: '#/components/schemas/QueryStats' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/query/patterns:
    get:
      operationId: findPatterns
      summary: Fold the hits of a log query into patterns, or find those that have changed
      parameters: &patternParameters
        - { name: query, in: query, description: A log query., schema: { type: string, default: '{}' } }
        - $ref: '#/components/parameters/topics'
        - $ref: '#/components/parameters/since'
        - $ref: '#/components/parameters/sinceUnixNanos'
        - $ref: '#/components/parameters/until'
        - $ref: '#/components/parameters/untilUnixNanos'
        - $ref: '#/components/parameters/allowPartial'
        - $ref: '#/components/parameters/staleQuery'
        - name: step
          in: query
          description: Of the trends, such as `30s`. The answer has a multiple of it if there would be too many steps.
          schema: { type: string }
        - name: compare
          in: query
          description: A duration. Answers only what is new, gone or surging against that much time before `since`.
          schema: { type: string }
        - name: by_level
          in: query
          description: A pattern comes once for each level that its lines have.
          schema: { type: boolean, default: false }
        - name: each
          in: query
          description: Return records instead of patterns. Refused beyond the setting query.patternRecords.
          schema: { type: boolean, default: false }
      responses:
        '200': { $ref: '#/components/responses/Patterns' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: postFindPatterns
      summary: Find the patterns of a query that is too long for a URL
      parameters: *patternParameters
      requestBody:
        description: Any of the parameters, in place of the URL. At most 256 KiB.
        content:
          application/json:
            schema: { type: object }
          application/x-www-form-urlencoded:
            schema: { type: object }
      responses:
        '200': { $ref: '#/components/responses/Patterns' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/query/compile:
    get:
      operationId: compileSearch
      summary: Compile a search to LogQL
      parameters: &compileSearchParameters
        - {
            name: search,
            in: query,
            description: 'A search such as `timeout status>=500`, or LogQL.',
            schema: { type: string },
          }
      responses:
        '200': { $ref: '#/components/responses/CompiledSearch' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: postCompileSearch
      summary: The same for a search that is too long for a URL
      parameters: *compileSearchParameters
      requestBody:
        description: Any of the parameters, in place of the URL. At most 256 KiB.
        content:
          application/json:
            schema: { type: object }
          application/x-www-form-urlencoded:
            schema: { type: object }
      responses:
        '200': { $ref: '#/components/responses/CompiledSearch' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/query/why-empty:
    get:
      operationId: explainEmptySearch
      summary: Find out why a search has no hits
      parameters: &explainEmptySearchParameters
        - {
            name: search,
            in: query,
            description: 'A search such as `timeout status>=500`, or LogQL.',
            schema: { type: string },
          }
        - name: known_empty
          in: query
          description: The caller has searched the whole range without a hit, so that search is not repeated.
          schema: { type: boolean, default: false }
        - name: filter
          in: query
          description: Stages of LogQL that were added to the search, such as `| host="web-1"`.
          schema: { type: array, items: { type: string } }
        - $ref: '#/components/parameters/topics'
        - $ref: '#/components/parameters/since'
        - $ref: '#/components/parameters/sinceUnixNanos'
        - $ref: '#/components/parameters/until'
        - $ref: '#/components/parameters/untilUnixNanos'
        - $ref: '#/components/parameters/allowPartial'
        - $ref: '#/components/parameters/staleQuery'
      responses:
        '200': { $ref: '#/components/responses/EmptySearch' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: postExplainEmptySearch
      summary: The same for a search that is too long for a URL
      parameters: *explainEmptySearchParameters
      requestBody:
        description: Any of the parameters, in place of the URL. At most 256 KiB.
        content:
          application/json:
            schema: { type: object }
          application/x-www-form-urlencoded:
            schema: { type: object }
      responses:
        '200': { $ref: '#/components/responses/EmptySearch' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/query/context:
    get:
      operationId: getSourceContext
      summary: Read the lines around a hit from the same source
      description: The source of a record is its label set; among records without labels, its producer.
      parameters:
        - { name: topic, in: query, required: true, schema: { type: string } }
        - { name: shard, in: query, required: true, schema: { type: integer, minimum: 0, maximum: 255 } }
        - { name: seq, in: query, required: true, schema: { type: integer, format: int64, minimum: 0 } }
        - { name: before, in: query, schema: { type: integer, minimum: 0, maximum: 5000, default: 10 } }
        - { name: after, in: query, schema: { type: integer, minimum: 0, maximum: 5000, default: 10 } }
        - $ref: '#/components/parameters/staleQuery'
        - $ref: '#/components/parameters/readFormat'
      responses:
        '200':
          description: Ascending by seq, including the requested record.
          content:
            application/json:
              schema:
                type: object
                required: [hits, truncated]
                properties:
                  hits: { type: array, items: { $ref: '#/components/schemas/Hit' } }
                  truncated: { type: boolean, description: The search for neighbours stopped at query.contextBytes. }
                  staleness: { $ref: '#/components/schemas/Staleness' }
            text/plain:
              schema: { type: string, description: 'Each line and a line feed, with the header X-Logboom-Truncated.' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/sql:
    post:
      operationId: executeSql
      summary: Run one SQL statement over topics and archives
      description: >-
        The result streams. A failure after its first 256 KiB is written as a last line with a Failure, and the connection is then cut
        off. Closing the connection cancels the statement.
      parameters:
        - name: format
          in: query
          description: In `csv`, text that a spreadsheet would take for a formula gets an apostrophe in front. In `raw_csv` it does not.
          schema: { type: string, enum: [json, jsonl, csv, raw_csv], default: json }
        - name: allow_partial
          in: query
          description: Records that were deleted meanwhile, or that an archive lacks, are listed in `gaps` and are no error. Only with json.
          schema: { type: boolean, default: false }
        - $ref: '#/components/parameters/staleQuery'
        - name: progress
          in: query
          description: >-
            Lines such as `{"progress":{"records_done":5,"records_total":9}}` precede the result while the statement runs. After one of
            them the status is 200, and the last line is the result or a Failure. Only with json.
          schema: { type: boolean, default: false }
        - name: no_pushdown
          in: query
          description: Reads every record, without the search index. The answer is the same.
          schema: { type: boolean, default: false }
      requestBody:
        required: true
        description: The statement as plain text or in a JSON object, regardless of Content-Type. At most 256 KiB.
        content:
          text/plain:
            schema: { type: string }
          application/json:
            schema:
              type: object
              required: [statement]
              properties:
                statement: { type: string }
                parameters:
                  type: array
                  description: For $1, $2 ... A string becomes whatever type the statement needs in its place.
                  maxItems: 1000
                  items: { type: [string, number, boolean, 'null'] }
      responses:
        '200':
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [columns, rows, gaps, stats]
                properties:
                  columns:
                    type: array
                    items:
                      type: object
                      required: [name, type]
                      properties:
                        name: { type: string }
                        type: { type: string, description: As DuckDB names it. }
                  notices:
                    type: array
                    description: What a reader must know, such as the filter of an archive. The header X-Logboom-Notice has it too.
                    items: { type: string }
                  rows: { type: array, items: { type: object, description: Keyed by column name. } }
                  gaps: { $ref: '#/components/schemas/Gaps' }
                  staleness: { $ref: '#/components/schemas/Staleness' }
                  stats:
                    type: object
                    description: The message SqlStats of sql.proto, which explains its fields.
                    properties:
                      rows: { type: integer, format: int64 }
                      shards: { type: integer }
                      records_skipped: { type: integer, format: int64 }
                      records_aggregated: { type: integer, format: int64 }
                      records_scanned: { type: integer, format: int64 }
                      bytes_scanned: { type: integer, format: int64 }
                      elapsed_ms: { type: number }
                      remote_requests: { type: integer, format: int64 }
                      remote_bytes: { type: integer, format: int64 }
                      cached_bytes: { type: integer, format: int64 }
            application/x-ndjson:
              schema: { type: string, description: One row on each line. }
            text/csv:
              schema: { type: string, description: 'RFC 4180, with a header.' }
        '429': { $ref: '#/components/responses/Retry' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/topics:
    get:
      operationId: listTopics
      summary: List the topics that the token may access, by name
      parameters:
        - { name: prefix, in: query, schema: { type: string } }
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 100 } }
        - { name: page_token, in: query, schema: { type: string } }
        - $ref: '#/components/parameters/staleQuery'
      responses:
        '200':
          description: A page of topics.
          content:
            application/json:
              schema:
                type: object
                required: [topics, next_page_token]
                properties:
                  topics: { type: array, items: { $ref: '#/components/schemas/Topic' } }
                  staleness: { $ref: '#/components/schemas/Staleness' }
                  next_page_token: { type: string, description: Empty after the last page. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: createTopic
      summary: Create a topic
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              properties:
                name: { type: string }
                shards: { type: integer, minimum: 1, maximum: 256, default: 1 }
                retention_age_ms: { type: integer, minimum: 0 }
                retention_bytes: { type: integer, minimum: 0 }
                index_disabled: { type: boolean, description: Build no search index. Needs feature level 2. }
                time: { type: string, enum: [auto, dmy, mdy, ymd, ''], description: Find the event time in lines. }
                time_zone: { type: string, description: The zone of event times that name none. }
                local_age_ms: { $ref: '#/components/schemas/LocalAge' }
                local_bytes: { $ref: '#/components/schemas/LocalBytes' }
                rate_limit: { $ref: '#/components/schemas/RateLimit' }
                protected: { type: boolean, description: Refuse deletion and shorter retention. }
                keep_all: { type: boolean, description: Keep every record and refuse a retention. }
                if_not_exists:
                  { type: boolean, description: Return an existing topic even if its configuration differs. }
      responses:
        '200': { $ref: '#/components/responses/Topic', description: The topic already existed. }
        '201': { $ref: '#/components/responses/Topic' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/topics/{topic}:
    parameters:
      - $ref: '#/components/parameters/topic'
    get:
      operationId: getTopic
      summary: Describe a topic and its shards
      parameters:
        - $ref: '#/components/parameters/staleQuery'
      responses:
        '200': { $ref: '#/components/responses/Topic' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    patch:
      operationId: updateTopic
      summary: Add shards, change the retention or the local limits, or switch the search index
      requestBody:
        required: true
        description: Fields that are left out stay as they are.
        content:
          application/json:
            schema:
              type: object
              properties:
                shards: { type: integer, minimum: 1, maximum: 256, description: Cannot be reduced. }
                retention_age_ms: { type: integer, minimum: 0 }
                retention_bytes: { type: integer, minimum: 0 }
                index_disabled: { type: boolean, description: Build no search index. Needs feature level 2. }
                time: { type: string, enum: [auto, dmy, mdy, ymd, ''], description: Find the event time in lines. }
                time_zone: { type: string, description: The zone of event times that name none. }
                local_age_ms: { $ref: '#/components/schemas/LocalAge' }
                local_bytes: { $ref: '#/components/schemas/LocalBytes' }
                rate_limit: { $ref: '#/components/schemas/RateLimit' }
                protected: { type: boolean, description: Refuse deletion and shorter retention. }
                keep_all: { type: boolean, description: Keep every record and refuse a retention. }
      responses:
        '200': { $ref: '#/components/responses/Topic' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: deleteTopic
      summary: Delete a topic with its records
      parameters:
        - name: expected_epoch
          in: query
          description: Delete only if the first shard has this epoch.
          schema: { type: integer }
      responses:
        '204': { description: The topic is deleted. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/groups:
    get:
      operationId: listGroups
      summary: List the consumer groups of the topics that the token may see, by name
      parameters:
        - { name: topic, in: query, description: Filter by topic., schema: { type: string } }
        - {
            name: with_lag,
            in: query,
            description: Also compute each group's lag.,
            schema: { type: boolean, default: false },
          }
        - { name: limit, in: query, schema: { type: integer, minimum: 1, maximum: 1000, default: 100 } }
        - { name: page_token, in: query, schema: { type: string } }
      responses:
        '200':
          description: A page of groups.
          content:
            application/json:
              schema:
                type: object
                required: [groups, next_page_token]
                properties:
                  groups: { type: array, items: { $ref: '#/components/schemas/Group' } }
                  next_page_token: { type: string, description: Empty after the last page. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/groups/{name}:
    parameters:
      - { name: name, in: path, required: true, schema: { type: string } }
    get:
      operationId: describeGroup
      summary: Describe a consumer group, with its members and the lag of each shard
      responses:
        '200':
          description: The group.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/Group' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/whoami:
    get:
      operationId: whoAmI
      summary: Describe the caller
      responses:
        '200':
          description: The message WhoAmIResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/tokens:
    get:
      operationId: listTokens
      summary: List tokens
      responses:
        '200':
          description: The message ListTokensResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: createToken
      summary: Create a token in the cluster
      requestBody:
        required: true
        content:
          application/json:
            schema: { type: object, description: The message CreateTokenRequest of access.proto. }
      responses:
        '200':
          description: The message CreateTokenResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: revokeToken
      summary: Revoke a token
      parameters:
        - { name: name, in: query, required: true, description: The name., schema: { type: string } }
      responses:
        '200':
          description: The message RevokeTokenResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/roles:
    get:
      operationId: listRoles
      summary: List roles
      responses:
        '200':
          description: The message ListRolesResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: setRole
      summary: Create or replace a role
      requestBody:
        required: true
        content:
          application/json:
            schema: { type: object, description: The message AccessRole of access.proto. }
      responses:
        '200':
          description: The message SetRoleResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: deleteRole
      summary: Delete a role
      parameters:
        - { name: name, in: query, required: true, description: The name., schema: { type: string } }
      responses:
        '200':
          description: The message DeleteRoleResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/users:
    get:
      operationId: listUsers
      summary: List the users who have signed in
      responses:
        '200':
          description: The message ListUsersResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: removeUser
      summary: Sign a user out and stop their rules
      parameters:
        - { name: name, in: query, required: true, description: The name., schema: { type: string } }
      responses:
        '200':
          description: The message RemoveUserResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/users/sign-ins:
    delete:
      operationId: signOutUser
      summary: End the sign-ins of a user
      parameters:
        - { name: name, in: query, required: true, description: The name., schema: { type: string } }
      responses:
        '200':
          description: The message SignOutUserResponse of access.proto.
          content:
            application/json:
              schema: { type: object }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/owned:
    get:
      operationId: listOwned
      summary: List the owners of rules, exports, dashboards and saved searches
      responses:
        '200':
          description: All of them.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/OwnedList' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: changeOwner
      summary: Give what one owner has to another
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The message ChangeOwnerRequest of owners.proto, which explains its fields.
              required: [owner]
              properties:
                owner: { type: string }
                new_owner: { type: string }
                kind: { type: string }
                name: { type: string }
      responses:
        '200':
          description: What was given.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/OwnedList' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/views:
    get:
      operationId: listViews
      summary: List dashboards and saved searches, without their panels
      responses:
        '200':
          description: Those that the token may see.
          content:
            application/json:
              schema:
                type: object
                required: [views]
                properties:
                  views: { type: array, items: { $ref: '#/components/schemas/ViewStatus' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: applyViews
      summary: Store dashboards and saved searches, all or none
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The message ApplyViewsRequest of dashboards.proto, which explains its fields. At most 256 KiB.
              required: [views]
              properties:
                views: { type: array, items: { $ref: '#/components/schemas/SavedView' } }
                from_file: { type: boolean, default: false }
                force: { type: boolean, default: false }
                dry_run: { type: boolean, default: false }
      responses:
        '200':
          description: What has changed.
          content:
            application/json:
              schema:
                type: object
                required: [changes]
                properties:
                  changes: { type: array, items: { $ref: '#/components/schemas/ViewChange' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/view:
    get:
      operationId: getView
      summary: Get a dashboard or a saved search
      parameters:
        - {
            name: kind,
            in: query,
            required: true,
            description: Its kind.,
            schema: { type: string, enum: [dashboard, search] },
          }
        - { name: name, in: query, required: true, description: Its name., schema: { type: string } }
        - { name: with_earlier, in: query, description: Add its earlier versions., schema: { type: boolean } }
      responses:
        '200':
          description: The view with its panels.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/ViewWithEarlier' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: deleteView
      summary: Delete a dashboard or a saved search
      parameters:
        - {
            name: kind,
            in: query,
            required: true,
            description: Its kind.,
            schema: { type: string, enum: [dashboard, search] },
          }
        - { name: name, in: query, required: true, description: Its name., schema: { type: string } }
        - { name: version, in: query, description: The version that it must still have., schema: { type: string } }
      responses:
        '204': { description: It is deleted. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/rules:
    get:
      operationId: listRuleGroups
      summary: List the groups of alerting rules, with the state of each rule
      parameters:
        - { name: namespace, in: query, description: Filter by namespace., schema: { type: string } }
        - { name: group, in: query, description: Filter by group., schema: { type: string } }
        - { name: rule, in: query, description: Filter by the name of a rule., schema: { type: string } }
        - { name: without_alerts, in: query, description: Count the alerts as hidden., schema: { type: boolean } }
      responses:
        '200':
          description: The groups that the token may see, and the receivers.
          content:
            application/json:
              schema:
                type: object
                required: [groups, receivers, hidden_receivers]
                properties:
                  groups: { type: array, items: { $ref: '#/components/schemas/RuleGroupStatus' } }
                  receivers: { type: array, items: { $ref: '#/components/schemas/ReceiverStatus' } }
                  hidden_receivers: { type: integer, description: Those that the token may not see. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: applyRuleGroups
      summary: Store groups of alerting rules, all or none
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The message ApplyRuleGroupsRequest of alerts.proto, which explains its fields.
              required: [namespace, groups]
              properties:
                namespace: { type: string }
                groups: { type: array, items: { $ref: '#/components/schemas/RuleGroup' } }
                replace: { type: boolean, default: false }
                dry_run: { type: boolean, default: false }
      responses:
        '200':
          description: What has changed.
          content:
            application/json:
              schema:
                type: object
                required: [changes]
                properties:
                  changes: { type: array, items: { $ref: '#/components/schemas/RuleGroupChange' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: deleteRuleGroups
      summary: Delete a group of alerting rules, or a namespace
      parameters:
        - { name: namespace, in: query, required: true, description: The namespace., schema: { type: string } }
        - { name: group, in: query, description: By default all of its groups., schema: { type: string } }
      responses:
        '200':
          description: The names of the deleted groups.
          content:
            application/json:
              schema:
                type: object
                required: [groups]
                properties:
                  groups: { type: array, items: { type: string } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/rules/test:
    post:
      operationId: testRule
      summary: Say when a rule would have fired
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The message TestRuleRequest of alerts.proto. The group has one rule.
              required: [group, start_unix_ms]
              properties:
                namespace: { type: string }
                group: { $ref: '#/components/schemas/RuleGroup' }
                start_unix_ms: { type: integer, format: int64 }
                end_unix_ms: { type: integer, format: int64 }
      responses:
        '200':
          description: The message TestRuleResponse of alerts.proto.
          content:
            application/json:
              schema:
                type: object
                required: [firings, total]
                properties:
                  firings: { type: array, items: { $ref: '#/components/schemas/Alert' } }
                  series: { type: array, items: { type: object }, description: The messages RecordedSeries. }
                  total: { type: integer }
                  step_ms: { type: integer, format: int64 }
                  kind: { type: string, enum: [metric, log] }
                  warnings: { type: array, items: { type: string } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/alerts:
    get:
      operationId: listAlerts
      summary: List the pending and firing alerts, the newest first
      parameters:
        - { name: namespace, in: query, description: Filter by namespace., schema: { type: string } }
        - { name: group, in: query, description: Filter by group., schema: { type: string } }
        - { name: rule, in: query, description: Filter by the name of a rule., schema: { type: string } }
        - { name: fingerprint, in: query, description: Filter by fingerprint., schema: { type: string } }
        - { name: with_lines, in: query, description: Read the text of the samples., schema: { type: boolean } }
      responses:
        '200':
          description: The alerts that the token may see.
          content:
            application/json:
              schema:
                type: object
                required: [alerts]
                properties:
                  alerts: { type: array, items: { $ref: '#/components/schemas/Alert' } }
                  hidden_alerts: { type: integer }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/silences:
    post:
      operationId: silenceAlerts
      summary: Hold back the notifications of a rule, or of one of its alerts
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The message SilenceAlertsRequest of alerts.proto, which explains its fields.
              required: [namespace, group, rule, duration_ms]
              properties:
                namespace: { type: string }
                group: { type: string }
                rule: { type: string }
                fingerprint: { type: string }
                duration_ms: { type: integer, format: int64 }
      responses:
        '200':
          description: The silence.
          content:
            application/json:
              schema:
                type: object
                required: [silence]
                properties:
                  silence: { $ref: '#/components/schemas/Silence' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: endSilence
      summary: End a silence early
      parameters:
        - { name: namespace, in: query, required: true, description: The namespace., schema: { type: string } }
        - { name: group, in: query, required: true, description: The group., schema: { type: string } }
        - { name: rule, in: query, required: true, description: The name of the rule., schema: { type: string } }
        - { name: fingerprint, in: query, description: If one alert was silenced., schema: { type: string } }
      responses:
        '200':
          description: Whether the silence was in force.
          content:
            application/json:
              schema:
                type: object
                required: [ended]
                properties:
                  ended: { type: boolean }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/erasures:
    get:
      operationId: listErasures
      summary: List the erasures, oldest first
      parameters:
        - { name: id, in: query, description: Only this one., schema: { type: string } }
      responses:
        '200':
          description: The erasures that the token may see.
          content:
            application/json:
              schema:
                type: object
                required: [erasures]
                properties:
                  erasures: { type: array, items: { $ref: '#/components/schemas/Erasure' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: erase
      summary: Erase the records that a log query finds
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The fields of EraseRequest in erasures.proto, which explains them. The times are those of /v1/query.
              properties:
                query: { type: string }
                topics: { type: array, items: { type: string } }
                since: { type: string }
                since_unix_nanos: { type: string }
                until: { type: string }
                until_unix_nanos: { type: string }
                allow_missing_topics: { type: boolean, default: false }
                dry_run: { type: boolean, default: false }
                scope_token: { type: string }
                purge_only: { type: boolean, default: false }
      responses:
        '200': { $ref: '#/components/responses/Erased' }
        '201': { $ref: '#/components/responses/Erased' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/exports:
    get:
      operationId: listExports
      summary: List the exports, by name
      parameters:
        - { name: topic, in: query, description: Filter by topic., schema: { type: string } }
      responses:
        '200':
          description: The exports of the topics that the token may see.
          content:
            application/json:
              schema:
                type: object
                required: [exports]
                properties:
                  exports: { type: array, items: { $ref: '#/components/schemas/Export' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: createExport
      summary: Create an export
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: The fields of ExportDefinition and CreateExportRequest in exports.proto, which explains them.
              required: [name, topic, location]
              properties:
                name: { type: string }
                topic: { type: string }
                location: { type: string, description: At or below an entry of the setting export.allowedLocations. }
                format: { type: string, enum: [parquet, csv, json], default: parquet }
                compression: { type: string, enum: [none, gzip, snappy, zstd] }
                filter: { type: string }
                columns: { type: array, items: { type: string } }
                raw_csv: { type: boolean, default: false }
                file_bytes: { type: integer, minimum: 0 }
                file_age_ms: { type: integer, minimum: 0 }
                partition_by: { type: string, enum: [hour, day], default: hour }
                hold_bytes: { type: integer, format: int64, minimum: 0 }
                from_newest: { type: boolean, default: false }
                adopt: { type: boolean, default: false }
      responses:
        '201': { $ref: '#/components/responses/Export' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/exports/{name}:
    parameters:
      - $ref: '#/components/parameters/export'
    get:
      operationId: describeExport
      summary: Describe an export and its shards
      responses:
        '200': { $ref: '#/components/responses/Export' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: deleteExport
      summary: Delete an export; its files stay
      responses:
        '204': { description: The export is deleted. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/exports/{name}/pause:
    parameters:
      - $ref: '#/components/parameters/export'
    post:
      operationId: pauseExport
      summary: Pause an export
      responses:
        '200': { $ref: '#/components/responses/Export' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/exports/{name}/resume:
    parameters:
      - $ref: '#/components/parameters/export'
    post:
      operationId: resumeExport
      summary: Resume a paused export
      responses:
        '200': { $ref: '#/components/responses/Export' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/exports/{name}/flush:
    parameters:
      - $ref: '#/components/parameters/export'
    post:
      operationId: flushExport
      summary: Export all pending records, and wait until they are written
      responses:
        '200': { $ref: '#/components/responses/Export' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/agents:
    get:
      operationId: listAgents
      summary: List the centrally managed agents, by group and id
      parameters:
        - { name: group, in: query, description: Filter by agent group., schema: { type: string } }
        - { name: page_token, in: query, schema: { type: string } }
      responses:
        '200':
          description: A page of agents.
          content:
            application/json:
              schema:
                type: object
                required: [agents, next_page_token]
                properties:
                  agents: { type: array, items: { $ref: '#/components/schemas/Agent' } }
                  next_page_token: { type: string, description: Empty after the last page. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/pipelines:
    get:
      operationId: listPipelines
      summary: List the newest version of each central pipeline, by name
      parameters:
        - { name: group, in: query, description: Filter by agent group., schema: { type: string } }
      responses:
        '200':
          description: The pipelines that are not deleted.
          content:
            application/json:
              schema:
                type: object
                required: [pipelines]
                properties:
                  pipelines: { type: array, items: { $ref: '#/components/schemas/Pipeline' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: applyPipelines
      summary: Create or change pipelines, all or none
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [pipelines]
              properties:
                pipelines:
                  type: array
                  minItems: 1
                  maxItems: 100
                  items:
                    type: object
                    description: A pipeline as in an agent's configuration, with the groups whose agents are to run it.
                    required: [name, topic, groups]
                    additionalProperties: true
                    properties:
                      name: { type: string }
                      topic: { type: string }
                      groups: { type: array, items: { type: string } }
                dry_run: { type: boolean, default: false, description: 'Validate without storing.' }
      responses:
        '200':
          description: The newest version of each, in the order of the request.
          content:
            application/json:
              schema:
                type: object
                required: [pipelines]
                properties:
                  pipelines: { type: array, items: { $ref: '#/components/schemas/Pipeline' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/pipelines/{name}:
    parameters:
      - { name: name, in: path, required: true, schema: { type: string } }
    get:
      operationId: getPipeline
      summary: List the versions of a pipeline
      responses:
        '200':
          description: The retained versions, newest first.
          content:
            application/json:
              schema:
                type: object
                required: [versions]
                properties:
                  versions: { type: array, items: { $ref: '#/components/schemas/Pipeline' } }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    delete:
      operationId: deletePipeline
      summary: Stop a pipeline on all agents; a rollback brings it back
      responses:
        '204': { description: The pipeline is deleted. }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/pipelines/{name}/rollback:
    parameters:
      - { name: name, in: path, required: true, schema: { type: string } }
    post:
      operationId: rollbackPipeline
      summary: Store an earlier version again, as the newest
      parameters:
        - { name: version, in: query, description: By default the one before the newest., schema: { type: integer } }
      responses:
        '200':
          description: The newest version.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/Pipeline' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/parse:
    post:
      operationId: parseSample
      summary: Show the records that an agent would make of sample lines; nothing is stored
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              description: At most 256 KiB.
              required: [sample]
              properties:
                sample: { type: string }
                multiline: { type: [string, array, object], description: As in a pipeline. }
                parser: { type: [string, object], description: 'As in a pipeline, but no module.' }
                time: { type: [string, object], description: As in a pipeline. }
      responses:
        '200':
          description: The first 200 records, or about 1 MiB of them.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/ParsedSample' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/cluster:
    get:
      operationId: getCluster
      summary: Nodes, partitions, and what is wrong with them
      responses:
        '200':
          description: Returned even when the cluster has problems, which `findings` lists.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/Cluster' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/topics/{topic}/retention-forecast:
    parameters:
      - $ref: '#/components/parameters/topic'
    get:
      operationId: forecastRetention
      summary: Count the records that a retention would delete now
      description: A limit that is left out is the topic's own, and 0 is no limit. Nothing is changed.
      parameters:
        - { name: age, in: query, description: A duration such as 7d., schema: { type: string } }
        - { name: bytes, in: query, description: A size for each shard such as 10GiB., schema: { type: string } }
      responses:
        '200':
          description: The limits as numbers, and either the count or why there is none. Counting needs the right to read.
          content:
            application/json:
              schema:
                type: object
                required: [retention_age_ms, retention_bytes]
                properties:
                  retention_age_ms: { type: integer, format: int64 }
                  retention_bytes: { type: integer, format: int64 }
                  deletes:
                    type: object
                    required: [records, is_estimate]
                    properties:
                      records: { type: integer, format: int64 }
                      is_estimate: { type: boolean }
                  problem: { type: string }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/snapshots:
    get:
      operationId: listSnapshots
      summary: List the snapshots of a partition
      parameters:
        - { name: partition, in: query, required: true, schema: { type: integer, minimum: 0 } }
      responses:
        '200':
          description: The fields are those of ListSnapshotsResponse.
          content:
            application/json:
              schema:
                type: object
                required: [snapshots, repository_id, recoverable_ms]
                properties:
                  snapshots:
                    type: array
                    items:
                      type: object
                      properties:
                        manifest: { type: string }
                        lsn: { type: integer, format: int64 }
                        term: { type: integer, format: int64 }
                        archived: { type: boolean }
                        created_unix_ms: { type: integer, format: int64 }
                  repository_id: { type: string }
                  recoverable_ms: { type: integer, format: int64 }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
    post:
      operationId: createSnapshot
      summary: Take a snapshot of a partition
      parameters:
        - { name: partition, in: query, required: true, schema: { type: integer, minimum: 0 } }
      responses:
        '200':
          description: The snapshot is archived.
          content:
            application/json:
              schema:
                type: object
                required: [archived_lsn, manifest]
                properties:
                  archived_lsn: { type: integer, format: int64 }
                  manifest: { type: string }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/growth:
    get:
      operationId: getGrowth
      summary: The topics and sources that grow fastest
      responses:
        '200':
          description: Has only the topics on which the token has a permission, and the sources of those that it may read.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/Growth' }
        '503': { $ref: '#/components/responses/Retry' }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/sign-in:
    get:
      operationId: getSignIn
      summary: Whether people can sign in with an identity provider
      security: []
      responses:
        '200':
          description: Sign-in is enabled by oidc.issuer.
          content:
            application/json:
              schema: { type: object, required: [enabled], properties: { enabled: { type: boolean } } }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/sign-in/callback:
    get:
      operationId: returnFromProvider
      summary: The redirect URI
      security: []
      responses:
        '303':
          description: Passes the provider's response to the console.
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/sign-in/start:
    post:
      operationId: startSignIn
      summary: Begin a sign-in
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/SignInStep' }
      responses:
        '200':
          description: The provider's page to open.
          content:
            application/json:
              schema:
                { type: object, required: [url], properties: { url: { type: string }, flow_token: { type: string } } }
        4XX: { $ref: '#/components/responses/Refusal' }
        '503': { $ref: '#/components/responses/Retry' }
  /v1/sign-in/finish:
    post:
      operationId: finishSignIn
      summary: Exchange the provider's response for a token
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/SignInStep' }
      responses:
        '200':
          description: The person has signed in.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/SignIn' }
        4XX: { $ref: '#/components/responses/Refusal' }
        '503': { $ref: '#/components/responses/Retry' }
  /v1/sign-in/renew:
    post:
      operationId: renewSignIn
      summary: Get a sign-in's current token
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/SignInStep' }
      responses:
        '200':
          description: The token is new if half of the last one's life was over.
          content:
            application/json:
              schema: { $ref: '#/components/schemas/SignIn' }
        4XX: { $ref: '#/components/responses/Refusal' }
        '503': { $ref: '#/components/responses/Retry' }
  /v1/sign-in/end:
    post:
      operationId: endSignIn
      summary: Sign out
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema: { $ref: '#/components/schemas/SignInStep' }
      responses:
        '200':
          description: The sign-in and its tokens have ended.
          content:
            application/json:
              schema: { type: object }
        4XX: { $ref: '#/components/responses/Refusal' }
        '503': { $ref: '#/components/responses/Retry' }
  /v1/console:
    get:
      operationId: getConsoleSettings
      summary: The node's settings for the console
      responses:
        '200':
          description: Any token may read them.
          content:
            application/json:
              schema:
                type: object
                required: [trace_url]
                properties:
                  trace_url: { type: string, description: The setting api.traceUrl. }
        4XX: { $ref: '#/components/responses/Refusal' }
  /v1/openapi.json:
    get:
      operationId: getOpenApi
      summary: Get this OpenAPI document
      security: []
      responses:
        '200':
          description: An OpenAPI 3.1 document.
          content:
            application/json:
              schema: { type: object }
        4XX: { $ref: '#/components/responses/Refusal' }
components:
  securitySchemes:
    bearer: { type: http, scheme: bearer }
    basic: { type: http, scheme: basic, description: The token is the password; the user name is ignored. }
  parameters:
    topic:
      name: topic
      in: path
      required: true
      description: A `/` in the name is written `%2F`.
      schema: { type: string }
    export: { name: name, in: path, required: true, schema: { type: string } }
    shard:
      name: shard
      in: query
      description: Only this shard.
      schema: { type: integer, minimum: 0, maximum: 255 }
    readFormat:
      name: format
      in: query
      schema: { type: string, enum: [json, lines], default: json }
    stale:
      name: stale
      in: query
      description: Read from any replica, even without a leader. The newest records may be missing.
      schema: { type: boolean, default: false }
    topics:
      name: topic
      in: query
      description: Only these topics. By default all that the token may read.
      schema: { type: array, items: { type: string } }
    since:
      name: since
      in: query
      description: A time (`2026-01-31T12:00:00.5Z`), or how long ago (`10m`). It is compared with the event time.
      schema: { type: string }
    sinceUnixNanos: { name: since_unix_nanos, in: query, description: Alternative to since., schema: { type: string } }
    until: { name: until, in: query, description: Same format as since., schema: { type: string } }
    untilUnixNanos: { name: until_unix_nanos, in: query, description: Alternative to until., schema: { type: string } }
    staleQuery:
      name: stale
      in: query
      description: >-
        Answer at once from this node's replicas, even without a majority. Implies allow_partial. The response has a Staleness
        in the header X-Logboom-Staleness, and a JSON object also in the field `staleness`.
      schema: { type: boolean, default: false }
    allowPartial:
      name: allow_partial
      in: query
      description: A shard that cannot be searched becomes a gap, and does not fail the request.
      schema: { type: boolean, default: false }
  responses:
    Erased:
      description: What a dry run has found (200), or what is hidden now (201).
      content:
        application/json:
          schema:
            type: object
            required: [topics, samples]
            properties:
              erasure: { $ref: '#/components/schemas/Erasure' }
              records: { type: integer }
              topics: { type: array, items: { $ref: '#/components/schemas/ErasedTopic' } }
              scope_token: { type: string }
              remains:
                type: array
                description: Of a dry run. Sentences that name the snapshots of replicated states which the erasure would leave.
                items: { type: string }
              missing_topics:
                type: array
                description: The names and patterns that fit no topic that was searched. They may be mistyped.
                items: { type: string }
              others:
                type: object
                description: The records that stay, though a search for the query's text finds them.
                properties:
                  records: { type: integer }
                  is_incomplete: { type: boolean }
              samples:
                type: array
                items:
                  type: object
                  properties:
                    topic: { type: string }
                    shard: { type: integer }
                    seq: { type: integer }
                    time_unix_nanos: { type: string }
                    value: { type: string }
    CompiledSearch:
      description: The LogQL for /v1/query. The fields after `query` are filled only in the mode `search`.
      content:
        application/json:
          schema:
            type: object
            required: [mode, query, words, fields, parses_lines]
            properties:
              mode: { type: string, enum: [search, logql, metric] }
              query: { type: string }
              words: { type: array, items: { type: string }, description: The texts to highlight. }
              fields: { type: array, items: { type: string } }
              parses_lines: { type: boolean }
              other_meanings:
                type: array
                description: What else the search may mean. The message OtherMeaning of query.proto describes the fields.
                items:
                  type: object
                  required: [message, search, missed_query]
                  properties:
                    message: { type: string }
                    search: { type: string }
                    missed_query: { type: string }
    EmptySearch:
      description: The message ExplainEmptySearchResponse of query.proto describes the fields.
      content:
        application/json:
          schema:
            type: object
            required: [cause, message, term, term_start, term_end, filter_index, suggestion, nearest_time]
            properties:
              cause: { type: string, enum: [term, filter, time_range, no_records, unknown] }
              message: { type: string }
              term: { type: string }
              term_start: { type: integer }
              term_end: { type: integer }
              filter_index: { type: integer }
              suggestion: { type: string }
              nearest_time: { type: string }
    Patterns:
      description: The most frequent first; in a comparison, the likeliest cause.
      content:
        application/json:
          schema:
            type: object
            required: [summary, gaps, stats]
            properties:
              patterns: { type: array, items: { $ref: '#/components/schemas/Pattern' } }
              records:
                type: array
                items:
                  type: object
                  required: [topic, shard, seq, pattern]
                  properties:
                    topic: { type: string }
                    shard: { type: integer }
                    seq: { type: integer, format: int64 }
                    pattern: { type: string }
              summary:
                type: object
                required: [records, records_read, sampled, start_unix_ms, step_ms, records_before, compared_ms]
                properties:
                  records: { type: integer, format: int64, description: The hits in the range. }
                  records_read: { type: integer, description: 'Of records and records_before, those that were read.' }
                  sampled: { type: boolean, description: 'Counts are estimates, and a rare pattern may be missing.' }
                  start_unix_ms: { type: integer, format: int64, description: Where the first step begins. }
                  step_ms: { type: integer, format: int64 }
                  records_before: { type: integer, format: int64 }
                  compared_ms:
                    type: integer
                    format: int64
                    description: The part of `compare` in which the topics had begun. With 0, nothing was compared.
              gaps: { $ref: '#/components/schemas/Gaps' }
              staleness: { $ref: '#/components/schemas/Staleness' }
              stats: { $ref: '#/components/schemas/QueryStats' }
    QueryResult:
      description: The hits and the tokens of a log query, or the series of a metric query.
      content:
        application/json:
          schema:
            type: object
            required: [type, gaps, stats]
            properties:
              type: { type: string, enum: [hits, matrix, vector, scalar] }
              hits: { type: array, items: { $ref: '#/components/schemas/Hit' } }
              series: { type: array, items: { $ref: '#/components/schemas/Series' } }
              next_page_token: { type: string, description: Empty after the last page. }
              tail_token:
                { type: string, description: Start follow here to get exactly the records appended after the query. }
              searched:
                type: object
                description: How far the pages with a budget have got together.
                required: [share]
                properties:
                  share: { type: number, description: An estimate from 0 to 1. }
                  time_unix_nanos:
                    type: string
                    description: The result is complete before this time, or with reverse and for counts after it.
              gaps: { $ref: '#/components/schemas/Gaps' }
              staleness: { $ref: '#/components/schemas/Staleness' }
              stats: { $ref: '#/components/schemas/QueryStats' }
        text/plain:
          schema:
            type: string
            description: >-
              Each line and a line feed. A page has the headers X-Logboom-Next-Page-Token, X-Logboom-Tail-Token and
              X-Logboom-Gaps, the number of its gaps. A budget adds X-Logboom-Searched-Share and
              X-Logboom-Searched-Time-Unix-Nanos.
        text/event-stream:
          schema:
            type: string
            description: >-
              The data of an event is an object with `hits` and `gaps`, and its id is a tail token. The last event, of the type
              `failure`, has a Failure as its data.
    Topic:
      description: The topic.
      content:
        application/json:
          schema: { $ref: '#/components/schemas/Topic' }
    Export:
      description: The export.
      content:
        application/json:
          schema: { $ref: '#/components/schemas/Export' }
    Refusal:
      description: Sending the same request again does not help.
      content:
        application/json:
          schema: { $ref: '#/components/schemas/Failure' }
    Retry:
      description: Overload, an election, a shutdown or a full disk. Send the request again, to this node or another.
      headers:
        Retry-After:
          description: Seconds.
          schema: { type: integer }
      content:
        application/json:
          schema: { $ref: '#/components/schemas/Failure' }
  schemas:
    SignInStep:
      type: object
      description: A request with Origin sends and gets flow_token and renewal_token only as cookies.
      required: [console_url]
      properties:
        console_url: { type: string, description: One of oidc.consoleUrls. }
        port: { type: integer, description: For start. The loopback port that awaits the response. }
        flow_token: { type: string, description: For finish. }
        response: { type: string, description: For finish. The query with which the provider returned. }
        renewal_token: { type: string, description: For renew and end. }
    SignIn:
      type: object
      required: [name, roles, token, renew_in_ms, expires_in_ms, ends_in_ms]
      properties:
        name: { type: string }
        roles: { type: array, items: { type: string } }
        token: { type: string }
        renew_in_ms: { type: integer }
        expires_in_ms: { type: integer }
        ends_in_ms: { type: integer }
        renewal_token: { type: string, description: Replaces the last one. Using that a minute later ends the sign-in. }
        cluster:
          type: object
          description: Where a command may use the sign-in. Only finish sends it.
          properties:
            addresses: { type: array, items: { type: string } }
            console_urls: { type: array, items: { type: string } }
            tls: { type: boolean }
    Failure:
      type: object
      required: [error]
      properties:
        error: { $ref: '#/components/schemas/Error' }
    Error:
      type: object
      required: [reason, message, retryable, facts]
      properties:
        reason: { type: string, description: One of docs/reference/errors.md. }
        message: { type: string }
        retryable: { type: boolean }
        facts: { type: object, additionalProperties: { type: string } }
    Record:
      type: object
      required: [shard, seq, time]
      properties:
        shard: { type: integer }
        seq: { type: integer, format: int64 }
        time: { type: string, description: 'The append time, in RFC 3339.' }
        value: { type: string, description: Present for valid UTF-8. }
        value_base64: { type: string, description: Present for other bytes. }
        erased: { type: boolean, description: 'Present for an erased record, whose value is empty.' }
        lost: { type: boolean, description: 'Present, with `erased`, for a record of which no copy was left.' }
        timestamp_unix_nanos: { type: string, description: "The sender's own time, as a decimal number." }
        labels: { $ref: '#/components/schemas/Attributes' }
        attributes: { $ref: '#/components/schemas/Attributes' }
        producer:
          type: object
          required: [id, epoch, record_number]
          properties:
            id: { type: string }
            epoch: { type: integer, format: int64 }
            record_number: { type: integer, format: int64 }
    Attributes:
      type: object
      description: A key that a record has more than once has the list of its values.
      additionalProperties:
        oneOf:
          - type: string
          - { type: array, items: { type: string } }
    ErasedTopic:
      type: object
      required: [topic]
      properties:
        topic: { type: string }
        records: { type: integer }
    Erasure:
      type: object
      description: erasures.proto explains the fields.
      required: [id, state]
      properties:
        id: { type: string }
        state: { type: string, enum: [hiding, removing, done, interrupted] }
        waits_for: { type: string }
        token: { type: string }
        asked_unix_ms: { type: integer }
        finished_unix_ms: { type: integer }
        records: { type: integer }
        topics: { type: array, items: { $ref: '#/components/schemas/ErasedTopic' } }
        start_unix_nanos: { type: string }
        end_unix_nanos: { type: string }
        remains: { type: array, items: { type: string } }
        exports:
          type: array
          items:
            type: object
            properties:
              name: { type: string }
              location: { type: string }
              files: { type: array, items: { type: string } }
              problem: { type: string }
    Hit:
      type: object
      required: [topic, shard, seq, time, time_unix_nanos, labels]
      properties:
        topic: { type: string }
        shard: { type: integer }
        seq: { type: integer, format: int64 }
        time: { type: string, description: 'The event time, in RFC 3339 with nanoseconds.' }
        time_unix_nanos: { type: string }
        line: { type: string, description: Present for valid UTF-8. }
        line_base64: { type: string, description: Present for other bytes. }
        labels: { $ref: '#/components/schemas/Labels' }
        attributes: { $ref: '#/components/schemas/Labels' }
        parsed: { $ref: '#/components/schemas/Labels' }
    Labels:
      type: object
      description: Keyed by their LogQL names.
      additionalProperties: { type: string }
    Series:
      type: object
      required: [labels, times_unix_ms, values]
      properties:
        labels: { $ref: '#/components/schemas/Labels' }
        times_unix_ms: { type: array, items: { type: integer, format: int64 } }
        values:
          type: array
          description: One for each time.
          items:
            oneOf:
              - type: number
              - { type: string, enum: [NaN, Infinity, -Infinity] }
    Pattern:
      type: object
      required: [pattern, filter, count, level, trend, example]
      properties:
        pattern: { type: string, description: '`<_>` stands for what varies.' }
        filter: { type: string, description: Stages to append to the query. They find all lines of the pattern. }
        count: { type: integer, format: int64 }
        level: { type: string, description: The detected_level that most of its lines have. }
        trend: { type: array, items: { type: integer, format: int64 }, description: The count in each step. }
        example: { type: string }
        change: { type: string, enum: [new, gone, surging], description: This and the rest only with `compare`. }
        count_before: { type: integer, format: int64 }
        expected: { type: number, description: What count would be at the usual rate of the time before. }
        labels:
          type: array
          description: Labels that most of its lines have, and most other lines do not.
          items:
            type: object
            required: [name, value, share]
            properties:
              name: { type: string }
              value: { type: string }
              share: { type: number }
    Staleness:
      type: object
      description: The message Staleness of streams.proto, which explains its fields.
      required: [node_id, missing_partitions, unapplied_entries]
      properties:
        node_id: { type: integer }
        max_age_ms: { type: integer, format: int64, description: Absent if the age is unknown. }
        missing_partitions: { type: array, items: { type: integer } }
        unapplied_entries: { type: integer, format: int64 }
    Gaps:
      type: array
      description: Records that the answer lacks. It is complete when there is no gap.
      items:
        type: object
        description: The message Gap of query.proto.
        required: [topic, shard, reason, message, from_seq, to_seq]
        properties:
          topic: { type: string }
          shard: { type: integer }
          reason: { type: string }
          message: { type: string }
          from_seq: { type: integer, format: int64 }
          to_seq: { type: integer, format: int64 }
    QueryStats:
      type: object
      description: The message QueryStats of query.proto, which explains its fields.
      properties:
        shards: { type: integer, format: int64 }
        blocks_skipped: { type: integer, format: int64 }
        blocks_counted: { type: integer, format: int64 }
        blocks_scanned: { type: integer, format: int64 }
        records_scanned: { type: integer, format: int64 }
        blocks_unfiltered: { type: integer, format: int64 }
        records_unindexed: { type: integer, format: int64 }
        bytes_scanned: { type: integer, format: int64 }
        records_done: { type: integer, format: int64 }
        records_total: { type: integer, format: int64 }
        elapsed_ms: { type: number }
        remote_requests: { type: integer, format: int64 }
        remote_bytes: { type: integer, format: int64 }
        cached_bytes: { type: integer, format: int64 }
    AppendResult:
      type: object
      required: [accepted, rejected, problems]
      properties:
        accepted: { type: integer }
        rejected: { type: integer }
        problems:
          type: array
          description: Details of the first ten rejected records.
          items: { $ref: '#/components/schemas/Problem' }
        repeated:
          { type: integer, description: 'With a producer: how many of the accepted records were stored before.' }
        next_record_number: { type: integer, description: 'With a producer: the record_number of its next request.' }
        marked: { type: integer, description: How many of the accepted records have a mark. Left out when none has. }
        marks:
          type: array
          description: Details of the first ten marked records.
          items:
            type: object
            required: [kind, message]
            properties:
              kind: { type: string, enum: [syntax, time, size, route] }
              message: { type: string }
              line: { type: integer }
        hints:
          type: array
          description: Advice for a person, such as a parameter that suits the body. Left out when there is none.
          items: { type: string }
    Problem:
      type: object
      required: [reason, message]
      properties:
        reason: { type: string }
        message: { type: string }
        line: { type: integer, description: 'Where in the body the record begins, from 1.' }
    Topic:
      type: object
      required: [name, config, shard_count, shards]
      properties:
        name: { type: string }
        config: { $ref: '#/components/schemas/Config' }
        shard_count: { type: integer }
        shards: { type: array, items: { $ref: '#/components/schemas/Shard' } }
        deleting: { type: boolean }
    Config:
      type: object
      description: Applies to each shard. A retention of 0 means no limit.
      required: [retention_age_ms, retention_bytes]
      properties:
        retention_age_ms: { type: integer }
        retention_bytes: { type: integer }
        index_disabled: { type: boolean, description: Build no search index. }
        time: { type: string, enum: [auto, dmy, mdy, ymd, ''], description: Find the event time in lines. }
        time_zone: { type: string, description: The zone of event times that name none. }
        local_age_ms: { $ref: '#/components/schemas/LocalAge' }
        local_bytes: { $ref: '#/components/schemas/LocalBytes' }
        rate_limit: { $ref: '#/components/schemas/RateLimit' }
        protected: { type: boolean, description: Refuse deletion and shorter retention. }
        keep_all: { type: boolean, description: Keep every record and refuse a retention. }
        kafka_configs: { type: string, description: The configs that Kafka clients read back. }
    LocalAge:
      type: integer
      minimum: 0
      description: >-
        Older history leaves the disks, and the snapshot repository has its only copy. 0 sets no limit, and a new topic without it gets the
        server's default. Needs a repository and feature level 3.
    RateLimit:
      type: integer
      minimum: 0
      description: The bytes a second that senders may append to the whole topic, before compression. 0 sets no limit.
    LocalBytes:
      type: integer
      minimum: 0
      description: The same for the oldest history while a shard takes more than this on a disk.
    Shard:
      type: object
      description: The message Stream of streams.proto.
      required: [name, epoch, partition, first_seq, next_seq, stored_bytes]
      properties:
        name: { type: string }
        epoch: { type: integer, format: int64 }
        partition: { type: integer }
        config: { $ref: '#/components/schemas/Config' }
        first_seq: { type: integer, format: int64 }
        next_seq: { type: integer, format: int64 }
        stored_bytes: { type: integer, format: int64 }
        created_unix_ms: { type: integer, format: int64 }
        last_append_unix_ms: { type: integer, format: int64 }
        fencing_token: { type: string }
        producer_count: { type: integer }
        shard_count: { type: integer }
        deleting: { type: boolean }
        sealed_records: { type: integer, format: int64 }
        disk_bytes: { type: integer, format: int64 }
        remote_bytes: { type: integer, format: int64, description: What is read from the snapshot repository. }
        disk_share:
          type: string
          description: With retention.diskPercent, `applies`, or why the shard is spared. See the message Stream of streams.proto.
        topic_uid: { type: integer, format: int64, description: Tells a topic from an earlier one of its name. }
    Panel:
      type: object
      description: The message Panel of dashboards.proto, which explains its fields.
      properties:
        title: { type: string }
        show: { type: string }
        topic: { type: string }
        query: { type: string }
        where: { type: array, items: { type: string } }
        columns: { type: array, items: { type: string } }
        graph: { type: string }
        oldest_first: { type: boolean }
        width: { type: integer }
        hidden: { type: boolean }
    SavedView:
      type: object
      description: The message SavedView of dashboards.proto, which explains its fields.
      required: [kind, name, panels]
      properties:
        kind: { type: string, enum: [dashboard, search] }
        name: { type: string }
        description: { type: string }
        from: { type: string }
        to: { type: string }
        locked: { type: boolean }
        panels: { type: array, items: { $ref: '#/components/schemas/Panel' } }
        version: { type: string }
    ViewStatus:
      type: object
      description: The message ViewStatus of dashboards.proto, which explains its fields.
      required: [view, owner, changed_by, changed_unix_ms, from_file, may_change, may_delete]
      properties:
        view: { $ref: '#/components/schemas/SavedView' }
        owner: { type: string }
        changed_by: { type: string }
        changed_unix_ms: { type: integer, format: int64 }
        from_file: { type: boolean }
        may_change: { type: boolean }
        may_delete: { type: boolean }
    ViewWithEarlier:
      type: object
      description: A ViewStatus. If they are asked for, it has the earlier versions that the token may see, newest first.
      required: [view, owner, changed_by, changed_unix_ms, from_file, may_change, may_delete]
      properties:
        view: { $ref: '#/components/schemas/SavedView' }
        owner: { type: string }
        changed_by: { type: string }
        changed_unix_ms: { type: integer, format: int64 }
        from_file: { type: boolean }
        may_change: { type: boolean }
        may_delete: { type: boolean }
        earlier: { type: array, items: { $ref: '#/components/schemas/ViewStatus' } }
    OwnedList:
      type: object
      required: [items]
      properties:
        items:
          type: array
          items:
            type: object
            required: [kind, name, owner, owner_left]
            properties:
              kind: { type: string, enum: [rules, export, dashboard, search] }
              name: { type: string }
              owner: { type: string }
              owner_left: { type: boolean }
    ViewChange:
      type: object
      description: The message ViewChange of dashboards.proto, which explains its fields.
      required: [kind, name, change]
      properties:
        kind: { type: string, enum: [dashboard, search] }
        name: { type: string }
        change: { type: string, enum: [created, updated, unchanged] }
        warnings: { type: array, items: { type: string } }
    AlertRule:
      type: object
      description: The message AlertRule of alerts.proto, which explains its fields.
      required: [alert, expr]
      properties:
        alert: { type: string, description: It is empty in a recording rule. }
        record: { type: string }
        expr: { type: string }
        for_ms: { type: integer, format: int64 }
        keep_firing_for_ms: { type: integer, format: int64 }
        labels: { type: object, additionalProperties: { type: string } }
        annotations: { type: object, additionalProperties: { type: string } }
    RuleGroup:
      type: object
      description: The message RuleGroup of alerts.proto, which explains its fields.
      required: [rules]
      properties:
        name: { type: string }
        interval_ms: { type: integer, format: int64 }
        limit: { type: integer }
        query_offset_ms: { type: integer, format: int64 }
        labels: { type: object, additionalProperties: { type: string } }
        rules: { type: array, items: { $ref: '#/components/schemas/AlertRule' } }
    RuleGroupChange:
      type: object
      description: The message RuleGroupChange of alerts.proto, which explains its fields.
      required: [name, change]
      properties:
        name: { type: string }
        change: { type: string, enum: [created, updated, unchanged, deleted] }
        warnings: { type: array, items: { type: string } }
    AlertSample:
      type: object
      description: The message AlertSample of alerts.proto, which explains its fields.
      required: [topic, shard, seq]
      properties:
        topic: { type: string }
        shard: { type: integer }
        seq: { type: integer, format: int64 }
        time_unix_ms: { type: integer, format: int64 }
        line: { type: string }
    Alert:
      type: object
      description: The message Alert of alerts.proto, which explains its fields.
      required: [fingerprint, labels, state]
      properties:
        namespace: { type: string }
        group: { type: string }
        rule: { type: string }
        fingerprint: { type: string }
        labels: { type: object, additionalProperties: { type: string } }
        annotations: { type: object, additionalProperties: { type: string } }
        state: { type: string, enum: [pending, firing, resolved] }
        active_unix_ms: { type: integer, format: int64 }
        fired_unix_ms: { type: integer, format: int64 }
        resolved_unix_ms: { type: integer, format: int64 }
        value: { type: [number, 'null'], description: Null if it is not finite. }
        samples: { type: array, items: { $ref: '#/components/schemas/AlertSample' } }
        link: { type: string }
        silence: { $ref: '#/components/schemas/Silence' }
    Silence:
      type: object
      description: The message Silence of alerts.proto, which explains its fields.
      required: [until_unix_ms]
      properties:
        fingerprint: { type: string }
        author: { type: string }
        from_unix_ms: { type: integer, format: int64 }
        until_unix_ms: { type: integer, format: int64 }
    RuleStatus:
      type: object
      description: The message RuleStatus of alerts.proto, which explains its fields.
      required: [rule, state, health]
      properties:
        rule: { $ref: '#/components/schemas/AlertRule' }
        series: { type: integer }
        kind: { type: string, enum: [metric, log] }
        state: { type: string, enum: [inactive, pending, firing] }
        health: { type: string, enum: [ok, err, unknown] }
        last_error: { type: string }
        last_evaluation_unix_ms: { type: integer, format: int64 }
        evaluation_ms: { type: number }
        alerts: { type: array, items: { $ref: '#/components/schemas/Alert' } }
        hidden_alerts: { type: integer }
        warnings: { type: array, items: { type: string } }
        silences: { type: array, items: { $ref: '#/components/schemas/Silence' } }
    RuleGroupStatus:
      type: object
      description: The message RuleGroupStatus of alerts.proto, which explains its fields.
      required: [namespace, group, rules]
      properties:
        namespace: { type: string }
        group: { $ref: '#/components/schemas/RuleGroup' }
        rules: { type: array, items: { $ref: '#/components/schemas/RuleStatus' } }
        author: { type: string }
        applied_unix_ms: { type: integer, format: int64 }
        interval_ms: { type: integer, format: int64 }
    ReceiverStatus:
      type: object
      description: The message ReceiverStatus of alerts.proto, which explains its fields.
      required: [name]
      properties:
        name: { type: string }
        waiting: { type: integer }
        last_error: { type: string }
    Export:
      type: object
      description: The message Export of exports.proto, which explains its fields.
      required: [definition, state]
      properties:
        definition:
          type: object
          required: [name, topic, location, format]
          properties:
            name: { type: string }
            topic: { type: string }
            location: { type: string }
            format: { type: string }
            compression: { type: string }
            filter: { type: string }
            columns: { type: array, items: { type: string } }
            raw_csv: { type: boolean }
            file_bytes: { type: integer, format: int64 }
            file_age_ms: { type: integer, format: int64 }
            partition_by: { type: string }
            hold_bytes: { type: integer, format: int64 }
        state: { type: string, enum: [running, paused, failing] }
        created_unix_ms: { type: integer, format: int64 }
        lag_records: { type: integer, format: int64 }
        lag_ms: { type: integer, format: int64 }
        objects: { type: integer, format: int64 }
        object_bytes: { type: integer, format: int64 }
        lost_records: { type: integer, format: int64 }
        undone_records: { type: integer, format: int64 }
        error: { type: string }
        shards:
          { type: array, description: Only from describeExport., items: { $ref: '#/components/schemas/ExportShard' } }
    ExportShard:
      type: object
      description: The message ExportShard of exports.proto.
      properties:
        shard: { type: integer }
        next_seq: { type: integer, format: int64 }
        stream_epoch: { type: integer, format: int64 }
        end_seq: { type: integer, format: int64 }
        lag_records: { type: integer, format: int64 }
        lag_ms: { type: integer, format: int64 }
        objects: { type: integer, format: int64 }
        object_bytes: { type: integer, format: int64 }
        last_object: { type: string }
        lost_records: { type: integer, format: int64 }
        error: { type: string }
        gaps:
          type: array
          items:
            type: object
            properties:
              stream_epoch: { type: integer, format: int64 }
              first_seq: { type: integer, format: int64 }
              end_seq: { type: integer, format: int64 }
              time_unix_ms: { type: integer, format: int64 }
        undone:
          type: array
          items:
            type: object
            properties:
              stream_epoch: { type: integer, format: int64 }
              first_seq: { type: integer, format: int64 }
              end_seq: { type: integer, format: int64 }
              time_unix_ms: { type: integer, format: int64 }
    Group:
      type: object
      description: The messages of groups.proto, which explains their fields. Only describeGroup has members, shards and holds.
      required: [name, protocol, member_count, topics]
      properties:
        name: { type: string }
        protocol: { type: string, enum: [none, native, kafka] }
        member_count: { type: integer }
        topics: { type: array, items: { type: string } }
        lag_records: { type: integer, format: int64, description: Missing if not asked for or not known. }
        lag_ms: { type: integer, format: int64 }
        members:
          type: array
          items:
            type: object
            properties:
              member_id: { type: string }
              client_id: { type: string }
              topics: { type: array, items: { type: string } }
              last_heartbeat_unix_ms: { type: integer, format: int64 }
        shards:
          type: array
          items:
            type: object
            properties:
              topic: { type: string }
              shard: { type: integer }
              checkpoint:
                type: object
                additionalProperties: true
                properties:
                  next_seq: { type: integer, format: int64 }
                  commit_time_unix_ms: { type: integer, format: int64 }
              member_id: { type: string }
              first_seq: { type: integer, format: int64 }
              end_seq: { type: integer, format: int64 }
              lag_records: { type: integer, format: int64 }
              lag_ms: { type: integer, format: int64 }
              lost_records: { type: integer, format: int64 }
              error: { type: string }
        holds:
          type: array
          items:
            type: object
            properties:
              topic: { type: string }
              bytes: { type: integer, format: int64 }
    Agent:
      type: object
      description: The message Agent of agents.proto, which explains its fields. All text is as the agent sent it.
      required: [group, id, host, silent, pipelines]
      properties:
        group: { type: string }
        id: { type: string }
        host: { type: string }
        program_version: { type: string }
        last_heartbeat_unix_ms: { type: integer, format: int64 }
        silent: { type: boolean }
        progress:
          type: object
          properties:
            source_count: { type: integer }
            lag_bytes: { type: integer, format: int64 }
            problem: { type: string }
        pipelines:
          type: array
          items:
            type: object
            properties:
              name: { type: string }
              version: { type: integer }
              failed_version: { type: integer }
              error: { type: string }
              wanted_version: { type: integer }
    Pipeline:
      type: object
      description: The message PipelineVersion of agents.proto, which explains its fields.
      required: [name, version, groups, deleted]
      properties:
        name: { type: string }
        version: { type: integer }
        groups: { type: array, items: { type: string } }
        definition: { type: object, description: 'As it was applied, without the groups. Missing in a deletion.' }
        deleted: { type: boolean }
        time_unix_ms: { type: integer, format: int64 }
        author: { type: string }
        copy_of: { type: integer }
        changed: { type: boolean, description: Whether this apply or rollback made the version. }
    ParsedSample:
      type: object
      required: [records, truncated]
      properties:
        truncated: { type: boolean, description: The sample has more records. }
        records:
          type: array
          items:
            type: object
            required: [value, fields]
            properties:
              value: { type: string }
              time_unix_nanos: { type: string, description: 'The event time, if one was found.' }
              parse_error: { type: string }
              fields:
                type: array
                items:
                  type: object
                  properties:
                    name: { type: string }
                    value: { type: string }
    Growth:
      type: object
      description: DescribeGrowthResponse of cluster.proto, which explains its fields.
      required: [topics, sources, window_ms, topics_problem, sources_problem]
      properties:
        topics:
          type: array
          items:
            type: object
            properties:
              topic: { type: string }
              growth_bytes_per_second: { type: integer, format: int64 }
              appended_bytes_per_second: { type: integer, format: int64 }
              disk_bytes: { type: integer, format: int64 }
        sources:
          type: array
          items:
            type: object
            properties:
              topic: { type: string }
              labels: { type: object, additionalProperties: { type: string } }
              bytes_per_second: { type: integer, format: int64 }
              records: { type: integer, format: int64 }
        window_ms: { type: integer }
        topics_problem: { type: string }
        sources_problem: { type: string }
    Cluster:
      type: object
      description: The messages of cluster.proto, which explains all of their fields.
      required: [cluster_id, answered_by, nodes, leaders, partitions, findings]
      additionalProperties: true
      properties:
        cluster_id: { type: string }
        answered_by: { type: integer, description: The id of the node. }
        nodes:
          type: array
          items:
            type: object
            required: [id, name, state]
            additionalProperties: true
            properties:
              id: { type: integer }
              name: { type: string }
              state: { type: string, description: '`ok` for a node without a problem.' }
              version: { type: string }
              advertised_addresses: { type: array, items: { type: string } }
              disk_free_bytes: { type: integer, format: int64 }
              load:
                type: object
                description: The appends that the node has stored as a leader in about the last minute. A share is from 0 to 1.
                properties:
                  appends_per_second: { type: number }
                  bytes_per_second: { type: number }
                  append_share: { type: number }
                  byte_share: { type: number }
              disk_forecast:
                type: object
                description: Missing while the disk is not filling.
                properties:
                  fill_bytes_per_second: { type: integer, format: int64 }
                  full_in_ms: { type: integer, format: int64 }
                  observed_ms: { type: integer }
        leaders:
          type: array
          items:
            type: object
            properties:
              partition: { type: integer }
              node: { type: integer }
              term: { type: integer }
        partitions:
          type: array
          items:
            type: object
            required: [id, replicas]
            additionalProperties: true
            properties:
              id: { type: integer }
              stream_count: { type: integer }
              replicas: { type: array, items: { type: object } }
              trim:
                type: object
                description: What `logboom trim explain` says of the partition.
                additionalProperties: true
                properties:
                  mode: { type: string }
                  trim_point: { type: integer, format: int64 }
                  held:
                    type: array
                    items:
                      type: object
                      properties:
                        kind: { type: string }
                        reason: { type: string }
                        action: { type: string }
                        details: { type: object, additionalProperties: { type: string } }
                  behind:
                    type: array
                    description: Replicas that have not yet trimmed up to the group's trim point.
                    items:
                      type: object
                      properties:
                        node: { type: integer }
                        trim_point: { type: integer, format: int64 }
                        why: { type: string }
        membership: { type: object, description: DescribeMembershipResponse. Missing while the metadata has no leader. }
        findings:
          type: array
          items:
            type: object
            required: [code, severity, what, action]
            properties:
              code: { type: string }
              severity: { type: string }
              what: { type: string }
              action: { type: string }
              nodes: { type: array, items: { type: integer } }
              partitions: { type: array, items: { type: integer } }
              details: { type: object, additionalProperties: { type: string } }
