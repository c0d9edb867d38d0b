# What the admin API's description says beyond the code. The node completes it, and serves it as
# /api/v1/openapi.json, against which schemathesis checks the routes. Aliases are not supported.
#
# OpenAPIDocument adds each route's parameters, from the first shared one of their name, its request body
# and its responses. BodySchemas adds the properties of the Swift type that has a schema's name, or its
# x-swift-type. What is written here takes precedence.
openapi: 3.1.0
info:
  title: Martlet admin API
  version: "1"
  description: >-
    Administers a Martlet cluster. Every request is authorized, limited by quotas and audited as it
    would be on the etcd or Kafka port. A field without a value is omitted. Times are milliseconds since
    the Unix epoch. A list returns `next_cursor` if it has more items; pass it as `cursor`. Its `total`
    counts the matching items, where that is known. Unknown query parameters and fields are rejected.
servers: [{url: /api/v1}]
security: [{basic: []}, {bearer: []}, {cookie: []}]

paths:
  /session:
    get:
      operationId: getSession
      summary: Describes the caller, or tells that it has to log in.
      tags: [session]
      security: []
    post:
      operationId: logIn
      summary: Logs in with a user and password, or with an OIDC token, and sets the session cookie.
      tags: [session]
      security: []
    delete:
      operationId: logOut
      summary: Removes the session cookie.
      tags: [session]
      security: []

  /cluster:
    get:
      operationId: getCluster
      summary: Reports the members and the health of all groups, as this node sees them. For cluster admins.
      tags: [cluster]
      parameters: [{name: consistency, in: query, description: "`linearizable` includes every completed change of members, and needs a quorum.", schema: {type: string, enum: [local, linearizable], default: local}}]
  /nodes:
    get:
      operationId: listNodes
      summary: Asks every member for its use of disk and memory. For cluster admins.
      tags: [cluster]
      responses:
        "200": {description: The members by name.}
    post:
      operationId: addNode
      summary: Adds a member as a learner. Start its node with `--join`, and then promote it.
      tags: [cluster]
      responses:
        "201": {description: The new member., content: {application/json: {schema: {type: object, required: [id], properties: {id: {type: string}}}}}}
  /join-tokens:
    get:
      operationId: listJoinTokens
      summary: Lists the join tokens that have not expired, without their secrets. For cluster admins.
      tags: [cluster]
    post:
      operationId: createJoinToken
      summary: Creates a token for `martlet join`, on a node with `--ca-dir`. For cluster admins.
      tags: [cluster]
      responses:
        "201": {description: The token and the address to join at.}
  /join-tokens/{name}:
    delete:
      operationId: deleteJoinToken
      summary: Deletes a join token by its ID. For cluster admins.
      tags: [cluster]
  /join:
    get:
      operationId: getJoinOffer
      summary: Returns the client CA's certificates, which a join token pins, and the node's time.
      tags: [cluster]
      security: []
    post:
      operationId: join
      summary: Redeems a join token, adds the member, and returns the CAs with their keys. It needs TLS, and can be repeated with the same `claim`.
      tags: [cluster]
      security: []
  /nodes/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string, pattern: "^[0-9a-f]{1,16}$"}}]
    patch:
      operationId: updateNode
      summary: Starts or ends a node's drain, promotes a learner, or cancels a removal. Give exactly one field.
      tags: [cluster]
    delete:
      operationId: removeNode
      summary: Starts to move a member's replicas to other nodes, after which the cluster removes it.
      description: >-
        Keep the node running until `/cluster` lists it neither in `nodes` nor, with replicas or votes, in
        `removed_nodes`. It fails with 409 if the member has, or may have, the only copy of a partition, of
        tiered records or of a backup, unless `accept` names that risk.
      tags: [cluster]
      responses:
        "204": {description: The removal has started.}
  /upgrade:
    get:
      operationId: getUpgrade
      summary: Reports the feature level in effect, and the levels of each member.
      tags: [cluster]
    post:
      operationId: finalizeUpgrade
      summary: Raises the feature level, which cannot be undone. Fails with 409 while a node is down or runs an older version.
      tags: [cluster]
      responses:
        "200": {description: The level that the cluster is rising to.}
  /cluster/deletion:
    get:
      operationId: getDeletion
      summary: Shows where automatic deletion is paused.
      tags: [cluster]

  /cluster/deletion/pause:
    post:
      operationId: pauseDeletion
      summary: Pauses automatic deletion in one topic or the whole cluster.
      tags: [cluster]

  /cluster/deletion/resume:
    post:
      operationId: resumeDeletion
      summary: Ends one topic's pause or all pauses; whatever has expired is then deleted.
      tags: [cluster]

  /moves:
    get:
      operationId: getMoves
      summary: Lists the replica moves that are in progress or planned; the lists are bounded and the counts exact.
      tags: [cluster]
    patch:
      operationId: updateMoves
      summary: Pauses or resumes automatic rebalancing.
      tags: [cluster]

  /topics:
    get:
      operationId: listTopics
      summary: Lists topics by name.
      tags: [topics]
    post:
      operationId: createTopic
      summary: Creates a topic; the cluster's defaults apply to what is omitted.
      tags: [topics]
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /topics/{name}:
    get:
      operationId: getTopic
      summary: Describes a topic's partitions and settings.
      tags: [topics]
    patch:
      operationId: updateTopic
      summary: Adds partitions or changes settings; null restores a setting's default.
      tags: [topics]
      responses:
        "200": {description: "After a dry run, the ways in which the change would delete records."}
        "204": {description: Done.}
    delete:
      operationId: deleteTopic
      summary: Moves a topic and its records to the trash.
      tags: [topics]
  /topics/{name}/messages:
    get:
      operationId: listMessages
      summary: Reads committed records, merged from the partitions by timestamp.
      description: >-
        One request scans a bounded amount, so with `filter` a page can be short or empty and still have a
        `next_cursor`. To follow a topic, request `order=oldest` with the last response's `tail_cursor` as
        `cursor`, and with `wait_ms`.
      tags: [topics]
      parameters:
        - {name: order, in: query, description: "`newest` reads backwards and `oldest` forwards.", schema: {type: string, enum: [newest, oldest], default: newest}}
        - {name: partition, in: query, description: Read only this partition., schema: {type: integer, minimum: 0, maximum: 2147483647}}
        - {name: offset, in: query, description: Start at this offset in each partition., schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {name: time_ms, in: query, description: Start at this time., schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {name: filter, in: query, description: "Return only records whose key, value or a header contains this text, ignoring ASCII case. With `decode=schema`, the decoded JSON is searched too.", schema: {type: string, maxLength: 256}}
    post:
      operationId: produceMessage
      summary: Appends one record and waits for its acknowledgement; a record without a value is a tombstone.
      tags: [topics]
      responses:
        "201":
          description: Where the record is.
          content:
            application/json:
              schema: {type: object, required: [partition, offset], properties: {partition: {type: integer}, offset: {type: integer}}}
  /topics/{name}/producers:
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
      - {name: partition, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 2147483647}}
      - {name: offset, in: path, required: true, schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
    get:
      operationId: getMessage
      summary: Reads one record without truncating it.
      tags: [topics]

  /subjects:
    get:
      operationId: listSubjects
      summary: Lists the schema registry's subjects by name, including soft-deleted ones.
      description: Schemas are changed through Confluent's API at the root of the port.
      tags: [schemas]
  /subjects/{name}:
    get:
      operationId: getSubject
      summary: Describes a subject's settings and versions.
      tags: [schemas]
  /subjects/{name}/versions:
    post:
      operationId: registerSchema
      summary: Registers a schema, or only checks it. An incompatible one gets 409.
      tags: [schemas]
      responses:
        "200": {description: "The version that has the schema, which is new unless the subject had it already."}
  /subjects/{name}/versions/{version}:
    parameters: [{name: version, in: path, required: true, schema: {type: integer, minimum: 1, maximum: 2147483647}}]
    get:
      operationId: getSubjectVersion
      summary: Reads one version's schema, with its references and the versions that reference it.
      tags: [schemas]

  /groups:
    get:
      operationId: listGroups
      summary: Lists consumer groups by name, with their total lag.
      tags: [groups]
      parameters: [{name: topic, in: query, description: "Only groups that read this topic or have offsets in it, and those whose coordinator does not answer, which have no `topics`.", schema: {type: string}}]
  /groups/{name}:
    get:
      operationId: getGroup
      summary: Describes a group's members, and its offset and lag in each partition.
      tags: [groups]
    delete:
      operationId: deleteGroup
      summary: Deletes a group that has no members, with its offsets.
      tags: [groups]
  /groups/{name}/offsets:
    post:
      operationId: resetOffsets
      summary: Resets the offsets of a group that has no members. A position past the end is rejected if it would skip records.
      tags: [groups]
      responses:
        "200": {description: The offsets before and after.}

  /queues:
    get:
      operationId: listQueues
      summary: Lists share groups by name, with their total lag.
      tags: [queues]
  /queues/{name}:
    get:
      operationId: getQueue
      summary: Describes a share group's members, and its start offset and lag in each partition.
      tags: [queues]
      responses:
        "200": {description: The share group.}
    delete:
      operationId: deleteQueue
      summary: Deletes a share group that has no members, with its progress.
      tags: [queues]
  /queues/{name}/offsets:
    post:
      operationId: resetQueue
      summary: Sets the start offsets of a share group that has no members, and creates it if necessary.
      tags: [queues]
      responses:
        "200": {description: The offsets before and after.}
  /queues/{name}/settings:
    get:
      operationId: getQueueSettings
      summary: Lists a share group's settings; the group need not exist.
      tags: [queues]
      responses:
        "200": {description: The settings by name.}
    patch:
      operationId: changeQueueSettings
      summary: Changes some of a share group's settings atomically.
      tags: [queues]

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
                  rows: {type: array, items: {type: array, items: {description: "A blob is an object with `base64`. A number that JavaScript would round, or that is infinite, is a string.", type: [number, string, object, "null"]}}}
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
      responses:
        "200": {$ref: "#/components/responses/FlagVersions"}
  /flag-sets/{name}:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: getFlagSet
      summary: Returns a version of a flag set with its definition, and an ETag.
      tags: [flags]
      responses:
        "200": {description: The flag set., content: {application/json: {schema: {$ref: "#/components/schemas/FlagSet"}}}}
        "304": {description: "The `ETag` is the one in `If-None-Match`."}
    put:
      operationId: applyFlagSet
      summary: Creates a flag set, or replaces its definition. An invalid one is rejected with the path of the fault.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/flagDryRun"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/FlagDefinition"}}}}
      responses:
        "200": {$ref: "#/components/responses/FlagChange"}
    delete:
      operationId: deleteFlagSet
      summary: Deletes a flag set and its history.
      tags: [flags]
  /flag-sets/{name}/definition:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: getFlagDefinition
      summary: Returns only the definition, as flagd reads it, and an ETag.
      tags: [flags]
      responses:
        "200": {description: The definition., content: {application/json: {schema: {$ref: "#/components/schemas/FlagDefinition"}}}}
        "304": {description: "The `ETag` is the one in `If-None-Match`."}
  /flag-sets/{name}/flags/{key}:
    parameters:
      - {$ref: "#/components/parameters/flagSet"}
      - {name: key, in: path, required: true, description: Percent-encoded., schema: {type: string, minLength: 1}}
    patch:
      operationId: setFlagState
      summary: Enables or disables one flag.
      tags: [flags]
      parameters: [{$ref: "#/components/parameters/flagDryRun"}]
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
      parameters: [{$ref: "#/components/parameters/flagDryRun"}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, additionalProperties: false, required: [version], properties: {version: {type: integer, minimum: 1}}}}}}
      responses:
        "200": {$ref: "#/components/responses/FlagChange"}
  /flag-sets/{name}/changes:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    get:
      operationId: followFlagSet
      summary: Returns the set as soon as its ETag is not the one in If-None-Match. A set that does not exist has an ETag too.
      tags: [flags]
      responses:
        "200": {description: "The set, which is omitted if it does not exist.", content: {application/json: {schema: {type: object, properties: {flag_set: {$ref: "#/components/schemas/FlagSet"}}}}}}
        "304": {description: "The `ETag` is the one in `If-None-Match`."}
  /flag-sets/{name}/evaluate:
    parameters: [{$ref: "#/components/parameters/flagSet"}]
    post:
      operationId: evaluateFlagSet
      summary: Evaluates all flags, with the request and response of OFREP's bulk evaluation.
      tags: [flags]
      requestBody: {content: {application/json: {schema: {type: object, properties: {context: {type: [object, "null"], properties: {targetingKey: {type: [string, "null"]}}}}}}}}
      responses:
        "200": {description: The results., content: {application/json: {schema: {type: object, required: [flags, metadata], properties: {flags: {type: array, items: {type: object, required: [key]}}, metadata: {type: object}}}}}}

  /trash:
    get:
      operationId: listTrash
      summary: Lists the deleted topics, keyspaces and tenants that can be restored; a cluster admin also sees other tenants', as `acme/orders`.
      tags: [topics]
  /trash/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    delete:
      operationId: purgeTrashItem
      summary: Permanently erases an item in the trash.
      tags: [topics]
  /trash/{id}/restore:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    post:
      operationId: restoreTrashItem
      summary: Restores a deleted topic, keyspace or tenant with its data, offsets and settings.
      tags: [topics]
      responses:
        "200": {description: The resulting names.}
  /keyspaces:
    get:
      operationId: listKeyspaces
      summary: Lists keyspaces by name; a cluster admin also sees other tenants' keyspaces, as `acme/orders`.
      tags: [keys]
      parameters: [{name: include, in: query, description: Also lists the keyspaces that hold the partitions of durable cache prefixes., schema: {enum: [partitions]}}]
    post:
      operationId: createKeyspace
      summary: Creates an empty keyspace.
      tags: [keys]
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /keyspaces/{name}:
    delete:
      operationId: dropKeyspace
      summary: Moves a keyspace and its keys to the trash.
      tags: [keys]
  /keyspaces/{name}/keys:
    get:
      operationId: listKeys
      summary: Lists keys in order, with truncated values.
      tags: [keys]
      parameters: [{name: delimiter, in: query, description: "Keys that have this text after the prefix are rolled up into `prefixes`, which count towards `limit`.", schema: {type: string}}]
      responses:
        "200": {description: "A page of keys; `total` counts the keys from the first of this page on. With a delimiter, a caller that may read only longer prefixes gets just those."}
  /keyspaces/{name}/key:
    get:
      operationId: getKey
      summary: Reads a key's whole value.
      tags: [keys]
      parameters: [{name: revision, in: query, description: Read the value as of this revision., schema: {type: integer, minimum: 1, maximum: 9007199254740991}}]
    put:
      operationId: putKey
      summary: Sets a key's value; an existing key keeps its lease.
      tags: [keys]
      responses:
        "200":
          description: The revision of the write.
          content: {application/json: {schema: {type: object, required: [revision], properties: {revision: {type: integer}}}}}
    delete:
      operationId: deleteKey
      summary: Deletes a key.
      tags: [keys]
  /keyspaces/{name}/history:
    get:
      operationId: getKeyHistory
      summary: Lists a key's versions, newest first, back to the last compaction, even if it was deleted.
      tags: [keys]
      responses:
        "200": {description: "A page of versions, with truncated values."}
  /keyspaces/{name}/deleted:
    get:
      operationId: listDeletedKeys
      summary: Lists the deleted keys that are still in the history, each with its last version.
      tags: [keys]
      responses:
        "200": {description: "A page, which may be empty before the last one."}
  /keyspaces/{name}/revert:
    post:
      operationId: revertKeys
      summary: Returns a key or a prefix to a revision or a time, in one revision or not at all.
      tags: [keys]
      responses:
        "200": {description: "What was done, or what a dry run would do."}
  /keyspaces/{name}/changes:
    get:
      operationId: watchKeys
      summary: Returns the changes after a revision, oldest first; status 410 means that it was compacted, or the keyspace replaced.
      tags: [keys]
      parameters:
        - {name: after, in: query, required: true, description: "The `revision` of the last response or of a key list.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
        - {name: keyspace_id, in: query, description: "That of the key list; required if `after` is above 1.", schema: {type: string}}
      responses:
        "200": {description: "The changes, with truncated values."}

  /cache:
    get:
      operationId: getCache
      summary: Lists the nodes that hold the cache, with the tenant's keys on each; durable ones count for their partition's leader.
      tags: [cache]
      responses:
        "200": {description: No nodes if none has a cache listener.}
  /cache/keys:
    get:
      operationId: listCachedKeys
      summary: Scans the cached keys. As with SCAN, a page may be empty or exceed `limit`, and a key may repeat.
      tags: [cache]
      parameters: [{name: match, in: query, description: "A pattern such as `user:*`.", schema: {type: string}}]
    delete:
      operationId: flushCache
      summary: Deletes all of the tenant's keys; it fails unless every durable or backed prefix is clearable.
      tags: [cache]
  /cache/key:
    parameters: [{name: key, in: query, required: true, schema: {type: string}}]
    get:
      operationId: getCachedKey
      summary: Reads a key of database 0, through to the keyspace if its prefix is backed.
      tags: [cache]
    put:
      operationId: setCachedKey
      summary: Stores a string.
      tags: [cache]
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
      responses:
        "200": {description: All that the caller may describe.}
  /cache/prefix:
    parameters: [{$ref: "#/components/parameters/cachePrefix"}]
    put:
      operationId: backCachePrefix
      summary: Sets a prefix's mode or partitions, and returns once its keys have moved. It needs a tenant admin.
      description: Making durable keys volatile is the risk `durable-data`, and serving keys that a keyspace already has is `existing-keys`.
      tags: [cache]
    delete:
      operationId: unbackCachePrefix
      summary: Gives a prefix's keys to the enclosing one, which the empty prefix lacks. Making durable keys volatile is the risk `durable-data`, and serving keys that a keyspace already has is `existing-keys`.
      tags: [cache]
  /cache/prefix/restore:
    put:
      operationId: restoreCachePrefix
      summary: Restores a durable prefix's missing or replaced partitions from the trash. It needs a tenant admin; displacing the present ones is the risk `durable-data`.
      tags: [cache]
      parameters:
        - {$ref: "#/components/parameters/cachePrefix"}
        - {name: id, in: query, description: "One of the prefix's former IDs, instead of the latest.", schema: {type: string}}
        - {name: partitions, in: query, description: "With `id`, reattaches this many partitions that have lost their prefix.", schema: {type: integer, minimum: 1, maximum: 256}}
  /tenants:
    get:
      operationId: listTenants
      summary: Lists tenants by name; a tenant's admin gets only its own. `/traffic` has their usage.
      tags: [tenants]
      responses:
        "200": {description: "A page of tenants, without `user_quotas`."}
    post:
      operationId: createTenant
      summary: Creates a tenant, which needs a cluster that requires authentication.
      tags: [tenants]
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /tenants/{name}:
    get:
      operationId: getTenant
      summary: Describes a tenant.
      tags: [tenants]
    patch:
      operationId: updateTenant
      summary: Replaces a tenant's admins or regions, or suspends or resumes it.
      tags: [tenants]
    delete:
      operationId: deleteTenant
      summary: Moves a tenant to the trash, with its keyspaces, topics and users.
      tags: [tenants]
  /tenants/{name}/quotas:
    patch:
      operationId: updateQuotas
      summary: Sets the given quotas and keeps the others; null removes one.
      tags: [tenants]
      parameters: [{name: user, in: query, description: "A user of the tenant, or `*` for each user without a limit of its own.", schema: {type: string, minLength: 1}}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, propertyNames: {$ref: "#/components/schemas/QuotaName"}, additionalProperties: {type: [integer, "null"], minimum: 1, maximum: 9007199254740991}}}}

  /users:
    get:
      operationId: listUsers
      summary: Lists users by name; a cluster admin also sees other tenants' users, as `acme/alice`.
      tags: [access]
    post:
      operationId: createUser
      summary: Creates a user.
      tags: [access]
      requestBody: {content: {application/json: {schema: {required: [password]}}}}
      responses:
        "201": {$ref: "#/components/responses/Created"}
  /users/{name}:
    patch:
      operationId: setPassword
      summary: Changes a user's password, which ends its sessions.
      tags: [access]
    delete:
      operationId: deleteUser
      summary: Deletes a user.
      tags: [access]
  /connections:
    parameters: [{name: keyspace, in: query, description: Selects the etcd users of this keyspace instead., schema: {type: string, minLength: 1}}]
    get:
      operationId: listConnections
      summary: Lists the connections of a tenant's users, at most 1,000 per node.
      tags: [access]
      parameters: [{name: user, in: query, schema: {type: string, minLength: 1}}]
    delete:
      operationId: closeConnections
      summary: Closes a user's connections, except the one of this request.
      tags: [access]
      parameters: [{name: user, in: query, required: true, schema: {type: string, minLength: 1}}]
  /revocations:
    get:
      operationId: listRevocations
      summary: Lists revoked credentials, including ended sessions.
      tags: [access]
    post:
      operationId: revokeCredential
      summary: Revokes a credential, given by its ID, as a token or session cookie, or as a PEM certificate.
      tags: [access]
  /user-groups:
    get:
      operationId: listUserGroups
      summary: Lists a tenant's groups of users.
      tags: [access]
  /user-groups/{name}:
    put:
      operationId: setUserGroup
      summary: Replaces a group's members; an empty list deletes the group.
      tags: [access]
  /acls:
    get:
      operationId: listACLs
      summary: Lists a tenant's ACLs by user and resource; `search` matches both.
      tags: [access]
    patch:
      operationId: updateACLs
      summary: Adds ACLs, and then removes exactly the given ones.
      tags: [access]
      responses:
        "200": {description: "How many ACLs were new, and how many of those to remove existed."}
  /audit:
    get:
      operationId: listAuditRecords
      summary: Reads the audit log, newest first; it is empty until the cluster requires authentication.
      description: One request scans a bounded amount, so with a filter a page can be empty and still have a `next_cursor`.
      tags: [access]
      parameters: [{name: outcome, in: query, schema: {type: string, enum: [succeeded, failed, denied, dropped]}}]
  /services:
    get:
      operationId: listServices
      summary: Lists the services that have an instance or a policy, by name.
      tags: [discovery]
  /services/{name}:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    get:
      operationId: getService
      summary: Returns a service's instances and policy, or waits for them to change.
      tags: [discovery]
      parameters: [{name: after, in: query, description: "Wait while the service has this `version`.", schema: {type: string}}]
      responses:
        "200": {description: The service. One that nobody has used has no instances and the default policy.}
  /services/{name}/instances/{id}:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    put:
      operationId: registerInstance
      summary: Registers an instance on a new lease, and replaces any that has its ID.
      tags: [discovery]
    patch:
      operationId: updateInstance
      summary: Changes an instance's drain state or weight.
      tags: [discovery]
    delete:
      operationId: deregisterInstance
      summary: Removes an instance.
      tags: [discovery]
  /services/{name}/instances/{id}/heartbeat:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    post:
      operationId: renewInstance
      summary: Restarts an instance's TTL. After status 404, register it again.
      tags: [discovery]
  /services/{name}/certificate:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    post:
      operationId: issueServiceCertificate
      summary: Issues a short-lived certificate with the service's SPIFFE ID, for a new private key.
      tags: [discovery]
      responses:
        "200": {description: "The certificate, its key and the CAs of its peers, in PEM."}
  /services/{name}/policy:
    parameters: [{$ref: "#/components/parameters/serviceName"}]
    put:
      operationId: setServicePolicy
      summary: Replaces a service's policy.
      tags: [discovery]
      parameters: [{name: if_revision, in: query, description: "Fail with 409 unless this is the service's `policy_revision`.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}]
      responses:
        "200":
          description: The policy's revision, or the plan of a dry run.
          content: {application/json: {schema: {type: object, properties: {revision: {type: integer}, plan: {$ref: "#/components/schemas/LossPlan"}}}}}
    delete:
      operationId: deleteServicePolicy
      summary: Returns a service to the default policy.
      tags: [discovery]
  /prometheus/targets:
    get:
      operationId: listPrometheusTargets
      summary: Lists the instances of the services that the caller may read, for Prometheus's `http_sd_configs`.
      tags: [discovery]
      parameters: [{name: service, in: query, description: Only this service., schema: {$ref: "#/components/schemas/ServiceName"}}]
      responses:
        "200": {description: A target group for each instance.}
  /mirrors:
    get:
      operationId: listMirrors
      summary: Lists the topics and keyspaces that mirrors have copied to the caller's tenant. For admins.
      tags: [backups]
      responses:
        "200": {description: "The copies. The source is not asked, so each is as its mirror last recorded it."}
  /backups:
    get:
      operationId: listBackups
      summary: Lists the backups in this node's backup store, newest first. For cluster admins.
      tags: [backups]
    post:
      operationId: createBackup
      summary: Starts a backup of the cluster to this node's backup store. For cluster admins.
      tags: [backups]
  /backups/{name}/verify:
    post:
      operationId: verifyBackup
      summary: Starts to download and check every object of a backup. For cluster admins.
      tags: [backups]
      parameters: [{name: name, in: path, required: true, description: "The backup's ID, or `latest`.", schema: {type: string}}]
  /backups/{name}:
    get:
      operationId: getBackup
      summary: Lists the tenants, topics and keyspaces in a backup, and those that it lacks. For cluster admins.
      tags: [backups]
      parameters: [{name: name, in: path, required: true, description: "The backup's ID, or `latest`.", schema: {type: string}}]
    delete:
      operationId: deleteBackup
      summary: Deletes one of this cluster's backups, and the data that no other backup shares. For cluster admins.
      tags: [backups]
      parameters: [{name: name, in: path, required: true, description: The backup's ID., schema: {type: string}}]

  /restores:
    post:
      operationId: restoreBackup
      summary: Starts to restore the cluster, or one tenant, topic, keyspace or durable prefix. For cluster admins.
      tags: [backups]

  /backup-jobs:
    get:
      operationId: listBackupJobs
      summary: Lists the running and recent jobs of all nodes, without their notes and resources. For cluster admins.
      tags: [backups]
      responses:
        "200": {description: "The jobs, oldest first."}

  /backup-jobs/{name}/resume:
    post:
      operationId: resumeRestore
      summary: Continues a failed restore under its ID, and returns any other job as it is. For cluster admins.
      tags: [backups]
      parameters: [{name: name, in: path, required: true, description: The job's ID., schema: {type: string}}]

  /backup-jobs/{name}:
    delete:
      operationId: cancelBackupJob
      summary: Asks a job to stop; it fails once it has cleaned up. A failed restore is abandoned. For cluster admins.
      tags: [backups]
      parameters: [{name: name, in: path, required: true, description: The job's ID., schema: {type: string}}]
    get:
      operationId: getBackupJob
      summary: Shows a backup or restore of any node. For cluster admins.
      tags: [backups]
      parameters: [{name: name, in: path, required: true, description: The job's ID., schema: {type: string}}]

  /apply:
    post:
      operationId: apply
      summary: Creates, changes and optionally deletes resources until they match the request.
      description: >-
        An omitted field is not managed. Admins, regions, quotas and settings that are given replace the
        current ones. Everything is checked before the first change, but the changes are not atomic.
      tags: [apply]
      responses:
        "200": {description: "The changes that were made, or that would be made."}

  /export:
    get:
      operationId: export
      summary: Returns the resources of the tenants that the caller administers, in the form that apply takes.
      tags: [apply]
      parameters: [{name: tenant, in: query, description: Only this tenant., schema: {type: string}}]
      responses:
        "200": {description: "The tenants without passwords, and a description of each piece of configuration that apply cannot take."}

  /health:
    get:
      operationId: getHealth
      summary: Runs the health checks. A tenant's admin sees only that tenant's conditions.
      tags: [diagnosis]
      responses:
        "200": {description: "The results, and the worst of their statuses."}
  /diagnostics:
    get:
      operationId: getDiagnostics
      summary: Runs the checks of `martlet doctor`. For cluster admins.
      tags: [diagnosis]
  /traffic:
    get:
      operationId: getTraffic
      summary: Measures the cluster's traffic for about a second; a tenant's admin gets only its own tenant's.
      tags: [diagnosis]
      parameters: [{name: history_ms, in: query, description: "Add this much `history`; nodes keep ten minutes in memory.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}]
      responses:
        "200": {description: The rates and the busiest resources.}
  /events:
    get:
      operationId: listEvents
      summary: Lists the recent events of all nodes, newest first. For cluster admins.
      tags: [diagnosis]
  /slow-requests:
    get:
      operationId: listSlowRequests
      summary: Lists the recent slow requests of all nodes, newest first. For cluster admins.
      tags: [diagnosis]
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
      parameters: [{name: seconds, in: query, description: "How long to sample; 0 reports only the memory. A node takes one profile at a time, and answers a second with 409.", schema: {type: integer, minimum: 0, maximum: 60, default: 10}}]

components:
  securitySchemes:
    basic: {type: http, scheme: basic, description: "A cluster user, such as `admin` or `acme/alice`."}
    bearer: {type: http, scheme: bearer, description: An OIDC token.}
    cookie: {type: apiKey, in: cookie, name: martlet_session}

  parameters:
    name: {name: name, in: path, required: true, description: Percent-encoded., schema: {type: string, minLength: 1}}
    key: {name: key, in: query, required: true, schema: {type: string, minLength: 1}}
    prefix: {name: prefix, in: query, description: Only keys that start with this., schema: {type: string}}
    cachePrefix: {name: prefix, in: query, required: true, description: Only a durable prefix may be empty., schema: {type: string}}
    encoding: {name: encoding, in: query, description: "The encoding of `key` or `prefix`.", schema: {type: string, enum: [utf8, base64], default: utf8}}
    tenant: {name: tenant, in: query, description: "A tenant other than the caller's, which only a cluster admin may name.", schema: {type: string, minLength: 1}}
    search: {name: search, in: query, description: "Return only items that contain this text, ignoring ASCII case.", schema: {type: string, maxLength: 256}}
    decode: {name: decode, in: query, description: "`schema` adds `decoded_key` and `decoded_value`.", schema: {type: string, enum: [raw, schema], default: raw}}
    wait: {name: wait_ms, in: query, description: How long to wait if there is nothing to return., schema: {type: integer, minimum: 0, maximum: 30000, default: 0}}
    limit: {name: limit, in: query, description: The most items to return., schema: {type: integer, minimum: 1, maximum: 500, default: 50}}
    cursor: {name: cursor, in: query, description: "The `next_cursor` of the previous page.", schema: {type: string}}
    ifRevision: {name: if_revision, in: query, description: "Fail with 409 unless this is the key's `mod_revision`; 0 means that the key must not exist.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
    flagSet: {name: name, in: path, required: true, schema: {type: string, pattern: "^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$"}}
    flagVersion: {name: version, in: query, description: A version from the history; by default the current one., schema: {type: integer, minimum: 1, maximum: 9007199254740991}}
    ifFlagVersion: {name: if_version, in: query, description: "Fail with 409 unless this is the set's version; 0 means that the set must not exist.", schema: {type: integer, minimum: 0, maximum: 9007199254740991}}
    flagComment: {name: comment, in: query, description: "The reason for the change, in at most 512 bytes.", schema: {type: string, maxLength: 512}}
    dryRun: {name: dry_run, in: query, description: "Return the plan, and change nothing.", schema: {type: boolean, default: false}}
    accept: {name: accept, in: query, description: "The names of the plan's risks to proceed despite, separated by commas.", schema: {type: string}}
    flagDryRun: {name: dry_run, in: query, description: Only report what would change., schema: {type: boolean, default: false}}
    serviceName: {name: name, in: path, required: true, schema: {$ref: "#/components/schemas/ServiceName"}}
    instanceID: {name: id, in: path, required: true, schema: {$ref: "#/components/schemas/ServiceName"}}
    instanceSession: {name: session, in: query, description: "Fail with 409 unless the instance was registered with this `session`.", schema: {type: string}}

  responses:
    Error:
      description: The request failed. After a status from 500, a change may have been made, unless `outcome` is `not_executed`.
      content:
        application/json:
          schema:
            type: object
            required: [code, message]
            properties:
              code: {type: string, enum: [invalid_request, unauthenticated, forbidden, not_found, method_not_allowed, conflict, compacted, precondition_failed, too_large, unsupported_media_type, unknown_host, throttled, internal, unavailable, timeout]}
              message: {type: string}
              reason: {type: string, enum: [not_secured, tenant_suspended, cluster_admin_required], description: "Why a request is `forbidden` whatever the ACLs allow."}
              outcome: {type: string, enum: [not_executed, executed, unknown], description: "What became of the step that failed; a request's earlier steps are not undone. Absent from a refusal with a status below 500."}
              plan: {$ref: "#/components/schemas/LossPlan"}
    Plan:
      description: The plan of a dry run.
      content: {application/json: {schema: {$ref: "#/components/schemas/DryRun"}}}
    FlagVersions:
      description: Versions of flag sets.
      content: {application/json: {schema: {$ref: "#/components/schemas/Page", properties: {items: {type: array, items: {$ref: "#/components/schemas/FlagSetVersion"}}}}}}
    FlagChange:
      description: The resulting version; `changed` is false if the set already had this definition.
      content: {application/json: {schema: {$ref: "#/components/schemas/FlagSetVersion", required: [changed], properties: {changed: {type: boolean}}}}}
    Created:
      description: The resource was created.
      content: {application/json: {schema: {type: object, required: [name], properties: {name: {type: string}}}}}

  schemas:
    DryRun: {type: object, required: [plan], properties: {plan: {$ref: "#/components/schemas/LossPlan"}}}
    LossPlan:
      description: What an irreversible request discards. The request fails with 409 and this plan unless `accept` names every risk.
      properties:
        effects: {description: What the request itself asks to discard.}
        risks: {description: "Losses that the request does not imply, and checks that did not finish."}
    CheckResult: {}
    Connections: {x-swift-type: LoginRoutes.Connections}
    Revocation: {x-swift-type: LoginRoutes.RevocationRow}
    BackupJob:
      description: A job, which continues after the response.
      properties:
        phase: {enum: [copying, checking, verifying, restoring]}
        bytes: {description: Transferred in this phase.}
        expected_bytes: {description: "The total of this phase, except in a backup."}
        parts: {description: The partitions and keyspaces that a backup has copied.}
        started: {format: int64, description: Milliseconds since 1970.}
    Page:
      type: object
      required: [items]
      properties:
        items: {type: array}
        total: {type: integer, description: "The number of matching items, where it is known."}
        next_cursor: {type: string}
    Bytes:
      x-swift-type: BytesField
      description: Text if it is valid UTF-8, and otherwise base64. Lists truncate values to 4 KiB.
      properties:
        size: {description: The whole size in bytes.}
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
        metadata: {type: [object, "null"]}
    BytesInput:
      properties:
        encoding: {default: utf8}
    CachePrefix:
      x-swift-type: CachePrefixStatus
      required: [prefix, mode, keyspace]
      properties:
        keyspace: {description: Empty unless the prefix is backed.}
        id: {description: Tells a durable prefix's partitions from those that it had before.}
        missing_partitions: {description: The keyspaces that do not exist.}
        keys: {description: "In a list, the keys of a durable prefix; omitted if they could not be counted."}
        move: {description: Describes a move of its keys that is under way.}
        bytes: {description: "In a list, the size of one replica of each partition; omitted if one did not answer."}
    CachePrefixResource:
      description: An existing prefix keeps the settings that are omitted, as far as its new mode has them; a new one is backed by the keyspace `default`. An empty `leader_region` lets any region lead.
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
      properties:
        labels: {$ref: "#/components/schemas/ServiceLabels"}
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
      x-swift-type: ServicePolicy.Retries
      properties:
        attempts: {minimum: 1, maximum: 10}
        "on": {minItems: 1, uniqueItems: true, items: {enum: [5xx, gateway-error, connect-failure, refused-stream, reset, unavailable, cancelled, deadline-exceeded, internal, resource-exhausted]}}
        per_try_timeout_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
        backoff_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
    ServicePolicy:
      properties:
        dns: {default: false, description: Whether anyone may look the service up by DNS.}
        protocol: {default: http}
        split: {$ref: "#/components/schemas/ServiceSplit"}
        routes:
          maxItems: 32
          items:
            properties:
              headers: {maxProperties: 8}
              split: {$ref: "#/components/schemas/ServiceSplit"}
              timeout_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
        timeout_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
        outlier_ejection:
          properties:
            consecutive_errors: {minimum: 1, maximum: 1000}
            failure_percent: {minimum: 1, maximum: 100}
            minimum_requests: {minimum: 1, maximum: 1000000}
            interval_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
            ejection_ms: {$ref: "#/components/schemas/ServiceMilliseconds"}
            max_ejected_percent: {minimum: 1, maximum: 100}
        mtls:
          properties:
            allowed_callers: {maxItems: 256, description: "If absent, every service of the tenant.", items: {$ref: "#/components/schemas/ServiceName"}}
    Cluster:
      x-swift-type: ClusterView
      properties:
        tolerated_failures: {description: How many more voters can fail before the control group loses its quorum. Groups with fewer replicas tolerate fewer.}
        removed_nodes:
          description: Former members that some groups still count.
          items:
            properties:
              replicas: {description: Replicas that have not been rebuilt elsewhere yet.}
              offline_replicas: {description: Those of them whose group has no live majority.}
              votes: {description: Groups that still count its vote.}
        groups: {description: "Raft groups: partitions, keyspaces, coordinators and the control group."}
        unhealthy:
          description: A bounded list, leaderless groups first.
          items:
            properties:
              missing: {description: Node IDs.}
        violations: {description: A bounded list of groups that break a rack or region rule.}
    Node:
      x-swift-type: NodeView
      properties:
        id: {description: "Hexadecimal, as etcdctl shows it."}
        name: {description: Empty until the node has started.}
        broker_id: {description: Identifies the node in a topic's partitions.}
        learner: {description: It was added as a learner and has not been promoted.}
        voter: {description: It votes in the control group and the default keyspace. A member that is neither a voter nor a learner is a standby.}
    Moves: {x-swift-type: MovesView}
    Move:
      x-swift-type: MovesView.Move
      properties:
        source: {description: Node IDs.}
    NodeUsage:
      description: An unknown size is omitted.
      properties:
        disk_total_bytes: {description: The size of the data directory's file system.}
        disk_reserve_bytes: {description: The free space that topics may not use.}
        key_bytes: {description: The memory that keyspaces take.}
        error: {description: Why the member has not answered.}
    TopicSummary:
      x-swift-type: TopicRow
      properties:
        messages: {description: "End offsets minus start offsets, which includes compacted records and transaction markers."}
        bytes: {description: "The local records of one replica. Omitted if unknown, or if the caller may not describe the cluster."}
        disk_bytes: {description: The same for all replicas together.}
    Topic:
      x-swift-type: TopicView
      properties:
        partitions:
          items:
            properties:
              leader: {description: A broker ID; omitted if the partition is offline.}
              bytes: {description: As in TopicSummary.}
        settings:
          description: Omitted if the caller may not describe them.
          items:
            properties:
              origin: {enum: [topic, cluster, default]}
    Message:
      x-swift-type: MessageView
      properties:
        headers: {description: "Lists return at most 32 headers. A name that is not UTF-8 also has `name_bytes`."}
    DecodedField:
      x-swift-type: DecodedMessageField
      description: A key or value that starts with the ID of a registered schema, as JSON text or with the reason why it was not decoded.
    Subject:
      x-swift-type: ConsoleRoutes.Summary
      properties:
        compatibility: {description: "The level in effect, such as BACKWARD."}
        deleted: {description: Whether all versions are soft-deleted.}
        versions: {description: Oldest first; lists omit it.}
    SubjectVersion: {x-swift-type: ConsoleRoutes.Version}
    MessagePage:
      x-swift-type: MessageRoutes.MessagePage
      properties:
        scanned: {description: "The records that this page covers, including those that the filter rejected."}
        tail_cursor: {description: "With `order=oldest`, reads what follows this page, or the topic's end for `order=newest`."}
        unavailable_partitions: {description: Partitions that were not read to the end for lack of a leader or because of damaged records.}
    GroupSummary:
      x-swift-type: GroupRow
      properties:
        lag: {description: Omitted unless it is known for every partition.}
    Group: {x-swift-type: GroupView}
    OffsetReset:
      x-swift-type: GroupRoutes.Reset
      properties:
        partitions: {description: All if omitted., minItems: 1, items: {minimum: 0, maximum: 2147483647}}
        value: {minimum: 0, maximum: 9007199254740991, description: "The offset or the time, if `to` needs one."}
        accept: {description: The names of the plan's risks to proceed despite.}
    MovedOffsets: {x-swift-type: GroupRoutes.Moved}
    QueueSummary:
      x-swift-type: QueueRow
      properties:
        lag: {description: Omitted unless it is known for every partition.}
    Queue:
      x-swift-type: QueueView
      properties:
        lag: {description: The records that are waiting or being processed; omitted unless it is known for every partition.}
    Keyspace:
      x-swift-type: KeyspaceRoutes.Row
      properties:
        revision: {description: 0 if no replica has answered.}
        bytes: {description: Keys and values with their history; omitted if no replica has answered.}
        quota_bytes: {description: The size at which it raises NOSPACE; omitted if there is none.}
        memory_bytes: {description: What it takes of a node's memory for keys; omitted if unknown.}
        alarms: {description: Omitted if unknown., items: {enum: [NOSPACE, CORRUPT]}}
        leader: {description: A node ID.}
        nodes: {description: The IDs of the nodes that hold it; empty if all do.}
    PastVersions:
      x-swift-type: KeyBrowser.History
      properties:
        compacted: {description: Older versions were removed by compaction.}
    KeyValue:
      x-swift-type: KeyView
      properties:
        lease: {description: The lease ID in hexadecimal.}
        time: {description: "When it was written, in milliseconds since 1970; absent if unknown."}
        deleted_revision: {description: The revision that deleted this version.}
        type: {enum: [put, delete], description: Only in a change.}
    QuotaName:
      type: string
      description: Rates are per second, and sizes in bytes. The first five are counted on each node.
    Quotas:
      type: object
      propertyNames: {$ref: "#/components/schemas/QuotaName"}
      additionalProperties: {type: integer, minimum: 1}
    Tenant:
      x-swift-type: TenantDetails
      properties:
        quotas: {$ref: "#/components/schemas/Quotas"}
        user_quotas: {additionalProperties: {$ref: "#/components/schemas/Quotas"}}
        client_quotas:
          items:
            properties:
              client_id: {description: A Kafka client ID; empty for each without a limit of its own.}
              user: {description: Omitted if all users share the limits.}
              quotas: {$ref: "#/components/schemas/Quotas"}
    ACL:
      x-swift-type: ACLRule
    TopicResource:
      properties:
        name: {pattern: "^[A-Za-z0-9._-]{1,249}$"}
    TrashItem:
      x-swift-type: TrashRoutes.Row
      properties:
        id: {description: Names one deletion.}
        kind: {enum: [topic, keyspace, tenant]}
        paused: {description: Whether a pause of automatic deletion keeps it from expiring.}
        partitions: {description: 0 for a keyspace.}
        bytes: {description: The size of one replica; reported a few seconds after the deletion.}
        cache_prefix: {description: "For a partition of a durable prefix, that prefix."}
    TenantResource:
      properties:
        name: {description: The caller's own tenant if omitted.}
        quotas: {$ref: "#/components/schemas/Quotas"}
        user_quotas: {additionalProperties: {$ref: "#/components/schemas/Quotas"}}
    Change:
      properties:
        name: {description: "For quotas, the user, or empty for the whole tenant."}
        losses: {description: "The records, keys or rules that the change discards."}
        risks: {description: "Those of `losses` that need `accept`, as in a plan."}
    AuditRecord: {}
    Traffic:
      description: Rates are per second. Requests are records for a partition.
      properties:
        missing_nodes: {description: The nodes that did not answer.}
        history:
          properties:
            missing_nodes: {description: The nodes that some samples leave out.}
            samples:
              description: Means over five seconds, oldest first.
              items:
                properties:
                  nodes: {description: Empty except for cluster admins.}
        nodes:
          description: Only for cluster admins.
          items:
            properties:
              cpu: {description: Cores in use.}
        tenants:
          items:
            properties:
              throttled: {description: Throttled requests per second.}
              usage: {description: "The use of each quota, by its name; for one that each node counts, on the busiest node."}
    Session:
      x-swift-type: SessionRoutes.Session
      properties:
        state: {enum: [authenticated, anonymous, login_required, disabled], description: "`anonymous` has access without a login. With `disabled`, `message` says how to enable the API."}
        login_methods: {description: Empty if the connection is neither encrypted nor local., items: {enum: [password, token]}}
        node: {description: The name of the node that answers.}
    NewNode:
      x-swift-type: MemberRoutes.NewNode
      properties:
        peer_url: {examples: ["https://n4:2380"]}
    NodeUpdate:
      x-swift-type: MemberRoutes.Update
      minProperties: 1
      maxProperties: 1
      properties:
        drained: {description: The response does not wait for replicas to move.}
        learner: {const: false, description: "Fails with 409 until the learner has caught up. Repeat it after 503, until the node votes in every group."}
        leaving: {const: false, description: Keeps a member that is still handing over its replicas.}
    Upgrade:
      x-swift-type: UpgradeView
      properties:
        newest_level: {description: The highest level that any member supports.}
    DeletionStatus:
      x-swift-type: DeletionView
      properties:
        identity: {description: The random name of the cluster's history.}
        paused: {description: Why the whole cluster is paused; absent if it is not.}
        topics: {description: The reason for each topic's own pause.}
    TopicChange:
      x-swift-type: TopicRoutes.Update
      properties:
        partitions: {minimum: 1, maximum: 2147483647}
        accept: {description: The names of the plan's risks to accept.}
    NewMessage:
      x-swift-type: MessageRoutes.NewMessage
      properties:
        partition: {minimum: 0, maximum: 2147483647}
        producer: {description: "From `createProducer`. With it, a request that is repeated writes its record once."}
        sequence: {minimum: 0, maximum: 32767, description: "The record's number among the producer's. Repeat a request until it succeeds, before you send a higher number."}
        headers: {items: {description: "`name_bytes` takes the place of `name`, for a name that is not UTF-8."}}
    NewSchema:
      x-swift-type: ConsoleRoutes.NewVersion
      properties:
        type: {default: AVRO}
        schema: {minLength: 1}
    QueueSettingChange:
      x-swift-type: QueueRoutes.SettingChanges.Change
      properties:
        name: {minLength: 1, maxLength: 250}
        value: {maxLength: 1000, description: Omitted to restore the default.}
    TrashRestore:
      x-swift-type: TrashRoutes.Restore
      properties:
        name: {description: The name to restore it under; by default the one that it had.}
        rename_existing: {description: "If the name is taken, what has it gets this name in the same step."}
        accept: {description: The names of the plan's risks to accept.}
    KeyList:
      x-swift-type: KeyBrowser.List
      properties:
        keyspace_id: {description: Differs from that of an earlier keyspace of this name.}
    KeyRevertRequest:
      x-swift-type: KeyRevertRoute.Body
      description: Give `key` or `prefix`, and one target. To carry out a dry run, send its `to_revision` and `from_revision`.
      properties:
        to_revision: {minimum: 1}
        to_time: {minimum: 1, description: Milliseconds since 1970.}
        to_age_ms: {minimum: 1}
        from_revision: {minimum: 1, description: The last revision to undo; the current one by default.}
        skip_changed: {description: "Leaves out the keys that changed after `from_revision`, which otherwise cause status 409."}
        drop_ended_leases: {description: Keys whose lease has ended return without one.}
    KeyRevertResult:
      x-swift-type: KeyRevertRoute.Outcome
      properties:
        time: {description: The time that the target was rounded down to.}
        undo:
          description: The revisions that undo this request's writes.
          properties: {to_revision: {type: integer}, from_revision: {type: integer}}
        counts: {description: The number of keys for each action.}
        examples: {description: The first 20 keys of each action.}
    CacheStatus:
      x-swift-type: CacheRoutes.Status
      properties:
        keys: {description: In all modes and databases.}
    CachedKey:
      x-swift-type: CacheRoutes.Key
      properties:
        type: {enum: [string, hash, set, zset, list, stream]}
        fields: {description: "Fields and values, members and empty values, members and scores, indexes and elements, or for a stream `ID FIELD` and values."}
    NewCachedValue:
      x-swift-type: CacheRoutes.NewValue
      properties:
        ttl_ms: {minimum: 1}
    NewTenant:
      x-swift-type: TenantRoutes.NewTenant
      properties:
        quotas: {$ref: "#/components/schemas/Quotas"}
    TenantUpdate: {}
    NewPassword:
      x-swift-type: AccessRoutes.NewPassword
      properties:
        password: {minLength: 1, writeOnly: true}
    NewRevocation:
      x-swift-type: LoginRoutes.NewRevocation
      minProperties: 1
      maxProperties: 1
    ServiceSummary:
      properties:
        instances: {description: Includes those that are draining.}
    ServiceDetails:
      properties:
        policy_revision: {description: 0 if the service has no policy.}
        version: {description: "Opaque, and the same on all nodes."}
    InstanceRegistration:
      properties:
        address: {description: An IP address or a host name., examples: [10.0.0.7]}
        port: {minimum: 1, maximum: 65535}
        zone: {pattern: "^[A-Za-z0-9._-]{0,63}$"}
        weight: {minimum: 1, maximum: 10000, default: 100}
        labels: {$ref: "#/components/schemas/ServiceLabels"}
        draining: {default: false}
        ttl_seconds: {minimum: 2, maximum: 3600, default: 10}
        session: {pattern: "^[A-Za-z0-9._-]{1,63}$", description: A value that is unique to the registering process.}
    InstanceChange:
      properties:
        weight: {minimum: 1, maximum: 10000}
    ServiceCertificate:
      properties:
        expires_ms: {description: Milliseconds since the Unix epoch.}
        renew_after_ms: {description: How long to wait before asking for the next one.}
    MirrorCopy:
      x-swift-type: MirrorRoutes.Row
      properties:
        kind: {enum: [topic, keyspace]}
        state: {enum: [pending, incomplete, mirrored, blocked, promoted]}
        lag: {description: "Offsets or revisions that the source had at `recorded_ms`, and the copy lacks."}
    BackupListing:
      properties:
        problem: {description: "Why the cluster cannot take backups: `failure`, `cause` and `fix`."}
        items:
          items:
            properties:
              error: {description: "Why it cannot be read, instead of `details`."}
              details:
                properties:
                  own: {description: Whether this cluster took it.}
                  omitted: {description: Resources that it leaves out.}
                  unavailable: {description: "Those of them that could not be read, which make it incomplete."}
    NewBackup:
      x-swift-type: BackupRoutes.CreateRequest
      properties:
        full: {description: Share no chunks with the previous backup.}
    BackupContents:
      properties:
        items:
          items:
            properties:
              kind: {enum: [tenant, topic, keyspace, cache-prefix]}
              groups: {description: The groups that have offsets in a topic.}
              omitted: {description: Why it is not in the backup.}
    RestoreRequest:
      properties:
        backup: {description: "An ID, or `latest` for the newest backup that has the selection."}
        topic: {description: NAME or TENANT/NAME.}
        keyspace: {description: NAME or TENANT/NAME.}
        cache_prefix: {description: "A durable prefix of `tenant`, or else of the default tenant."}
        bump_revision: {format: int64, description: The least rise of the revisions; 0 keeps them and the history.}
        mark_compacted: {deprecated: true}
        to_ms: {format: int64, description: Keeps what the topic had committed by then.}
        accept: {description: The names of the plan's risks to accept.}
        plan_digest: {description: That of a dry run. The job fails if it would replace anything else.}
    RestoreConsent:
      properties:
        accept: {description: The names of the plan's risks to accept.}
        plan_digest: {description: That of a dry run. The job fails if it would replace anything else.}
    ApplyRequest:
      properties:
        prune: {description: "Delete the keyspaces, topics, users and ACLs that a given list lacks."}
        plan_id: {description: Fail with 409 unless the changes are those of the dry run that returned it.}
        accept: {description: The names of the plan's risks to accept.}
    NodeProfile:
      properties:
        build_id: {description: The program's build ID in hexadecimal.}
        time_ms: {description: When sampling began.}
        period_ns: {description: The CPU time that one sample stands for.}
        stacks:
          items:
            properties:
              backtrace: {description: "Frames separated by spaces, innermost first: `0xADDRESS` in the program's file, or a name."}
        lost_samples: {description: The samples for which the node had no room.}
        memory: {description: Largest first; absent if the node could not report it.}
    KeyspaceResource: {}
    UserResource:
      properties:
        name: {minLength: 1}
        password: {minLength: 1}
        initial_password: {minLength: 1, description: Used only to create a user that has no password here.}
