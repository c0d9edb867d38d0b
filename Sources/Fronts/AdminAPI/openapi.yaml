# The admin API's contract. The node serves it as /api/v1/openapi.json, and schemathesis checks the
# routes against it. Aliases are not supported. OpenAPIDocument adds the fields of resources to the
# schemas, and the response Error to every operation.
openapi: 3.1.0
info:
  title: Martlet admin API
  version: "1"
  description: >-
    Administers a Martlet cluster. Every request is authorized, limited by quotas and audited as it
    would be on the etcd or Kafka port. A field without a value is omitted. Times are milliseconds since
    the Unix epoch. A list returns `next_cursor` if it has more items; pass it as `cursor`. Unknown
    query parameters and fields are rejected.
servers: [{url: /api/v1}]
security: [{basic: []}, {bearer: []}, {cookie: []}]

paths:
  /session:
    get:
      operationId: getSession
      summary: Describes the caller, or tells that it has to log in.
      tags: [session]
      security: []
      responses:
        "200": {$ref: "#/components/responses/Session"}
    post:
      operationId: logIn
      summary: Logs in with a user and password, or with an OIDC token, and sets the session cookie.
      tags: [session]
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties: {user: {type: string}, password: {type: string}, token: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/Session"}
    delete:
      operationId: logOut
      summary: Removes the session cookie.
      tags: [session]
      security: []
      responses:
        "204": {description: Done.}

  /cluster:
    get:
      operationId: getCluster
      summary: Reports the members and the health of all groups, as this node sees them. For cluster admins.
      tags: [cluster]
      parameters:
        - {name: consistency, in: query, description: "`linearizable` includes every completed change of members, and needs a quorum.", schema: {type: string, enum: [local, linearizable], default: local}}
      responses:
        "200": {description: The cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}}
  /nodes:
    get:
      operationId: listNodes
      summary: Asks every member for its use of disk and memory. For cluster admins.
      tags: [cluster]
      responses:
        "200":
          description: The members by name.
          content:
            application/json:
              schema: {type: object, required: [items], properties: {items: {type: array, items: {$ref: "#/components/schemas/NodeUsage"}}}}
    post:
      operationId: addNode
      summary: Adds a member as a learner. Start its node with `--join`, and then promote it.
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, required: [peer_url], properties: {peer_url: {type: string, examples: ["https://n4:2380"]}}}
      responses:
        "201": {description: The new member., content: {application/json: {schema: {type: object, required: [id], properties: {id: {type: string}}}}}}
  /nodes/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string, pattern: "^[0-9a-f]{1,16}$"}}]
    patch:
      operationId: updateNode
      summary: Starts or ends a node's drain, promotes a learner, or cancels a removal. Give exactly one field.
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              minProperties: 1
              maxProperties: 1
              properties:
                drained: {type: boolean, description: The response does not wait for replicas to move.}
                learner: {const: false, description: "Fails with 409 until the learner has caught up. Repeat it after 503, until the node votes in every group."}
                leaving: {const: false, description: Keeps a member that is still handing over its replicas.}
      responses:
        "204": {description: Done.}
    delete:
      operationId: removeNode
      summary: Starts to move a member's replicas to other nodes, after which the cluster removes it.
      description: >-
        Keep the node running until `/cluster` lists it neither in `nodes` nor, with replicas or votes, in
        `removed_nodes`. It fails with 409 if the member has, or may have, the only copy of a partition, of
        tiered records or of a backup, unless `accept` names that risk.
      tags: [cluster]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: The removal has started.}
  /upgrade:
    get:
      operationId: getUpgrade
      summary: Reports the feature level in effect, and the levels of each member.
      tags: [cluster]
      responses:
        "200":
          description: The levels.
          content:
            application/json:
              schema:
                type: object
                required: [level, newest_level, nodes]
                properties:
                  level: {type: integer}
                  newest_level: {type: integer, description: The highest level that any member supports.}
                  nodes:
                    type: array
                    items:
                      type: object
                      required: [id, down]
                      properties: {id: {type: string}, down: {type: boolean}, level: {type: integer}, supported_level: {type: integer}}
    post:
      operationId: finalizeUpgrade
      summary: Raises the feature level, which cannot be undone. Fails with 409 while a node is down or runs an older version.
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, properties: {dry_run: {type: boolean}}}
      responses:
        "200": {description: The level that the cluster is rising to., content: {application/json: {schema: {type: object, required: [level], properties: {level: {type: integer}, plan: {$ref: "#/components/schemas/LossPlan"}}}}}}
  /cluster/deletion:
    get:
      operationId: getDeletion
      summary: Shows where automatic deletion is paused.
      tags: [cluster]
      responses:
        "200":
          description: The pauses.
          content:
            application/json:
              schema:
                type: object
                required: [topics]
                properties:
                  identity: {type: string, description: The random name of the cluster's history.}
                  paused: {type: string, description: Why the whole cluster is paused; absent if it is not.}
                  topics: {type: object, additionalProperties: {type: string}, description: The reason for each topic's own pause.}

  /cluster/deletion/pause:
    post:
      operationId: pauseDeletion
      summary: Pauses automatic deletion in one topic or the whole cluster.
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, properties: {topic: {type: string}}}
      responses:
        "204": {description: Done.}

  /cluster/deletion/resume:
    post:
      operationId: resumeDeletion
      summary: Ends one topic's pause or all pauses; whatever has expired is then deleted.
      tags: [cluster]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, properties: {topic: {type: string}}}
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}

  /moves:
    get:
      operationId: getMoves
      summary: Lists the replica moves that are in progress or planned; the lists are bounded and the counts exact.
      tags: [cluster]
      responses:
        "200": {description: The moves., content: {application/json: {schema: {$ref: "#/components/schemas/Moves"}}}}
    patch:
      operationId: updateMoves
      summary: Pauses or resumes automatic rebalancing.
      tags: [cluster]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, required: [paused], properties: {paused: {type: boolean}}}
      responses:
        "204": {description: Done.}

  /topics:
    parameters: [{$ref: "#/components/parameters/tenant"}]
    get:
      operationId: listTopics
      summary: Lists topics by name.
      tags: [topics]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of topics.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/TopicSummary"}}}}
    post:
      operationId: createTopic
      summary: Creates a topic; the cluster's defaults apply to what is omitted.
      tags: [topics]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/TopicResource"}
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /topics/{name}:
    parameters: [{$ref: "#/components/parameters/name"}, {$ref: "#/components/parameters/tenant"}]
    get:
      operationId: getTopic
      summary: Describes a topic's partitions and settings.
      tags: [topics]
      responses:
        "200": {description: The topic., content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}}
    patch:
      operationId: updateTopic
      summary: Adds partitions or changes settings; null restores a setting's default.
      tags: [topics]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                partitions: {type: integer, minimum: 1, maximum: 2147483647}
                settings: {type: object, additionalProperties: {type: [string, "null"]}}
                dry_run: {type: boolean}
                accept: {type: array, items: {type: string}, description: The names of the plan's risks to accept.}
      responses:
        "200":
          description: After a dry run, the ways in which the change would delete records.
          content: {application/json: {schema: {type: object, required: [losses], properties: {plan: {$ref: "#/components/schemas/LossPlan"}, losses: {type: array, items: {type: string}}}}}}
        "204": {description: Done.}
    delete:
      operationId: deleteTopic
      summary: Moves a topic and its records to the trash.
      tags: [topics]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /topics/{name}/messages:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: listMessages
      summary: Reads committed records, merged from the partitions by timestamp.
      description: >-
        One request scans a bounded amount, so with `filter` a page can be short or empty and still have
        a `next_cursor`. To follow a topic, request `order=oldest` with the last response's `tail_cursor`
        as `cursor`, and with `wait_ms`.
      tags: [topics]
      parameters:
        - {name: order, in: query, description: "`newest` reads backwards and `oldest` forwards.", schema: {type: string, enum: [newest, oldest], default: newest}}
        - {name: partition, in: query, description: Read only this partition., schema: {type: integer, minimum: 0, maximum: 2147483647}}
        - {name: offset, in: query, description: Start at this offset in each partition., schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {name: time_ms, in: query, description: Start at this time., schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {name: filter, in: query, description: "Return only records whose key, value or a header contains this text, ignoring ASCII case. With `decode=schema`, the decoded JSON is searched too.", schema: {type: string, maxLength: 256}}
        - {$ref: "#/components/parameters/decode"}
        - {$ref: "#/components/parameters/wait"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200": {description: A page of records., content: {application/json: {schema: {$ref: "#/components/schemas/MessagePage"}}}}
    post:
      operationId: produceMessage
      summary: Appends one record and waits for its acknowledgement; a record without a value is a tombstone.
      tags: [topics]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                key: {$ref: "#/components/schemas/BytesInput"}
                value: {$ref: "#/components/schemas/BytesInput"}
                partition: {type: integer, minimum: 0, maximum: 2147483647}
                producer: {type: string, description: "From `createProducer`. With it, a request that is repeated writes its record once."}
                sequence: {type: integer, minimum: 0, maximum: 32767, description: "The record's number among the producer's. Repeat a request until it succeeds, before you send a higher number."}
                headers:
                  type: array
                  items:
                    type: object
                    additionalProperties: false
                    required: [name]
                    description: "`name_bytes` takes the place of `name`, for a name that is not UTF-8."
                    properties: {name: {type: string}, name_bytes: {$ref: "#/components/schemas/BytesInput"}, value: {$ref: "#/components/schemas/BytesInput"}}
      responses:
        "201":
          description: Where the record is.
          content:
            application/json:
              schema: {type: object, required: [partition, offset], properties: {partition: {type: integer}, offset: {type: integer}}}
  /topics/{name}/producers:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: createProducer
      summary: Returns a producer, with which a record can be sent again without being written twice.
      description: >-
        It works through any node for ten minutes, or two thirds of `producer.id.expiration.ms` if that is
        less. After that, `produceMessage` rejects it with status 409.
      tags: [topics]
      responses:
        "201":
          description: The producer.
          content:
            application/json:
              schema: {type: object, required: [producer], properties: {producer: {type: string}}}
  /topics/{name}/partitions/{partition}/messages/{offset}:
    parameters:
      - {$ref: "#/components/parameters/name"}
      - {name: partition, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 2147483647}}
      - {name: offset, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
    get:
      operationId: getMessage
      summary: Reads one record without truncating it.
      tags: [topics]
      parameters: [{$ref: "#/components/parameters/decode"}]
      responses:
        "200": {description: The record., content: {application/json: {schema: {$ref: "#/components/schemas/Message"}}}}

  /subjects:
    get:
      operationId: listSubjects
      summary: Lists the schema registry's subjects by name, including soft-deleted ones.
      description: Schemas are changed through Confluent's API at the root of the port.
      tags: [schemas]
      parameters:
        - {$ref: "#/components/parameters/search"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200":
          description: A page of subjects.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/Subject"}}}}
  /subjects/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getSubject
      summary: Describes a subject's settings and versions.
      tags: [schemas]
      responses:
        "200": {description: The subject., content: {application/json: {schema: {$ref: "#/components/schemas/Subject"}}}}
  /subjects/{name}/versions:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: registerSchema
      summary: Registers a schema, or only checks it. An incompatible one gets 409.
      tags: [schemas]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [schema]
              properties:
                type: {type: string, enum: [AVRO, PROTOBUF, JSON], default: AVRO}
                schema: {type: string, minLength: 1}
                references: {type: array, items: {type: object, additionalProperties: false, required: [name, subject, version], properties: {name: {type: string}, subject: {type: string}, version: {type: integer}}}}
                dry_run: {type: boolean}
      responses:
        "200":
          description: The version that has the schema, which is new unless the subject had it already.
          content: {application/json: {schema: {type: object, required: [version, id], properties: {version: {type: integer}, id: {type: integer}, deleted: {type: boolean}}}}}
  /subjects/{name}/versions/{version}:
    parameters:
      - {$ref: "#/components/parameters/name"}
      - {name: version, in: path, required: true, schema: {type: integer, minimum: 1, maximum: 2147483647}}
    get:
      operationId: getSubjectVersion
      summary: Reads one version's schema, with its references and the versions that reference it.
      tags: [schemas]
      responses:
        "200": {description: The version., content: {application/json: {schema: {$ref: "#/components/schemas/SubjectVersion"}}}}

  /groups:
    get:
      operationId: listGroups
      summary: Lists consumer groups by name, with their total lag.
      tags: [groups]
      parameters:
        - {name: topic, in: query, description: "Only groups that read this topic or have offsets in it, and those whose coordinator does not answer, which have no `topics`.", schema: {type: string}}
        - {$ref: "#/components/parameters/search"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200":
          description: A page of groups.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/GroupSummary"}}}}
  /groups/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getGroup
      summary: Describes a group's members, and its offset and lag in each partition.
      tags: [groups]
      responses:
        "200": {description: The group., content: {application/json: {schema: {$ref: "#/components/schemas/Group"}}}}
    delete:
      operationId: deleteGroup
      summary: Deletes a group that has no members, with its offsets.
      tags: [groups]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /groups/{name}/offsets:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: resetOffsets
      summary: Resets the offsets of a group that has no members. A position past the end is rejected if it would skip records.
      tags: [groups]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/OffsetReset"}}}}
      responses:
        "200": {description: The offsets before and after., content: {application/json: {schema: {$ref: "#/components/schemas/MovedOffsets"}}}}

  /queues:
    get:
      operationId: listQueues
      summary: Lists share groups by name, with their total lag.
      tags: [queues]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of share groups.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/QueueSummary"}}}}
  /queues/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getQueue
      summary: Describes a share group's members, and its start offset and lag in each partition.
      tags: [queues]
      responses:
        "200": {description: The share group., content: {application/json: {schema: {$ref: "#/components/schemas/Queue"}}}}
    delete:
      operationId: deleteQueue
      summary: Deletes a share group that has no members, with its progress.
      tags: [queues]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /queues/{name}/offsets:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: resetQueue
      summary: Sets the start offsets of a share group that has no members, and creates it if necessary.
      tags: [queues]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/OffsetReset"}}}}
      responses:
        "200": {description: The offsets before and after., content: {application/json: {schema: {$ref: "#/components/schemas/MovedOffsets"}}}}
  /queues/{name}/settings:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getQueueSettings
      summary: Lists a share group's settings; the group need not exist.
      tags: [queues]
      responses:
        "200":
          description: The settings by name.
          content:
            application/json:
              schema:
                type: object
                required: [items]
                properties:
                  items:
                    type: array
                    items: {type: object, required: [name, is_default], properties: {name: {type: string}, value: {type: string}, is_default: {type: boolean}, description: {type: string}}}
    patch:
      operationId: changeQueueSettings
      summary: Changes some of a share group's settings atomically.
      tags: [queues]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [settings]
              properties:
                settings:
                  type: array
                  items: {type: object, additionalProperties: false, required: [name], properties: {name: {type: string, minLength: 1, maxLength: 250}, value: {type: string, maxLength: 1000, description: Omitted to restore the default.}}}
      responses:
        "204": {description: Done.}

  /query:
    post:
      operationId: runQuery
      summary: Runs a SELECT statement over the caller's topics and keyspaces, within the node's limits.
      tags: [query]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [sql]
              properties:
                sql: {type: string}
                keyspace: {type: string, description: "The keyspace of the table `keys`."}
                max_lateness_ms: {type: integer, minimum: 0, maximum: 9007199254740991, description: "How far out of time order records can be; with it, an upper bound on the time ends a scan."}
      responses:
        "200":
          description: The first 1,000 rows, or about 4 MiB of them.
          content:
            application/json:
              schema:
                type: object
                required: [columns, rows, truncated, records_read, keys_read, bytes_read, duration_ms]
                properties:
                  columns: {type: array, items: {type: string}}
                  rows:
                    type: array
                    items:
                      type: array
                      items:
                        description: "A blob is an object with `base64`. A number that JavaScript would round, or that is infinite, is a string."
                        type: [number, string, object, "null"]
                  truncated: {type: boolean}
                  records_read: {type: integer}
                  keys_read: {type: integer}
                  undecoded_values: {type: integer, description: Keys and values that stayed bytes because the schema in their header is unknown or does not match.}
                  expired_offsets: {type: integer, description: Offsets that retention deleted before the query reached them.}
                  bytes_read: {type: integer}
                  duration_ms: {type: integer}

  /flag-sets:
    get:
      operationId: listFlagSets
      summary: Lists the current version of each flag set that the caller may describe.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200": {$ref: "#/components/responses/FlagVersions"}
  /flag-sets/{name}:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: getFlagSet
      summary: Returns a version of a flag set with its definition, and an ETag.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/flagVersion"}]
      responses:
        "200": {description: The flag set., content: {application/json: {schema: {$ref: "#/components/schemas/FlagSet"}}}}
        "304": {description: "The `ETag` is the one in `If-None-Match`."}
    put:
      operationId: applyFlagSet
      summary: Creates a flag set, or replaces its definition. An invalid one is rejected with the path of the fault.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/ifFlagVersion"}, {$ref: "#/components/parameters/flagComment"}, {$ref: "#/components/parameters/flagDryRun"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/FlagDefinition"}}}}
      responses:
        "200": {$ref: "#/components/responses/FlagChange"}
    delete:
      operationId: deleteFlagSet
      summary: Deletes a flag set and its history.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/ifFlagVersion"}, {$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /flag-sets/{name}/definition:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: getFlagDefinition
      summary: Returns only the definition, as flagd reads it, and an ETag.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/flagVersion"}]
      responses:
        "200": {description: The definition., content: {application/json: {schema: {$ref: "#/components/schemas/FlagDefinition"}}}}
        "304": {description: "The `ETag` is the one in `If-None-Match`."}
  /flag-sets/{name}/flags/{key}:
    parameters: [{$ref: "#/components/parameters/flagSet"}, {name: key, in: path, required: true, description: Percent-encoded., schema: {type: string, minLength: 1}}]
    patch:
      operationId: setFlagState
      summary: Enables or disables one flag.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/ifFlagVersion"}, {$ref: "#/components/parameters/flagComment"}, {$ref: "#/components/parameters/flagDryRun"}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, additionalProperties: false, required: [enabled], properties: {enabled: {type: boolean}}}}}}
      responses:
        "200": {$ref: "#/components/responses/FlagChange"}
  /flag-sets/{name}/history:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: listFlagSetVersions
      summary: Lists all versions that are kept, newest first.
      tags: [flags]
      responses:
        "200": {$ref: "#/components/responses/FlagVersions"}
  /flag-sets/{name}/rollback:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    post:
      operationId: rollBackFlagSet
      summary: Adds a version with the definition of an earlier one.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/ifFlagVersion"}, {$ref: "#/components/parameters/flagComment"}, {$ref: "#/components/parameters/flagDryRun"}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, additionalProperties: false, required: [version], properties: {version: {type: integer, minimum: 1}}}}}}
      responses:
        "200": {$ref: "#/components/responses/FlagChange"}
  /flag-sets/{name}/changes:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: followFlagSet
      summary: Returns the set as soon as its ETag is not the one in If-None-Match. A set that does not exist has an ETag too.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/wait"}]
      responses:
        "200": {description: "The set, which is omitted if it does not exist.", content: {application/json: {schema: {type: object, properties: {flag_set: {$ref: "#/components/schemas/FlagSet"}}}}}}
        "304": {description: "The `ETag` is the one in `If-None-Match`."}
  /flag-sets/{name}/evaluate:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    post:
      operationId: evaluateFlagSet
      summary: Evaluates all flags, with the request and response of OFREP's bulk evaluation.
      tags: [flags]
      requestBody: {content: {application/json: {schema: {type: object, properties: {context: {type: [object, 'null'], properties: {targetingKey: {type: [string, 'null']}}}}}}}}
      responses:
        "200": {description: The results., content: {application/json: {schema: {type: object, required: [flags, metadata], properties: {flags: {type: array, items: {type: object, required: [key]}}, metadata: {type: object}}}}}}

  /trash:
    get:
      operationId: listTrash
      summary: Lists the deleted topics, keyspaces and tenants that can be restored; a cluster admin also sees other tenants', as `acme/orders`.
      tags: [topics]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of deleted items.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/TrashItem"}}}}
  /trash/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    delete:
      operationId: purgeTrashItem
      summary: Permanently erases an item in the trash.
      tags: [topics]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /trash/{id}/restore:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    post:
      operationId: restoreTrashItem
      summary: Restores a deleted topic, keyspace or tenant with its data, offsets and settings.
      tags: [topics]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: {type: string, description: The name to restore it under; by default the one that it had.}
                rename_existing: {type: string, description: "If the name is taken, what has it gets this name in the same step."}
                dry_run: {type: boolean}
                accept: {type: array, items: {type: string}, description: The names of the plan's risks to accept.}
      responses:
        "200":
          description: The resulting names.
          content: {application/json: {schema: {type: object, required: [name], properties: {name: {type: string}, renamed_existing: {type: string}, plan: {$ref: "#/components/schemas/LossPlan"}}}}}
  /keyspaces:
    get:
      operationId: listKeyspaces
      summary: Lists keyspaces by name; a cluster admin also sees other tenants' keyspaces, as `acme/orders`.
      tags: [keys]
      parameters:
        - {$ref: "#/components/parameters/search"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
        - {name: include, in: query, description: Also lists the keyspaces that hold the partitions of durable cache prefixes., schema: {enum: [partitions]}}
      responses:
        "200":
          description: A page of keyspaces.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/Keyspace"}}}}
    post:
      operationId: createKeyspace
      summary: Creates an empty keyspace.
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/KeyspaceResource"}
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /keyspaces/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    delete:
      operationId: dropKeyspace
      summary: Moves a keyspace and its keys to the trash.
      tags: [keys]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /keyspaces/{name}/keys:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: listKeys
      summary: Lists keys in order, with truncated values.
      tags: [keys]
      parameters:
        - {name: delimiter, in: query, description: "Keys that have this text after the prefix are rolled up into `prefixes`, which count towards `limit`.", schema: {type: string}}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/encoding"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200":
          description: A page of keys; `total` counts the keys from the first of this page on.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Page"
                required: [revision, prefixes]
                properties:
                  revision: {type: integer}
                  keyspace_id: {type: string, description: Differs from that of an earlier keyspace of this name.}
                  items: {type: array, items: {$ref: "#/components/schemas/KeyValue"}}
                  prefixes: {type: array, items: {$ref: "#/components/schemas/Bytes"}}
  /keyspaces/{name}/key:
    parameters: [{$ref: "#/components/parameters/name"}, {$ref: "#/components/parameters/key"}, {$ref: "#/components/parameters/encoding"}]
    get:
      operationId: getKey
      summary: Reads a key's whole value.
      tags: [keys]
      parameters: [{name: revision, in: query, description: Read the value as of this revision., schema: {type: integer, minimum: 1, maximum: 9007199254740991}}]
      responses:
        "200": {description: The key., content: {application/json: {schema: {$ref: "#/components/schemas/KeyValue"}}}}
    put:
      operationId: putKey
      summary: Sets a key's value; an existing key keeps its lease.
      tags: [keys]
      parameters: [{$ref: "#/components/parameters/ifRevision"}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, required: [value], properties: {value: {$ref: "#/components/schemas/BytesInput"}}}
      responses:
        "200":
          description: The revision of the write.
          content: {application/json: {schema: {type: object, required: [revision], properties: {revision: {type: integer}}}}}
    delete:
      operationId: deleteKey
      summary: Deletes a key.
      tags: [keys]
      parameters: [{$ref: "#/components/parameters/ifRevision"}, {$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /keyspaces/{name}/history:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getKeyHistory
      summary: Lists a key's versions, newest first, back to the last compaction, even if it was deleted.
      tags: [keys]
      parameters:
        - {$ref: "#/components/parameters/key"}
        - {$ref: "#/components/parameters/encoding"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200": {description: "A page of versions, with truncated values.", content: {application/json: {schema: {$ref: "#/components/schemas/PastVersions"}}}}
  /keyspaces/{name}/deleted:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: listDeletedKeys
      summary: Lists the deleted keys that are still in the history, each with its last version.
      tags: [keys]
      parameters:
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/encoding"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200": {description: "A page, which may be empty before the last one.", content: {application/json: {schema: {$ref: "#/components/schemas/PastVersions"}}}}
  /keyspaces/{name}/revert:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: revertKeys
      summary: Returns a key or a prefix to a revision or a time, in one revision or not at all.
      tags: [keys]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              description: Give `key` or `prefix`, and one target. To carry out a dry run, send its `to_revision` and `from_revision`.
              properties:
                key: {$ref: "#/components/schemas/BytesInput"}
                prefix: {$ref: "#/components/schemas/BytesInput"}
                to_revision: {type: integer, minimum: 1}
                to_time: {type: integer, minimum: 1, description: Milliseconds since 1970.}
                to_age_ms: {type: integer, minimum: 1}
                from_revision: {type: integer, minimum: 1, description: The last revision to undo; the current one by default.}
                skip_changed: {type: boolean, description: "Leaves out the keys that changed after `from_revision`, which otherwise cause status 409."}
                drop_ended_leases: {type: boolean, description: Keys whose lease has ended return without one.}
                dry_run: {type: boolean}
                accept: {type: array, items: {type: string}}
      responses:
        "200":
          description: What was done, or what a dry run would do.
          content:
            application/json:
              schema:
                type: object
                required: [plan, to_revision, from_revision, counts, examples]
                properties:
                  plan: {$ref: "#/components/schemas/LossPlan"}
                  to_revision: {type: integer}
                  from_revision: {type: integer}
                  time: {type: integer, description: The time that the target was rounded down to.}
                  undo: {type: object, description: The revisions that undo this request's writes., properties: {to_revision: {type: integer}, from_revision: {type: integer}}}
                  counts: {type: object, description: The number of keys for each action., additionalProperties: {type: integer}}
                  examples:
                    type: array
                    description: The first 20 keys of each action.
                    items: {type: object, required: [key, action], properties: {key: {$ref: "#/components/schemas/Bytes"}, action: {type: string, enum: [recreate, overwrite, delete, conflict, lease_ended]}}}
  /keyspaces/{name}/changes:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: watchKeys
      summary: Returns the changes after a revision, oldest first; status 410 means that it was compacted, or the keyspace replaced.
      tags: [keys]
      parameters:
        - {name: after, in: query, required: true, description: "The `revision` of the last response or of a key list.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {name: keyspace_id, in: query, description: "That of the key list; required if `after` is above 1.", schema: {type: string}}
        - {$ref: "#/components/parameters/prefix"}
        - {$ref: "#/components/parameters/encoding"}
        - {$ref: "#/components/parameters/wait"}
      responses:
        "200":
          description: The changes, with truncated values.
          content:
            application/json:
              schema:
                type: object
                required: [revision, items]
                properties:
                  revision: {type: integer}
                  items:
                    type: array
                    items: {$ref: "#/components/schemas/KeyValue", required: [type], properties: {type: {type: string, enum: [put, delete]}}}

  /cache:
    get:
      operationId: getCache
      summary: Lists the nodes that hold the cache, with the tenant's keys on each; durable ones count for their partition's leader.
      tags: [cache]
      responses:
        "200":
          description: No nodes if none has a cache listener.
          content:
            application/json:
              schema:
                type: object
                required: [nodes, keys]
                properties:
                  keys: {type: integer, description: In all modes and databases.}
                  nodes:
                    type: array
                    items:
                      type: object
                      required: [name, partitions, keys, bytes]
                      properties: {name: {type: string}, partitions: {type: integer}, keys: {type: integer}, bytes: {type: integer}}
  /cache/keys:
    get:
      operationId: listCachedKeys
      summary: Scans the cached keys. As with SCAN, a page may be empty or exceed `limit`, and a key may repeat.
      tags: [cache]
      parameters:
        - {name: match, in: query, description: "A pattern such as `user:*`.", schema: {type: string}}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200":
          description: A page of keys.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/Bytes"}}}}
    delete:
      operationId: flushCache
      summary: Deletes all of the tenant's keys; it fails unless every durable or backed prefix is clearable.
      tags: [cache]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /cache/key:
    parameters: [{name: key, in: query, required: true, schema: {type: string}}, {$ref: "#/components/parameters/encoding"}]
    get:
      operationId: getCachedKey
      summary: Reads a key of database 0, through to the keyspace if its prefix is backed.
      tags: [cache]
      responses:
        "200":
          description: The key.
          content:
            application/json:
              schema:
                type: object
                required: [key, type]
                properties:
                  key: {$ref: "#/components/schemas/Bytes"}
                  type: {enum: [string, hash, set, zset, list, stream]}
                  ttl_ms: {type: integer}
                  value: {$ref: "#/components/schemas/Bytes"}
                  fields:
                    description: Fields and values, members and empty values, members and scores, indexes and elements, or for a stream `ID FIELD` and values.
                    type: array
                    items: {type: object, required: [name, value], properties: {name: {$ref: "#/components/schemas/Bytes"}, value: {$ref: "#/components/schemas/Bytes"}}}
    put:
      operationId: setCachedKey
      summary: Stores a string.
      tags: [cache]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [value]
              properties: {value: {$ref: "#/components/schemas/BytesInput"}, ttl_ms: {type: integer, minimum: 1}}
      responses:
        "204": {description: Done.}
    delete:
      operationId: deleteCachedKey
      summary: Deletes a key, also from the keyspace if its prefix is backed.
      tags: [cache]
      responses:
        "200":
          description: Whether the key existed, as 1 or 0.
          content: {application/json: {schema: {type: object, required: [deleted], properties: {deleted: {type: integer}}}}}
  /cache/prefixes:
    get:
      operationId: listCachePrefixes
      summary: Lists the prefixes; the longest that a key has decides its mode.
      tags: [cache]
      parameters: [{$ref: "#/components/parameters/tenant"}]
      responses:
        "200":
          description: All that the caller may describe.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/CachePrefix"}}}}
  /cache/prefix:
    parameters: [{$ref: "#/components/parameters/cachePrefix"}, {$ref: "#/components/parameters/tenant"}]
    put:
      operationId: backCachePrefix
      summary: Sets a prefix's mode or partitions, and returns once its keys have moved. It needs a tenant admin.
      description: Making durable keys volatile is the risk `durable-data`, and serving keys that a keyspace already has is `existing-keys`.
      tags: [cache]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/CachePrefixResource"}
      responses:
        "200":
          description: The prefix.
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/CachePrefix"}, {$ref: "#/components/schemas/DryRun"}]}}}
    delete:
      operationId: unbackCachePrefix
      summary: Gives a prefix's keys to the enclosing one, which the empty prefix lacks. Making durable keys volatile is the risk `durable-data`, and serving keys that a keyspace already has is `existing-keys`.
      tags: [cache]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /cache/prefix/restore:
    put:
      operationId: restoreCachePrefix
      summary: Restores a durable prefix's missing or replaced partitions from the trash. It needs a tenant admin; displacing the present ones is the risk `durable-data`.
      tags: [cache]
      parameters:
        - {$ref: "#/components/parameters/cachePrefix"}
        - {$ref: "#/components/parameters/tenant"}
        - {name: id, in: query, description: "One of the prefix's former IDs, instead of the latest.", schema: {type: string}}
        - {name: partitions, in: query, description: "With `id`, reattaches this many partitions that have lost their prefix.", schema: {type: integer, minimum: 1, maximum: 256}}
        - {$ref: "#/components/parameters/dryRun"}
        - {$ref: "#/components/parameters/accept"}
      responses:
        "200":
          description: The prefix.
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/CachePrefix"}, {$ref: "#/components/schemas/DryRun"}]}}}
  /tenants:
    get:
      operationId: listTenants
      summary: Lists tenants by name; a tenant's admin gets only its own. `/traffic` has their usage.
      tags: [tenants]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of tenants, without `user_quotas`.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/Tenant"}}}}
    post:
      operationId: createTenant
      summary: Creates a tenant, which needs a cluster that requires authentication.
      tags: [tenants]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name]
              properties:
                name: {type: string}
                admins: {type: array, items: {type: string}}
                regions: {type: array, items: {type: string}}
                quotas: {$ref: "#/components/schemas/Quotas"}
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /tenants/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getTenant
      summary: Describes a tenant.
      tags: [tenants]
      responses:
        "200": {$ref: "#/components/responses/Tenant"}
    patch:
      operationId: updateTenant
      summary: Replaces a tenant's admins or regions, or suspends or resumes it.
      tags: [tenants]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                admins: {type: array, items: {type: string}}
                regions: {type: array, items: {type: string}}
                suspended: {type: boolean}
      responses:
        "200":
          description: The tenant.
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/Tenant"}, {$ref: "#/components/schemas/DryRun"}]}}}
    delete:
      operationId: deleteTenant
      summary: Moves a tenant to the trash, with its keyspaces, topics and users.
      tags: [tenants]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /tenants/{name}/quotas:
    parameters: [{$ref: "#/components/parameters/name"}]
    patch:
      operationId: updateQuotas
      summary: Sets the given quotas and keeps the others; null removes one.
      tags: [tenants]
      parameters: [{name: user, in: query, description: "A user of the tenant, or `*` for each user without a limit of its own.", schema: {type: string, minLength: 1}}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              propertyNames: {$ref: "#/components/schemas/QuotaName"}
              additionalProperties: {type: [integer, "null"], minimum: 1, maximum: 9007199254740991}
      responses:
        "200": {$ref: "#/components/responses/Tenant"}

  /users:
    get:
      operationId: listUsers
      summary: Lists users by name; a cluster admin also sees other tenants' users, as `acme/alice`.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of users.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Page"
                properties:
                  items:
                    type: array
                    items: {type: object, required: [name, mechanisms], properties: {name: {type: string}, mechanisms: {type: array, items: {type: string}}}}
    post:
      operationId: createUser
      summary: Creates a user.
      tags: [access]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name, password]
              properties: {name: {type: string}, password: {type: string, minLength: 1}}
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /users/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    patch:
      operationId: setPassword
      summary: Changes a user's password, which ends its sessions.
      tags: [access]
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, required: [password], properties: {password: {type: string, minLength: 1}}}
      responses:
        "204": {description: Done.}
    delete:
      operationId: deleteUser
      summary: Deletes a user.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /connections:
    parameters: [{$ref: "#/components/parameters/tenant"}, {name: keyspace, in: query, description: Selects the etcd users of this keyspace instead., schema: {type: string, minLength: 1}}]
    get:
      operationId: listConnections
      summary: Lists the connections of a tenant's users, at most 1,000 per node.
      tags: [access]
      parameters: [{name: user, in: query, schema: {type: string, minLength: 1}}]
      responses:
        "200":
          description: The result.
          content: {application/json: {schema: {$ref: "#/components/schemas/Connections"}}}
    delete:
      operationId: closeConnections
      summary: Closes a user's connections, except the one of this request.
      tags: [access]
      parameters: [{name: user, in: query, required: true, schema: {type: string, minLength: 1}}]
      responses:
        "200":
          description: The result.
          content: {application/json: {schema: {$ref: "#/components/schemas/Connections"}}}
  /revocations:
    parameters: [{$ref: "#/components/parameters/tenant"}]
    get:
      operationId: listRevocations
      summary: Lists revoked credentials, including ended sessions.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: The result.
          content: {application/json: {schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/Revocation"}}}}}}
    post:
      operationId: revokeCredential
      summary: Revokes a credential, given by its ID, as a token or session cookie, or as a PEM certificate.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, minProperties: 1, maxProperties: 1, properties: {id: {type: string}, token: {type: string}, certificate: {type: string}}}}}
      responses:
        "200":
          description: The result.
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/Revocation"}, {$ref: "#/components/schemas/DryRun"}]}}}
  /user-groups:
    parameters: [{$ref: "#/components/parameters/tenant"}]
    get:
      operationId: listUserGroups
      summary: Lists a tenant's groups of users.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: The result.
          content: {application/json: {schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {type: object, required: [name, members], properties: {name: {type: string}, members: {type: array, items: {type: string}}}}}}}}}
  /user-groups/{name}:
    parameters: [{$ref: "#/components/parameters/name"}, {$ref: "#/components/parameters/tenant"}]
    put:
      operationId: setUserGroup
      summary: Replaces a group's members; an empty list deletes the group.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, required: [members], properties: {members: {type: array, items: {type: string}}}}}}
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /acls:
    parameters: [{$ref: "#/components/parameters/tenant"}]
    get:
      operationId: listACLs
      summary: Lists a tenant's ACLs by user and resource; `search` matches both.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/search"}, {$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of ACLs.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/ACL"}}}}
    patch:
      operationId: updateACLs
      summary: Adds ACLs, and then removes exactly the given ones.
      tags: [access]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                add: {type: array, items: {$ref: "#/components/schemas/ACL"}}
                remove: {type: array, items: {$ref: "#/components/schemas/ACL"}}
      responses:
        "200":
          description: How many ACLs were new, and how many of those to remove existed.
          content: {application/json: {schema: {anyOf: [{type: object, required: [added, removed], properties: {added: {type: integer}, removed: {type: integer}}}, {$ref: "#/components/schemas/DryRun"}]}}}
  /audit:
    get:
      operationId: listAuditRecords
      summary: Reads the audit log, newest first; it is empty until the cluster requires authentication.
      description: One request scans a bounded amount, so with a filter a page can be empty and still have a `next_cursor`.
      tags: [access]
      parameters:
        - {name: outcome, in: query, schema: {type: string, enum: [succeeded, failed, denied, dropped]}}
        - {$ref: "#/components/parameters/search"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200":
          description: A page of records.
          content:
            application/json:
              schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/AuditRecord"}}}}
  /services:
    get:
      operationId: listServices
      summary: Lists the services that have an instance or a policy, by name.
      tags: [discovery]
      parameters:
        - {$ref: "#/components/parameters/search"}
        - {$ref: "#/components/parameters/limit"}
        - {$ref: "#/components/parameters/cursor"}
      responses:
        "200":
          description: A page of services.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Page"
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      required: [name, instances, draining, dns, mtls]
                      properties:
                        name: {type: string}
                        instances: {type: integer, description: Includes those that are draining.}
                        draining: {type: integer}
                        dns: {type: boolean}
                        mtls: {type: boolean}
  /services/{name}:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    get:
      operationId: getService
      summary: Returns a service's instances and policy, or waits for them to change.
      tags: [discovery]
      parameters:
        - {name: after, in: query, description: "Wait while the service has this `version`.", schema: {type: string}}
        - {$ref: "#/components/parameters/wait"}
      responses:
        "200":
          description: The service. One that nobody has used has no instances and the default policy.
          content:
            application/json:
              schema:
                type: object
                required: [name, instances, policy, policy_revision, version]
                properties:
                  name: {type: string}
                  instances: {type: array, items: {$ref: "#/components/schemas/ServiceInstance"}}
                  policy: {$ref: "#/components/schemas/ServicePolicy"}
                  policy_revision: {type: integer, description: 0 if the service has no policy.}
                  version: {type: string, description: "Opaque, and the same on all nodes."}
  /services/{name}/instances/{id}:
    parameters: [{$ref: "#/components/parameters/serviceName"}, {$ref: "#/components/parameters/instanceID"}]
    put:
      operationId: registerInstance
      summary: Registers an instance on a new lease, and replaces any that has its ID.
      tags: [discovery]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [address, port]
              properties:
                address: {type: string, description: An IP address or a host name., examples: [10.0.0.7]}
                port: {type: integer, minimum: 1, maximum: 65535}
                zone: {type: string, pattern: "^[A-Za-z0-9._-]{0,63}$"}
                weight: {type: integer, minimum: 1, maximum: 10000, default: 100}
                labels: {$ref: "#/components/schemas/ServiceLabels"}
                draining: {type: boolean, default: false}
                ttl_seconds: {type: integer, minimum: 2, maximum: 3600, default: 10}
                session: {type: string, pattern: "^[A-Za-z0-9._-]{1,63}$", description: A value that is unique to the registering process.}
      responses:
        "200": {description: The instance., content: {application/json: {schema: {$ref: "#/components/schemas/ServiceInstance"}}}}
    patch:
      operationId: updateInstance
      summary: Changes an instance's drain state or weight.
      tags: [discovery]
      parameters: [{$ref: "#/components/parameters/instanceSession"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties: {draining: {type: boolean}, weight: {type: integer, minimum: 1, maximum: 10000}}
      responses:
        "200": {description: The instance., content: {application/json: {schema: {$ref: "#/components/schemas/ServiceInstance"}}}}
    delete:
      operationId: deregisterInstance
      summary: Removes an instance.
      tags: [discovery]
      parameters: [{$ref: "#/components/parameters/instanceSession"}]
      responses:
        "204": {description: Done.}
  /services/{name}/instances/{id}/heartbeat:
    parameters: [{$ref: "#/components/parameters/serviceName"}, {$ref: "#/components/parameters/instanceID"}]
    post:
      operationId: renewInstance
      summary: Restarts an instance's TTL. After status 404, register it again.
      tags: [discovery]
      parameters: [{$ref: "#/components/parameters/instanceSession"}]
      responses:
        "200": {description: The instance., content: {application/json: {schema: {$ref: "#/components/schemas/ServiceInstance"}}}}
  /services/{name}/certificate:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    post:
      operationId: issueServiceCertificate
      summary: Issues a short-lived certificate with the service's SPIFFE ID, for a new private key.
      tags: [discovery]
      responses:
        "200":
          description: The certificate, its key and the CAs of its peers, in PEM.
          content:
            application/json:
              schema:
                type: object
                required: [spiffe_id, certificate, private_key, trust_bundle, expires_ms, renew_after_ms]
                properties:
                  spiffe_id: {type: string}
                  certificate: {type: string}
                  private_key: {type: string}
                  trust_bundle: {type: string}
                  expires_ms: {type: integer, description: Milliseconds since the Unix epoch.}
                  renew_after_ms: {type: integer, description: How long to wait before asking for the next one.}
  /services/{name}/policy:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    put:
      operationId: setServicePolicy
      summary: Replaces a service's policy.
      tags: [discovery]
      parameters:
        - {name: if_revision, in: query, description: "Fail with 409 unless this is the service's `policy_revision`.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {$ref: "#/components/parameters/dryRun"}
        - {$ref: "#/components/parameters/accept"}
      requestBody:
        required: true
        content: {application/json: {schema: {$ref: "#/components/schemas/ServicePolicy"}}}
      responses:
        "200":
          description: The policy's revision, or the plan of a dry run.
          content: {application/json: {schema: {type: object, properties: {revision: {type: integer}, plan: {$ref: "#/components/schemas/LossPlan"}}}}}
    delete:
      operationId: deleteServicePolicy
      summary: Returns a service to the default policy.
      tags: [discovery]
      parameters: [{$ref: "#/components/parameters/dryRun"}, {$ref: "#/components/parameters/accept"}]
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}
  /prometheus/targets:
    get:
      operationId: listPrometheusTargets
      summary: Lists the instances of the services that the caller may read, for Prometheus's `http_sd_configs`.
      tags: [discovery]
      parameters: [{name: service, in: query, description: Only this service., schema: {$ref: "#/components/schemas/ServiceName"}}]
      responses:
        "200":
          description: A target group for each instance.
          content:
            application/json:
              schema:
                type: array
                items:
                  type: object
                  required: [targets, labels]
                  properties:
                    targets: {type: array, items: {type: string}}
                    labels: {type: object, additionalProperties: {type: string}}
  /mirrors:
    get:
      operationId: listMirrors
      summary: Lists the topics and keyspaces that mirrors have copied to the caller's tenant. For admins.
      tags: [backups]
      responses:
        "200":
          description: The copies. The source is not asked, so each is as its mirror last recorded it.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Page"
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      required: [kind, name, state, problems]
                      properties:
                        kind: {enum: [topic, keyspace]}
                        name: {type: string}
                        state: {enum: [pending, incomplete, mirrored, blocked, promoted]}
                        lag: {type: integer, description: "Offsets or revisions that the source had at `recorded_ms`, and the copy lacks."}
                        recorded_ms: {type: integer}
                        problems: {type: array, items: {type: string}}
  /backups:
    get:
      operationId: listBackups
      summary: Lists the backups in this node's backup store, newest first. For cluster admins.
      tags: [backups]
      parameters: [{$ref: "#/components/parameters/limit"}, {$ref: "#/components/parameters/cursor"}]
      responses:
        "200":
          description: A page of backups.
          content:
            application/json:
              schema:
                $ref: "#/components/schemas/Page"
                required: [location]
                properties:
                  location: {type: string}
                  problem: {type: object, description: "Why the cluster cannot take backups: `failure`, `cause` and `fix`."}
                  items:
                    type: array
                    items:
                      type: object
                      required: [id]
                      properties:
                        id: {type: string}
                        error: {type: object, description: "Why it cannot be read, instead of `details`."}
                        details:
                          type: object
                          properties:
                            created_ms: {type: integer}
                            scheduled: {type: boolean}
                            encrypted: {type: boolean}
                            own: {type: boolean, description: Whether this cluster took it.}
                            keyspaces: {type: integer}
                            topics: {type: integer}
                            omitted: {type: integer, description: Resources that it leaves out.}
                            unavailable: {type: integer, description: "Those of them that could not be read, which make it incomplete."}
                            bytes: {type: integer}
                            uploaded_bytes: {type: integer}
    post:
      operationId: createBackup
      summary: Starts a backup of the cluster to this node's backup store. For cluster admins.
      tags: [backups]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                full: {type: boolean, description: "Share no chunks with the previous backup."}
      responses:
        "200": {$ref: "#/components/responses/BackupJob"}
  /backups/{name}/verify:
    post:
      operationId: verifyBackup
      summary: Starts to download and check every object of a backup. For cluster admins.
      tags: [backups]
      parameters:
        - {name: name, in: path, required: true, description: "The backup's ID, or `latest`.", schema: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/BackupJob"}
  /backups/{name}:
    get:
      operationId: getBackup
      summary: Lists the tenants, topics and keyspaces in a backup, and those that it lacks. For cluster admins.
      tags: [backups]
      parameters:
        - {name: name, in: path, required: true, description: "The backup's ID, or `latest`.", schema: {type: string}}
      responses:
        "200":
          description: The contents.
          content:
            application/json:
              schema:
                type: object
                required: [id, created_ms, items]
                properties:
                  id: {type: string}
                  created_ms: {type: integer}
                  items:
                    type: array
                    items:
                      type: object
                      required: [kind, name]
                      properties:
                        kind: {enum: [tenant, topic, keyspace, cache-prefix]}
                        name: {type: string}
                        bytes: {type: integer}
                        partitions: {type: integer}
                        groups: {type: integer, description: The groups that have offsets in a topic.}
                        omitted: {type: string, description: Why it is not in the backup.}
    delete:
      operationId: deleteBackup
      summary: Deletes one of this cluster's backups, and the data that no other backup shares. For cluster admins.
      tags: [backups]
      parameters:
        - {name: name, in: path, required: true, description: "The backup's ID.", schema: {type: string}}
        - {$ref: "#/components/parameters/dryRun"}
        - {$ref: "#/components/parameters/accept"}
      responses:
        "200": {$ref: "#/components/responses/Plan"}
        "204": {description: Done.}

  /restores:
    post:
      operationId: restoreBackup
      summary: Starts to restore the cluster, or one tenant, topic, keyspace or durable prefix. For cluster admins.
      tags: [backups]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [backup]
              properties:
                backup: {type: string, description: "An ID, or `latest` for the newest backup that has the selection."}
                tenant: {type: string}
                topic: {type: string, description: "NAME or TENANT/NAME."}
                keyspace: {type: string, description: "NAME or TENANT/NAME."}
                cache_prefix: {type: string, description: "A durable prefix of `tenant`, or else of the default tenant."}
                new_name: {type: string}
                bump_revision: {type: integer, format: int64, description: "The least rise of the revisions; 0 keeps them and the history."}
                mark_compacted: {type: boolean, deprecated: true}
                skip_existing: {type: boolean}
                ignore_placement: {type: boolean}
                skip_verify: {type: boolean}
                replace: {type: boolean}
                keep_partial: {type: boolean}
                to_ms: {type: integer, format: int64, description: Keeps what the topic had committed by then.}
                accept: {type: array, items: {type: string}, description: The names of the plan's risks to accept.}
                plan_digest: {type: string, description: That of a dry run. The job fails if it would replace anything else.}
                topic_settings: {type: object, additionalProperties: {type: string}}
                dry_run: {type: boolean}
      responses:
        "200": {$ref: "#/components/responses/BackupJob"}

  /backup-jobs:
    get:
      operationId: listBackupJobs
      summary: Lists the running and recent jobs of all nodes, without their notes and resources. For cluster admins.
      tags: [backups]
      responses:
        "200":
          description: The jobs, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [items]
                properties:
                  items: {type: array, items: {$ref: "#/components/schemas/BackupJob"}}
                  total: {type: integer}

  /backup-jobs/{name}/resume:
    post:
      operationId: resumeRestore
      summary: Continues a failed restore under its ID, and returns any other job as it is. For cluster admins.
      tags: [backups]
      parameters:
        - {name: name, in: path, required: true, description: "The job's ID.", schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                dry_run: {type: boolean}
                accept: {type: array, items: {type: string}, description: The names of the plan's risks to accept.}
                plan_digest: {type: string, description: That of a dry run. The job fails if it would replace anything else.}
      responses:
        "200": {$ref: "#/components/responses/BackupJob"}

  /backup-jobs/{name}:
    delete:
      operationId: cancelBackupJob
      summary: Asks a job to stop; it fails once it has cleaned up. A failed restore is abandoned. For cluster admins.
      tags: [backups]
      parameters:
        - {name: name, in: path, required: true, description: "The job's ID.", schema: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/BackupJob"}
    get:
      operationId: getBackupJob
      summary: Shows a backup or restore of any node. For cluster admins.
      tags: [backups]
      parameters:
        - {name: name, in: path, required: true, description: "The job's ID.", schema: {type: string}}
      responses:
        "200": {$ref: "#/components/responses/BackupJob"}

  /apply:
    post:
      operationId: apply
      summary: Creates, changes and optionally deletes resources until they match the request.
      description: >-
        An omitted field is not managed. Admins, regions, quotas and settings that are given replace the
        current ones. Everything is checked before the first change, but the changes are not atomic.
      tags: [apply]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [tenants]
              properties:
                tenants: {type: array, items: {$ref: "#/components/schemas/TenantResource"}}
                prune: {type: boolean, description: "Delete the keyspaces, topics, users and ACLs that a given list lacks."}
                dry_run: {type: boolean}
                plan_id: {type: string, description: "Fail with 409 unless the changes are those of the dry run that returned it."}
                accept: {type: array, items: {type: string}, description: The names of the plan's risks to accept.}
      responses:
        "200":
          description: The changes that were made, or that would be made.
          content:
            application/json:
              schema:
                type: object
                required: [changes, plan_id, plan]
                properties: {plan_id: {type: string}, plan: {$ref: "#/components/schemas/LossPlan"}, changes: {type: array, items: {$ref: "#/components/schemas/Change"}}}

  /export:
    get:
      operationId: export
      summary: Returns the resources of the tenants that the caller administers, in the form that apply takes.
      tags: [apply]
      parameters:
        - {name: tenant, in: query, description: Only this tenant., schema: {type: string}}
      responses:
        "200":
          description: The tenants without passwords, and a description of each piece of configuration that apply cannot take.
          content:
            application/json:
              schema:
                type: object
                required: [tenants, omitted]
                properties:
                  tenants: {type: array, items: {$ref: "#/components/schemas/TenantResource"}}
                  omitted: {type: array, items: {type: string}}

  /health:
    get:
      operationId: getHealth
      summary: Runs the health checks. A tenant's admin sees only that tenant's conditions.
      tags: [diagnosis]
      responses:
        "200":
          description: The results, and the worst of their statuses.
          content:
            application/json:
              schema:
                type: object
                required: [status, checks]
                properties:
                  status: {type: string, enum: [ok, warning, critical, unknown]}
                  checks: {type: array, items: {$ref: "#/components/schemas/CheckResult"}}
  /diagnostics:
    get:
      operationId: getDiagnostics
      summary: Runs the checks of `martlet doctor`. For cluster admins.
      tags: [diagnosis]
      responses:
        "200":
          description: The results.
          content:
            application/json:
              schema:
                type: object
                required: [checks]
                properties:
                  checks: {type: array, items: {$ref: "#/components/schemas/CheckResult"}}
  /traffic:
    get:
      operationId: getTraffic
      summary: Measures the cluster's traffic for about a second; a tenant's admin gets only its own tenant's.
      tags: [diagnosis]
      parameters:
        - {$ref: "#/components/parameters/limit"}
        - {name: history_ms, in: query, description: "Add this much `history`; nodes keep ten minutes in memory.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
      responses:
        "200": {description: The rates and the busiest resources., content: {application/json: {schema: {$ref: "#/components/schemas/Traffic"}}}}
  /events:
    get:
      operationId: listEvents
      summary: Lists the recent events of all nodes, newest first. For cluster admins.
      tags: [diagnosis]
      parameters: [{$ref: "#/components/parameters/limit"}]
      responses:
        "200":
          description: The events.
          content:
            application/json:
              schema:
                type: object
                required: [items]
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      required: [time_ms, node, level, message, fields]
                      properties:
                        time_ms: {type: integer}
                        node: {type: string}
                        level: {type: string}
                        message: {type: string}
                        fields: {type: object, additionalProperties: {type: string}}
  /slow-requests:
    get:
      operationId: listSlowRequests
      summary: Lists the recent slow requests of all nodes, newest first. For cluster admins.
      tags: [diagnosis]
      parameters: [{$ref: "#/components/parameters/limit"}]
      responses:
        "200":
          description: The requests.
          content:
            application/json:
              schema:
                type: object
                required: [items]
                properties:
                  items:
                    type: array
                    items:
                      type: object
                      required: [time_ms, node, protocol, method, duration_ms, status]
                      properties:
                        time_ms: {type: integer}
                        node: {type: string}
                        protocol: {type: string}
                        method: {type: string}
                        tenant: {type: string}
                        user: {type: string}
                        resource: {type: string}
                        duration_ms: {type: number}
                        status: {type: string}
                        trace_id: {type: string}
  /debug-bundle:
    get:
      operationId: getDebugBundle
      summary: Collects the archive of `martlet debug bundle`. For cluster admins.
      tags: [diagnosis]
      responses:
        "200": {description: The archive., content: {application/gzip: {}}}
  /debug-profile:
    post:
      operationId: takeProfile
      summary: Reports this node's memory and samples its CPU time, for `martlet debug profile`. For cluster admins.
      tags: [diagnosis]
      parameters:
        - {name: seconds, in: query, description: "How long to sample; 0 reports only the memory. A node takes one profile at a time, and answers a second with 409.", schema: {type: integer, minimum: 0, maximum: 60, default: 10}}
      responses:
        "200":
          description: The profile.
          content:
            application/json:
              schema:
                type: object
                required: [node, time_ms, duration_ms, period_ns, stacks, lost_samples]
                properties:
                  node: {type: string}
                  build_id: {type: string, description: The program's build ID in hexadecimal.}
                  time_ms: {type: integer, description: When sampling began.}
                  duration_ms: {type: integer}
                  period_ns: {type: integer, description: The CPU time that one sample stands for.}
                  stacks:
                    type: array
                    items:
                      type: object
                      required: [thread, backtrace, samples]
                      properties:
                        thread: {type: string}
                        backtrace: {type: string, description: "Frames separated by spaces, innermost first: `0xADDRESS` in the program's file, or a name."}
                        samples: {type: integer}
                  lost_samples: {type: integer, description: The samples for which the node had no room.}
                  resident_bytes: {type: integer}
                  memory:
                    type: array
                    description: Largest first; absent if the node could not report it.
                    items:
                      type: object
                      required: [subsystem, bytes]
                      properties:
                        subsystem: {type: string}
                        bytes: {type: integer}

components:
  securitySchemes:
    basic: {type: http, scheme: basic, description: "A cluster user, such as `admin` or `acme/alice`."}
    bearer: {type: http, scheme: bearer, description: An OIDC token.}
    cookie: {type: apiKey, in: cookie, name: martlet_session}

  parameters:
    name: {name: name, in: path, required: true, description: Percent-encoded., schema: {type: string, minLength: 1}}
    flagSet: {name: name, in: path, required: true, schema: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$"}}
    flagVersion: {name: version, in: query, description: A version from the history; by default the current one., schema: {type: integer, minimum: 1, maximum: 9007199254740991}}
    ifFlagVersion: {name: if_version, in: query, description: "Fail with 409 unless this is the set's version; 0 means that the set must not exist.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
    flagComment: {name: comment, in: query, description: "The reason for the change, in at most 512 bytes.", schema: {type: string, maxLength: 512}}
    dryRun: {name: dry_run, in: query, description: "Return the plan, and change nothing.", schema: {type: boolean, default: false}}
    accept: {name: accept, in: query, description: "The names of the plan's risks to proceed despite, separated by commas.", schema: {type: string}}
    flagDryRun: {name: dry_run, in: query, description: Only report what would change., schema: {type: boolean, default: false}}
    tenant: {name: tenant, in: query, description: "A tenant other than the caller's, which only a cluster admin may name.", schema: {type: string, minLength: 1}}
    search: {name: search, in: query, description: "Return only items that contain this text, ignoring ASCII case.", schema: {type: string, maxLength: 256}}
    decode: {name: decode, in: query, description: "`schema` adds `decoded_key` and `decoded_value`.", schema: {type: string, enum: [raw, schema], default: raw}}
    limit: {name: limit, in: query, description: The most items to return., schema: {type: integer, minimum: 1, maximum: 500, default: 50}}
    cursor: {name: cursor, in: query, description: "The `next_cursor` of the previous page.", schema: {type: string}}
    wait: {name: wait_ms, in: query, description: How long to wait if there is nothing to return., schema: {type: integer, minimum: 0, maximum: 30000, default: 0}}
    serviceName: {name: name, in: path, required: true, schema: {$ref: "#/components/schemas/ServiceName"}}
    instanceID: {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/ServiceName"}}
    instanceSession: {name: session, in: query, description: "Fail with 409 unless the instance was registered with this `session`.", schema: {type: string}}
    key: {name: key, in: query, required: true, schema: {type: string, minLength: 1}}
    prefix: {name: prefix, in: query, description: Only keys that start with this., schema: {type: string}}
    cachePrefix: {name: prefix, in: query, required: true, description: Only a durable prefix may be empty., schema: {type: string}}
    encoding: {name: encoding, in: query, description: "The encoding of `key` or `prefix`.", schema: {type: string, enum: [utf8, base64], default: utf8}}
    ifRevision: {name: if_revision, in: query, description: "Fail with 409 unless this is the key's `mod_revision`; 0 means that the key must not exist.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}

  responses:
    BackupJob:
      description: The job, which continues after the response.
      content:
        application/json:
          schema: {$ref: "#/components/schemas/BackupJob"}
    Error:
      description: The request failed. After status 503 or 504, a change may or may not have been made.
      content:
        application/json:
          schema:
            type: object
            required: [code, message]
            properties:
              code:
                type: string
                enum: [invalid_request, unauthenticated, forbidden, not_found, method_not_allowed, conflict, compacted, precondition_failed, too_large, unsupported_media_type, unknown_host, throttled, internal, unavailable, timeout]
              message: {type: string}
              plan: {$ref: "#/components/schemas/LossPlan"}
    Plan:
      description: The plan of a dry run.
      content: {application/json: {schema: {$ref: "#/components/schemas/DryRun"}}}
    FlagVersions:
      description: Versions of flag sets.
      content: {application/json: {schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/FlagSetVersion"}}}}}}
    FlagChange:
      description: "The resulting version; `changed` is false if the set already had this definition."
      content: {application/json: {schema: {$ref: "#/components/schemas/FlagSetVersion", required: [changed], properties: {changed: {type: boolean}}}}}
    Created:
      description: The resource was created.
      content: {application/json: {schema: {type: object, required: [name], properties: {name: {type: string}}}}}
    Tenant:
      description: The tenant.
      content: {application/json: {schema: {$ref: "#/components/schemas/Tenant"}}}
    Session:
      description: The caller.
      content:
        application/json:
          schema:
            type: object
            required: [state, login_methods]
            properties:
              state:
                type: string
                enum: [authenticated, anonymous, login_required, disabled]
                description: "`anonymous` has access without a login. With `disabled`, `message` says how to enable the API."
              message: {type: string}
              login_methods: {type: array, description: Empty if the connection is neither encrypted nor local., items: {type: string, enum: [password, token]}}
              user: {type: string}
              tenant: {type: string}
              cluster_admin: {type: boolean}
              tenant_admin: {type: boolean}
              node: {type: string, description: The name of the node that answers.}
              version: {type: string}

  schemas:
    DryRun: {type: object, required: [plan], properties: {plan: {$ref: "#/components/schemas/LossPlan"}}}
    LossPlan:
      type: object
      description: What an irreversible request discards. The request fails with 409 and this plan unless `accept` names every risk.
      required: [action, effects, risks]
      properties:
        action: {type: string}
        effects: {type: array, description: What the request itself asks to discard., items: {type: string}}
        risks:
          type: array
          description: Losses that the request does not imply, and checks that did not finish.
          items:
            type: object
            required: [kind, name, description, fix, accepted]
            properties:
              kind: {type: string, enum: [loss, unknown]}
              name: {type: string}
              description: {type: string}
              fix: {type: string}
              accepted: {type: boolean}
    CheckResult:
      type: object
      required: [name, status, finding]
      properties:
        name: {type: string}
        status: {type: string, enum: [ok, warning, critical, unknown]}
        finding: {type: string}
        fix: {type: string}
    Connections:
      type: object
      required: [items, total, unreachable_nodes]
      properties:
        items:
          type: array
          items:
            type: object
            required: [node, user, protocol, host, opened_at, credentials]
            properties: {node: {type: string}, user: {type: string}, protocol: {type: string}, host: {type: string}, opened_at: {type: integer}, credentials: {type: array, items: {type: string}}}
        total: {type: integer}
        unreachable_nodes: {type: array, items: {type: string}}
    Revocation:
      type: object
      required: [id, revoked_at, kept_until]
      properties: {id: {type: string}, revoked_at: {type: integer}, kept_until: {type: integer}}
    BackupJob:
      type: object
      required: [id, state, phase, bytes, backup, resources, notes]
      properties:
        id: {type: string}
        state: {enum: [running, succeeded, failed]}
        phase: {enum: [copying, checking, verifying, restoring]}
        bytes: {type: integer, description: "Transferred in this phase."}
        expected_bytes: {type: integer, description: "The total of this phase, except in a backup."}
        parts: {type: integer, description: The partitions and keyspaces that a backup has copied.}
        expected_parts: {type: integer}
        plan: {$ref: "#/components/schemas/LossPlan"}
        plan_digest: {type: string}
        resumable: {type: boolean}
        backup: {type: string}
        resources: {type: array, items: {type: string}}
        notes: {type: array, items: {type: string}}
        failures: {type: array, items: {type: string}}
        access_changes: {type: array, items: {type: string}}
        replaced: {type: array, items: {type: string}}
        kind: {enum: [backup, restore]}
        node: {type: string}
        started: {type: integer, format: int64, description: "Milliseconds since 1970."}
        total_bytes: {type: integer}
        uploaded_bytes: {type: integer}
        error:
          type: object
          required: [failure, cause, fix]
          properties: {failure: {type: string}, cause: {type: string}, fix: {type: string}}
    Page:
      type: object
      required: [items]
      properties:
        items: {type: array}
        total: {type: integer, description: "The number of matching items, where it is known."}
        next_cursor: {type: string}
    Bytes:
      type: object
      description: Text if it is valid UTF-8, and otherwise base64. Lists truncate values to 4 KiB.
      required: [data, encoding, size, truncated]
      properties:
        data: {type: string}
        encoding: {type: string, enum: [utf8, base64]}
        size: {type: integer, description: The whole size in bytes.}
        truncated: {type: boolean}
    FlagSetVersion:
      type: object
      required: [name, version, time, changes, flags]
      properties:
        name: {type: string}
        version: {type: integer, description: Starts at 1 and rises with each change.}
        time: {type: integer}
        user: {type: string}
        changes: {type: string, description: "What changed, for people to read."}
        comment: {type: string}
        flags: {type: integer, description: The number of flags.}
    FlagSet: {$ref: "#/components/schemas/FlagSetVersion", required: [definition], properties: {definition: {$ref: "#/components/schemas/FlagDefinition"}}}
    FlagDefinition:
      type: object
      description: A definition in flagd's format.
      required: [flags]
      properties:
        flags: {type: [object, array]}
        $evaluators: {type: object}
        metadata: {type: [object, 'null']}
    BytesInput:
      type: object
      additionalProperties: false
      required: [data]
      properties: {data: {type: string}, encoding: {type: string, enum: [utf8, base64], default: utf8}}
    CachePrefix:
      type: object
      required: [prefix, mode, keyspace]
      properties:
        prefix: {type: string}
        mode: {enum: [durable, volatile, write-through, write-back]}
        keyspace: {type: string, description: Empty unless the prefix is backed.}
        delay_ms: {type: integer}
        compact: {type: boolean}
        clearable: {type: boolean}
        id: {type: string, description: "Tells a durable prefix's partitions from those that it had before."}
        partitions: {type: integer}
        missing_partitions: {type: array, items: {type: string}, description: The keyspaces that do not exist.}
        keys: {type: integer, description: "In a list, the keys of a durable prefix; omitted if they could not be counted."}
        move: {type: string, description: Describes a move of its keys that is under way.}
        bytes: {type: integer, description: "In a list, the size of one replica of each partition; omitted if one did not answer."}
        replicas: {type: integer}
        regions: {type: array, items: {type: string}}
        leader_region: {type: string}
    CachePrefixResource:
      required: [mode]
      description: An existing durable prefix keeps the settings that are omitted. An empty `leader_region` lets any region lead.
      properties:
        prefix: {description: "Required in a manifest, and not allowed elsewhere."}
    ServiceName: {type: string, pattern: "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$"}
    ServiceMilliseconds: {type: integer, minimum: 1, maximum: 86400000}
    ServiceLabels:
      type: object
      description: Names have up to 63 characters from a-z, 0-9 and _, and start with a letter.
      maxProperties: 16
      additionalProperties: {type: string, maxLength: 256, description: Up to 256 bytes without control characters.}
    ServiceInstance:
      type: object
      required: [id, address, port, zone, weight, labels, draining]
      properties:
        id: {type: string}
        address: {type: string}
        port: {type: integer}
        zone: {type: string}
        weight: {type: integer}
        labels: {$ref: "#/components/schemas/ServiceLabels"}
        draining: {type: boolean}
    ServiceSplit:
      type: array
      maxItems: 16
      items:
        type: object
        additionalProperties: false
        required: [labels, weight]
        properties:
          labels: {$ref: "#/components/schemas/ServiceLabels"}
          weight: {type: integer, minimum: 0, maximum: 10000}
    ServiceRetries:
      type: object
      additionalProperties: false
      required: [attempts, "on"]
      properties:
        attempts: {type: integer, minimum: 1, maximum: 10}
        "on":
          type: array
          minItems: 1
          uniqueItems: true
          items: {enum: [5xx, gateway-error, connect-failure, refused-stream, reset, unavailable, cancelled, deadline-exceeded, internal, resource-exhausted]}
        per_try_timeout_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
        backoff_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
    ServicePolicy:
      type: object
      additionalProperties: false
      properties:
        dns: {type: boolean, default: false, description: Whether anyone may look the service up by DNS.}
        protocol: {enum: [http, grpc, tcp], default: http}
        split: {$ref: "#/components/schemas/ServiceSplit"}
        routes:
          type: array
          maxItems: 32
          items:
            type: object
            additionalProperties: false
            properties:
              path_prefix: {type: string}
              headers: {type: object, maxProperties: 8, additionalProperties: {type: string}}
              split: {$ref: "#/components/schemas/ServiceSplit"}
              timeout_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
              retries: {$ref: "#/components/schemas/ServiceRetries"}
        timeout_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
        retries: {$ref: "#/components/schemas/ServiceRetries"}
        outlier_ejection:
          type: object
          additionalProperties: false
          properties:
            consecutive_errors: {type: integer, minimum: 1, maximum: 1000}
            failure_percent: {type: integer, minimum: 1, maximum: 100}
            minimum_requests: {type: integer, minimum: 1, maximum: 1000000}
            interval_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
            ejection_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
            max_ejected_percent: {type: integer, minimum: 1, maximum: 100}
        mtls:
          type: object
          additionalProperties: false
          properties:
            allowed_callers: {type: array, maxItems: 256, description: "If absent, every service of the tenant.", items: {$ref: "#/components/schemas/ServiceName"}}
    Cluster:
      type: object
      required: [id, requires_authentication, feature_level, nodes, groups, leaderless, under_replicated, unhealthy, violations]
      properties:
        id: {type: string}
        requires_authentication: {type: boolean}
        feature_level: {type: integer}
        nodes: {type: array, items: {$ref: "#/components/schemas/Node"}}
        tolerated_failures: {type: integer, description: How many more voters can fail before the control group loses its quorum. Groups with fewer replicas tolerate fewer.}
        removed_nodes:
          type: array
          description: Former members that some groups still count.
          items:
            type: object
            required: [id, down, replicas, offline_replicas, votes]
            properties:
              id: {type: string}
              down: {type: boolean}
              replicas: {type: integer, description: Replicas that have not been rebuilt elsewhere yet.}
              offline_replicas: {type: integer, description: Those of them whose group has no live majority.}
              votes: {type: integer, description: Groups that still count its vote.}
        groups: {type: integer, description: "Raft groups: partitions, keyspaces, coordinators and the control group."}
        leaderless: {type: integer}
        under_replicated: {type: integer}
        unhealthy:
          type: array
          description: "A bounded list, leaderless groups first."
          items:
            type: object
            required: [name, leaderless, in_sync, desired, missing]
            properties:
              name: {type: string}
              leaderless: {type: boolean}
              in_sync: {type: integer}
              desired: {type: integer}
              missing: {type: array, description: Node IDs., items: {type: string}}
        violations:
          type: array
          description: A bounded list of groups that break a rack or region rule.
          items: {type: object, required: [name, problem], properties: {name: {type: string}, problem: {type: string}}}
    Node:
      type: object
      required: [id, name, down, drained, leaving, learner, safe_to_stop, replicas, in_sync_replicas, peer_urls, client_urls]
      properties:
        id: {type: string, description: "Hexadecimal, as etcdctl shows it."}
        name: {type: string, description: Empty until the node has started.}
        broker_id: {type: integer, description: Identifies the node in a topic's partitions.}
        region: {type: string}
        rack: {type: string}
        down: {type: boolean}
        drained: {type: boolean}
        leaving: {type: boolean}
        learner: {type: boolean, description: It was added as a learner and has not been promoted.}
        voter: {type: boolean, description: "It votes in the control group and the default keyspace. A member that is neither a voter nor a learner is a standby."}
        safe_to_stop: {type: boolean}
        replicas: {type: integer}
        in_sync_replicas: {type: integer}
        peer_urls: {type: array, items: {type: string}}
        client_urls: {type: array, items: {type: string}}
    Moves:
      type: object
      required: [paused, active_count, planned_count, active, planned]
      properties:
        paused: {type: boolean}
        active_count: {type: integer}
        planned_count: {type: integer}
        active: {type: array, items: {$ref: "#/components/schemas/Move"}}
        planned: {type: array, items: {$ref: "#/components/schemas/Move"}}
    Move:
      type: object
      required: [name, source, target, stalled_by]
      properties:
        name: {type: string}
        source: {type: array, description: Node IDs., items: {type: string}}
        target: {type: array, items: {type: string}}
        stalled_by: {type: array, items: {type: string}}
        bytes: {type: integer}
        percent_copied: {type: integer}
        reason: {type: string}
    NodeUsage:
      type: object
      description: An unknown size is omitted.
      required: [id, name]
      properties:
        id: {type: string}
        name: {type: string}
        disk_total_bytes: {type: integer, description: The size of the data directory's file system.}
        disk_used_bytes: {type: integer}
        disk_free_bytes: {type: integer}
        disk_reserve_bytes: {type: integer, description: The free space that topics may not use.}
        key_bytes: {type: integer, description: The memory that keyspaces take.}
        key_limit_bytes: {type: integer}
        memory_bytes: {type: integer}
        error: {type: string, description: Why the member has not answered.}
    TopicSummary:
      type: object
      required: [name, internal, partitions, replicas, under_replicated, offline]
      properties:
        name: {type: string}
        internal: {type: boolean}
        partitions: {type: integer}
        replicas: {type: integer}
        under_replicated: {type: integer}
        offline: {type: integer}
        messages: {type: integer, description: "End offsets minus start offsets, which includes compacted records and transaction markers."}
        bytes: {type: integer, description: "The local records of one replica. Omitted if unknown, or if the caller may not describe the cluster."}
        disk_bytes: {type: integer, description: The same for all replicas together.}
    Topic:
      type: object
      required: [name, id, internal, partitions]
      properties:
        name: {type: string}
        id: {type: string}
        internal: {type: boolean}
        partitions:
          type: array
          items:
            type: object
            required: [partition, replicas, in_sync_replicas]
            properties:
              partition: {type: integer}
              leader: {type: integer, description: A broker ID; omitted if the partition is offline.}
              replicas: {type: array, items: {type: integer}}
              in_sync_replicas: {type: array, items: {type: integer}}
              start: {type: integer}
              end: {type: integer}
              bytes: {type: integer, description: As in TopicSummary.}
              disk_bytes: {type: integer}
        settings:
          type: array
          description: Omitted if the caller may not describe them.
          items:
            type: object
            required: [name, origin, read_only]
            properties:
              name: {type: string}
              value: {type: string}
              origin: {type: string, enum: [topic, cluster, default]}
              read_only: {type: boolean}
    Message:
      type: object
      required: [partition, offset, time_ms, headers]
      properties:
        partition: {type: integer}
        offset: {type: integer}
        time_ms: {type: integer}
        key: {$ref: "#/components/schemas/Bytes"}
        value: {$ref: "#/components/schemas/Bytes"}
        decoded_key: {$ref: "#/components/schemas/DecodedField"}
        decoded_value: {$ref: "#/components/schemas/DecodedField"}
        headers:
          type: array
          description: Lists return at most 32 headers. A name that is not UTF-8 also has `name_bytes`.
          items: {type: object, required: [name], properties: {name: {type: string}, name_bytes: {$ref: "#/components/schemas/Bytes"}, value: {$ref: "#/components/schemas/Bytes"}}}
    DecodedField:
      type: object
      description: A key or value that starts with the ID of a registered schema, as JSON text or with the reason why it was not decoded.
      required: [schema_id]
      properties: {schema_id: {type: integer}, json: {$ref: "#/components/schemas/Bytes"}, error: {type: string}}
    Subject:
      type: object
      required: [name, compatibility, mode, deleted]
      properties:
        name: {type: string}
        type: {type: string, enum: [AVRO, PROTOBUF, JSON]}
        latest_version: {type: integer}
        compatibility: {type: string, description: "The level in effect, such as BACKWARD."}
        mode: {type: string, enum: [READWRITE, READONLY, READONLY_OVERRIDE, IMPORT]}
        deleted: {type: boolean, description: Whether all versions are soft-deleted.}
        versions:
          type: array
          description: Oldest first; lists omit it.
          items: {type: object, required: [version, id, deleted], properties: {version: {type: integer}, id: {type: integer}, deleted: {type: boolean}}}
    SubjectVersion:
      type: object
      required: [version, id, deleted, type, schema, references, referenced_by]
      properties:
        version: {type: integer}
        id: {type: integer}
        deleted: {type: boolean}
        type: {type: string, enum: [AVRO, PROTOBUF, JSON]}
        schema: {type: string}
        references: {type: array, items: {type: object, required: [name, subject, version], properties: {name: {type: string}, subject: {type: string}, version: {type: integer}}}}
        referenced_by: {type: array, items: {type: object, required: [subject, version], properties: {subject: {type: string}, version: {type: integer}}}}
    MessagePage:
      type: object
      required: [items, scanned, tail_cursor, unavailable_partitions]
      properties:
        items: {type: array, items: {$ref: "#/components/schemas/Message"}}
        scanned: {type: integer, description: "The records that this page covers, including those that the filter rejected."}
        next_cursor: {type: string}
        tail_cursor: {type: string, description: "With `order=oldest`, reads what follows this page, or the topic's end for `order=newest`."}
        unavailable_partitions: {type: array, description: Partitions that were not read to the end for lack of a leader or because of damaged records., items: {type: integer}}
    GroupSummary:
      type: object
      required: [name, state, protocol]
      properties:
        name: {type: string}
        state: {type: string}
        protocol: {type: string}
        members: {type: integer}
        topics: {type: array, items: {type: string}}
        lag: {type: integer, description: Omitted unless it is known for every partition.}
    Group:
      type: object
      required: [name, state, members, partitions]
      properties:
        name: {type: string}
        state: {type: string}
        members:
          type: array
          items: {type: object, required: [id, client, host], properties: {id: {type: string}, client: {type: string}, host: {type: string}, instance: {type: string}}}
        partitions:
          type: array
          items:
            type: object
            required: [topic, partition]
            properties:
              topic: {type: string}
              partition: {type: integer}
              committed: {type: integer}
              end: {type: integer}
              lag: {type: integer}
              member: {type: string}
    OffsetReset:
      type: object
      additionalProperties: false
      required: [topic, to]
      properties:
        topic: {type: string}
        partitions: {type: array, description: All if omitted., minItems: 1, items: {type: integer, minimum: 0, maximum: 2147483647}}
        to: {type: string, enum: [start, end, offset, time]}
        value: {type: integer, minimum: 0, maximum: 9007199254740991, description: "The offset or the time, if `to` needs one."}
        dry_run: {type: boolean}
        accept: {type: array, description: "The names of the plan's risks to proceed despite.", items: {type: string}}
    MovedOffsets:
      type: object
      required: [partitions]
      properties:
        plan: {$ref: "#/components/schemas/LossPlan"}
        partitions:
          type: array
          items: {type: object, required: [partition, offset], properties: {partition: {type: integer}, before: {type: integer}, offset: {type: integer}}}
    QueueSummary:
      type: object
      required: [name, state]
      properties:
        name: {type: string}
        state: {type: string}
        members: {type: integer}
        topics: {type: array, items: {type: string}}
        lag: {type: integer, description: Omitted unless it is known for every partition.}
    Queue:
      type: object
      required: [name, state, topics, members, partitions]
      properties:
        name: {type: string}
        state: {type: string}
        topics: {type: array, items: {type: string}}
        lag: {type: integer, description: "The records that are waiting or being processed; omitted unless it is known for every partition."}
        members:
          type: array
          items: {type: object, required: [id, client, host, partitions], properties: {id: {type: string}, client: {type: string}, host: {type: string}, partitions: {type: integer}}}
        partitions:
          type: array
          items: {type: object, required: [topic, partition], properties: {topic: {type: string}, partition: {type: integer}, start_offset: {type: integer}, lag: {type: integer}}}
    Keyspace:
      type: object
      required: [name, revision, nodes]
      properties:
        name: {type: string}
        revision: {type: integer, description: 0 if no replica has answered.}
        bytes: {type: integer, description: Keys and values with their history; omitted if no replica has answered.}
        quota_bytes: {type: integer, description: The size at which it raises NOSPACE; omitted if there is none.}
        memory_bytes: {type: integer, description: What it takes of a node's memory for keys; omitted if unknown.}
        alarms: {type: array, description: Omitted if unknown., items: {type: string, enum: [NOSPACE, CORRUPT]}}
        leader: {type: string, description: A node ID.}
        nodes: {type: array, description: The IDs of the nodes that hold it; empty if all do., items: {type: string}}
        replicas: {type: integer}
        regions: {type: array, items: {type: string}}
        leader_region: {type: string}
    PastVersions:
      $ref: "#/components/schemas/Page"
      required: [compacted]
      properties:
        compacted: {type: boolean, description: Older versions were removed by compaction.}
        items:
          type: array
          items:
            $ref: "#/components/schemas/KeyValue"
            properties:
              time: {type: integer, description: "When it was written, in milliseconds since 1970; absent if unknown."}
              deleted_revision: {type: integer, description: The revision that deleted this version.}
              deleted_time: {type: integer}
    KeyValue:
      type: object
      required: [key, value, create_revision, mod_revision, version]
      properties:
        key: {$ref: "#/components/schemas/Bytes"}
        value: {$ref: "#/components/schemas/Bytes"}
        create_revision: {type: integer}
        mod_revision: {type: integer}
        version: {type: integer}
        lease: {type: string, description: The lease ID in hexadecimal.}
    QuotaName:
      type: string
      description: Rates are per second, and sizes in bytes. The first five are counted on each node.
    Quotas:
      type: object
      propertyNames: {$ref: "#/components/schemas/QuotaName"}
      additionalProperties: {type: integer, minimum: 1}
    Tenant:
      type: object
      required: [name, suspended, admins, regions, quotas, keyspaces, topics, partitions, users, acls]
      properties:
        name: {type: string}
        suspended: {type: boolean}
        admins: {type: array, items: {type: string}}
        regions: {type: array, items: {type: string}}
        quotas: {$ref: "#/components/schemas/Quotas"}
        user_quotas: {type: object, additionalProperties: {$ref: "#/components/schemas/Quotas"}}
        client_quotas:
          type: array
          items:
            type: object
            required: [client_id, quotas]
            properties:
              client_id: {type: string, description: A Kafka client ID; empty for each without a limit of its own.}
              user: {type: string, description: Omitted if all users share the limits.}
              quotas: {$ref: "#/components/schemas/Quotas"}
        keyspaces: {type: integer}
        topics: {type: integer}
        partitions: {type: integer}
        users: {type: integer}
        acls: {type: integer}
    ACL:
      properties: {prefix: {default: false}, deny: {default: false}, host: {default: "*"}}
    TopicResource:
      properties:
        name: {pattern: "^[A-Za-z0-9._-]{1,249}$"}
    TrashItem:
      type: object
      required: [id, kind, name, deleted_ms, expires_ms, paused, partitions, bytes, name_taken]
      properties:
        id: {type: integer, description: Names one deletion.}
        kind: {type: string, enum: [topic, keyspace, tenant]}
        name: {type: string}
        deleted_ms: {type: integer}
        expires_ms: {type: integer}
        paused: {type: boolean, description: Whether a pause of automatic deletion keeps it from expiring.}
        partitions: {type: integer, description: 0 for a keyspace.}
        bytes: {type: integer, description: The size of one replica; reported a few seconds after the deletion.}
        name_taken: {type: boolean}
        cache_prefix: {type: string, description: "For a partition of a durable prefix, that prefix."}
    TenantResource:
      type: object
      additionalProperties: false
      properties:
        name: {type: string, description: "The caller's own tenant if omitted."}
        admins: {type: array, items: {type: string}}
        regions: {type: array, items: {type: string}}
        quotas: {$ref: "#/components/schemas/Quotas"}
        user_quotas: {type: object, additionalProperties: {$ref: "#/components/schemas/Quotas"}}
        keyspaces: {type: array, items: {$ref: "#/components/schemas/KeyspaceResource"}}
        topics: {type: array, items: {$ref: "#/components/schemas/TopicResource"}}
        cache_prefixes: {type: array, items: {$ref: "#/components/schemas/CachePrefixResource"}}
        acls: {type: array, items: {$ref: "#/components/schemas/ACL"}}
        users:
          type: array
          items:
            type: object
            additionalProperties: false
            required: [name]
            properties:
              name: {type: string}
              password: {type: string, minLength: 1}
              initial_password: {type: string, minLength: 1, description: Used only to create a user that has no password here.}
    Change:
      type: object
      required: [action, kind, tenant, name, fields]
      properties:
        action: {type: string, enum: [create, update, delete]}
        kind: {type: string, enum: [tenant, quotas, keyspace, topic, cache-prefix, user, acl]}
        tenant: {type: string}
        name: {type: string, description: "For quotas, the user, or empty for the whole tenant."}
        losses: {type: array, description: "The records, keys or rules that the change discards.", items: {type: string}}
        risks: {type: array, description: "Those of `losses` that need `accept`, as in a plan.", items: {type: object}}
        fields:
          type: array
          items: {type: object, required: [name], properties: {name: {type: string}, from: {type: string}, to: {type: string}}}
    AuditRecord:
      type: object
      required: [time_ms, node, outcome]
      properties:
        sequence: {type: integer}
        time_ms: {type: integer}
        node: {type: string}
        tenant: {type: string}
        user: {type: string}
        client: {type: string}
        api: {type: string}
        action: {type: string}
        resource: {type: string}
        outcome: {type: string}
        dropped_events: {type: integer}
    Rates:
      type: object
      description: Per second. Requests are records for a partition.
      required: [requests, bytes_in, bytes_out]
      properties: {requests: {type: number}, bytes_in: {type: number}, bytes_out: {type: number}}
    Traffic:
      type: object
      required: [time_ms, total, tenants, partitions, keyspaces, missing_nodes]
      properties:
        time_ms: {type: integer}
        total: {$ref: "#/components/schemas/Rates"}
        missing_nodes: {type: array, description: The nodes that did not answer., items: {type: string}}
        history:
          type: object
          required: [samples, missing_nodes]
          properties:
            missing_nodes: {type: array, description: The nodes that some samples leave out., items: {type: string}}
            samples:
              type: array
              description: Means over five seconds, oldest first.
              items:
                type: object
                required: [time_ms, total, nodes]
                properties:
                  time_ms: {type: integer}
                  total: {$ref: "#/components/schemas/Rates", properties: {throttled: {type: number}}}
                  nodes: {type: array, description: Empty except for cluster admins., items: {type: object, properties: {name: {type: string}, cpu: {type: number}}}}
        nodes:
          type: array
          description: Only for cluster admins.
          items:
            $ref: "#/components/schemas/Rates"
            required: [name]
            properties:
              name: {type: string}
              cpu: {type: number, description: Cores in use.}
              memory_bytes: {type: integer}
              disk_free_bytes: {type: integer}
              disk_total_bytes: {type: integer}
        tenants:
          type: array
          items:
            $ref: "#/components/schemas/Rates"
            required: [name, throttled, usage]
            properties:
              name: {type: string}
              throttled: {type: number, description: Throttled requests per second.}
              usage:
                type: object
                description: The use of each quota, by its name; for one that each node counts, on the busiest node.
                additionalProperties: {type: number}
        partitions:
          type: array
          items:
            $ref: "#/components/schemas/Rates"
            required: [topic, partition, size_bytes]
            properties: {topic: {type: string}, partition: {type: integer}, size_bytes: {type: integer}}
        keyspaces:
          type: array
          items:
            $ref: "#/components/schemas/Rates"
            required: [name, size_bytes]
            properties: {name: {type: string}, size_bytes: {type: integer}}
