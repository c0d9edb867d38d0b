import NIOCore

@testable import MartletAdminAPI
@testable import MartletBackup
@testable import MartletCacheFront
@testable import MartletCacheStore
@testable import MartletCompression
@testable import MartletController
@testable import MartletEtcdFront
@testable import MartletEtcdWire
@testable import MartletFormats
@testable import MartletGroups
@testable import MartletKafkaFront
@testable import MartletKafkaWire
@testable import MartletKeyspace
@testable import MartletModel
@testable import MartletNode
@testable import MartletNodeSettings
@testable import MartletOperations
@testable import MartletRaftCore
@testable import MartletResources
@testable import MartletSchemas
@testable import MartletServiceModel
@testable import MartletServices
@testable import MartletStorage
@testable import MartletStreams
@testable import MartletSystemEnvironment

/// The manual's tables of limits, by the name in a page's marker.
///
/// A row is "limit | value", and optionally "| beyond it".
let limitTables: [String: String] = [
    "requests": """
    `--max-request-bytes`: a write or a transaction | \(bytes: SettingLimits.requestBytesDefault) by default; \(bytes: SettingLimits.requestBytes.lowerBound) to \(bytes: SettingLimits.requestBytes.upperBound), and at most 1/64 of `--memory` | "request is too large"
    `--max-txn-ops`: operations in one list of a transaction, with its nested lists | \(n: SettingLimits.txnOperationsDefault) by default; \(n: SettingLimits.txnOperations.lowerBound) to \(n: SettingLimits.txnOperations.upperBound) | "too many operations in txn request"
    operations in a whole transaction | twice `--max-txn-ops`, at least \(n: KeyspaceLimits.operationsTotalMin) | the same
    nesting of transactions | \(n: EtcdWireLimits.nestingMax) | Internal
    gRPC message, also after decompression | the request size plus \(bytes: MartletEtcdFront.Limits.messageOverheadBytes) | ResourceExhausted; watches that allow fragments are split
    JSON request | two gRPC messages, at least \(bytes: MartletEtcdFront.Limits.gatewayBodyBytesMin), plus \(bytes: MartletEtcdFront.Limits.gatewayBytesPerOperation) per operation allowed above the default | 413
    JSON response that is buffered | \(bytes: MartletEtcdFront.Limits.gatewayBufferBytes), while the node has room | it is streamed, and an error cuts it off
    incomplete requests of a connection | \(n: MartletEtcdFront.Limits.messagesGatheredMin) gRPC messages, at least \(bytes: MartletEtcdFront.Limits.gatheredBytesMin) | "too many requests"
    """,
    "keys": """
    size of a keyspace | `--quota-backend-bytes`, \(bytes: SettingLimits.quotaBytesDefault) by default | "database space exceeded", with an [alarm](../operations/recovery.md#quota-exceeded)
    keys and small values of a node | its [memory for keys](../operations/memory.md#keys) | the same, without an alarm
    keyspaces | \(n: MartletController.Limits.keyspacesMax) (tested with 100,000) | ResourceExhausted
    name of a keyspace | \(bytes: MartletController.Limits.keyspaceNameBytesMax) | InvalidArgument
    chunk of an import | \(n: MartletEtcdFront.Limits.importChunkItemsMax) items, and one gRPC message | the import fails
    RangeStream message | \(bytes: MartletEtcdFront.Limits.streamedBytesMax) plus one value, or \(n: MartletEtcdFront.Limits.streamedKeysMax) keys (\(n: MartletEtcdFront.Limits.streamedKeysAtFirst) in the first) | the range continues in the next
    shortest lease TTL | \(s: KeyspaceLimits.leaseTTLSecondsMin), and 1.5 election timeouts | it is raised
    longest lease TTL | \(s: KeyspaceLimits.leaseTTLSecondsMax) | "too large lease TTL"
    pending lease renewals | \(n: MartletEtcdFront.Limits.keepAlivesWaitingMax) per stream | "too many requests"
    watches | \(n: WatchLimits.watchesPerStreamMax) per stream, \(n: WatchLimits.watchesMax) per keyspace on a node (tested with 100,000) | the watch is cancelled
    waiting Lock, Campaign and Observe calls | \(n: MartletEtcdFront.Limits.recipesPerConnectionMax) per connection, \(n: MartletEtcdFront.Limits.recipesMax) per node | "too many requests"
    keys of a lock or an election | \(n: MartletEtcdFront.Limits.queueKeysMax) | "too many requests"
    etcd users, roles and permissions | \(bytes: AccessLimits.bytesMax) per keyspace, \(n: AccessLimits.permissionsOfRoleMax) permissions per role | ResourceExhausted
    alarms | \(n: KeyspaceLimits.alarmsMax) | ResourceExhausted
    """,
    "etcd-connections": """
    connections | \(n: MartletEtcdFront.Limits.connectionsMax) per port, within the limits of [open files and memory](../operations/capacity.md#open-files) (tested with 10,000) | disconnected
    streams per connection | one per 16 KiB of `--memory`, from \(n: MartletEtcdFront.Limits.streamsPerConnectionMin) to \(n: MartletEtcdFront.Limits.streamsPerConnectionMax); `--max-concurrent-streams` if lower | clients wait
    Watch, LeaseKeepAlive and other long calls per connection | \(n: MartletEtcdFront.Limits.streamsReserved) fewer than the streams that `--memory` allows | ResourceExhausted
    request headers | \(bytes: HTTP2Limits.headerListBytesMax) in gRPC, \(bytes: MartletEtcdFront.Limits.http1HeadBytesMax) in HTTP/1 | rejected
    time until a connection's first bytes, or to send its last | \(ns: MartletEtcdFront.Limits.silenceNanosecondsMax) | disconnected
    idle time in HTTP/1 | \(ns: MartletEtcdFront.Limits.http1IdleNanosecondsMax) | disconnected
    requests in a streaming JSON body | \(n: MartletEtcdFront.Limits.gatewayMessagesMax) | 400
    unread gRPC responses | \(bytes: HTTP2Limits.queuedBytesMax) per connection | [slow clients](../operations/tenants.md#isolation) are paused, then disconnected
    monitoring requests on a connection | \(n: MartletEtcdFront.Limits.probesPerConnectionMax), or \(bytes: MartletEtcdFront.Limits.probeBacklogBytesMax) unread | 429
    large responses that wait for a worker | \(n: SystemLimits.workerJobsWaitingMax) per node | "too many requests"
    pending requests of a Raft group on a node | \(n: ReplicationLimits.proposalsInFlightMax) writes, \(n: ReplicationLimits.readsWaitingMax) reads, \(bytes: MartletRaftCore.Limits.uncommittedBytesMax) uncommitted | "too many requests"
    writes queued during a change of leader | \(n: ReplicationLimits.proposalsQueuedMax), or \(bytes: ReplicationLimits.queuedCommandBytesMax) | "too many requests"
    """,
    "cluster": """
    nodes | \(n: MartletController.Limits.nodesMax) (tested with 7) | ResourceExhausted
    peer URLs of a node | \(n: MartletEtcdFront.Limits.peerURLsMax) | InvalidArgument
    learners at a time | \(n: MartletController.Limits.learnersMax) | FailedPrecondition
    removed nodes that are remembered | \(n: MartletController.Limits.removedMembersMax) | an older one is told that it is unknown
    snapshot traffic from a node | \(bytes: ShardLimits.snapshotBytesPerSecond)/s | snapshots wait
    partitions catching up from one node to another | \(n: ReplicationLimits.bulkTransfersPerNodeMax), plus as many moves | the others wait
    scrubbing of stored data | \(bytes: ShardLimits.scrubBytesPerSecond)/s | a pass takes longer
    objects in a backup | \(n: BackupLimits.objectsMax) and one per 4 KiB of `--memory`, in chunks of \(bytes: BackupLimits.chunkBytes) | the backup fails
    transfers of a node's one backup job | \(n: BackupLimits.parallelTransfers), or [fewer on a small node](memory-budgets.md#large-work) | the others wait
    results of backup jobs | \(n: BackupLimits.endedJobsMax) | the oldest is dropped
    """,
    "tenants": """
    tenants | \(n: MartletController.Limits.tenantsMax), with \(n: MartletController.Limits.adminsOfTenantMax) admins each (tested with 10,000 tenants) | rejected
    cluster users | \(n: MartletController.Limits.usersMax), with names of \(bytes: MartletController.Limits.userNameBytesMax) (not tested at scale) | rejected
    items in the [trash](../operations/deleted.md#the-trash) | \(n: MartletController.Limits.trashItemsOfTenantMax) per tenant | those deleted before all of them were created are purged
    users with their own quotas | \(n: MartletController.Limits.userQuotasOfTenantMax) per tenant | POLICY_VIOLATION
    ACLs | \(n: MartletController.Limits.aclsOfTenantMax) per tenant, \(n: MartletController.Limits.aclsMax) per cluster, \(n: MartletController.Limits.aclsPerChangeMax) per request (tested with 10,000) | POLICY_VIOLATION
    comparisons by a DeleteAcls with more than \(n: AdminLimits.replicatedFiltersMax) filters | \(n: AdminLimits.aclComparisonsMax) | POLICY_VIOLATION
    resource name or principal of an ACL | \(bytes: MartletController.Limits.aclFieldBytesMax) | INVALID_REQUEST
    resources that one request changes | \(n: AdminLimits.itemsMax) | POLICY_VIOLATION for the rest
    members of a user group | \(n: MartletController.Limits.membersOfGroupMax) | rejected
    revocations, logouts and group memberships, each | \(n: MartletController.Limits.accessEntriesOfTenantMax) per tenant, \(n: MartletController.Limits.accessEntriesMax) per cluster; a tenant can always have \(n: MartletController.Limits.accessEntriesGuaranteed) | rejected
    remembered logouts of a user | \(n: MartletController.Limits.logoutsOfUserMax) sessions, and as many OIDC tokens | all older sessions end; a token's logout is rejected
    OIDC token | \(bytes: OIDCLimits.tokenBytesMax), with names of \(bytes: OIDCLimits.nameBytesMax) | rejected
    OIDC key set | \(n: OIDCLimits.keysMax) keys and \(bytes: OIDCLimits.keySetBytesMax), fetched within \(s: OIDCLimits.fetchSeconds) | rejected
    """,
    "kafka-connections": """
    array elements in a request | \(n: MartletKafkaFront.Limits.elementsOfRequestMax), or one per 8 KiB of `--memory`; fewer under long names | disconnected
    response | \(bytes: MartletKafkaWire.Limits.frameBytesMax) | disconnected: ask for less at a time
    unanswered requests of a connection | \(n: MartletKafkaFront.Limits.requestsInFlightMax), or \(bytes: MartletKafkaFront.Limits.unansweredBytesMax) | reading pauses
    wait for the cluster's first nodes, or a coordinator's leader | \(ns: MartletKafkaFront.Limits.deferralNanoseconds) | Metadata without a controller, or COORDINATOR_NOT_AVAILABLE
    such waits | \(n: MartletKafkaFront.Limits.deferredRequestsMax), each for \(n: MartletKafkaFront.Limits.coordinatorsAwaitedMax) coordinators | an immediate response
    wait for ElectLeaders | \(ns: MartletKafkaFront.Limits.electionNanosecondsMax) | PREFERRED_LEADER_NOT_AVAILABLE; the node keeps trying
    wait of a fetch | \(ms: MartletKafkaFront.Limits.fetchWaitMillisecondsMax) | a response with what there is
    users whose credentials or quotas one request changes | \(n: MartletKafkaFront.Limits.usersAlteredAtOnceMax) | rejected
    time to log in | \(ns: MartletKafkaFront.Limits.loginNanosecondsMax) | disconnected
    first SCRAM message | \(bytes: MartletKafkaFront.Limits.scramOpeningBytesMax) | the login fails
    log lines about [unsupported requests](kafka.md#minimum-versions) | \(n: MartletKafkaFront.Limits.unsupportedRequestLinesMax) per node in \(ns: MartletKafkaFront.Limits.unsupportedRequestPeriodNanoseconds), with \(bytes: MartletKafkaFront.Limits.loggedClientIDBytesMax) of the client ID | the next line counts the others
    partitions in a node's fetch sessions | \(n: MartletKafkaFront.Limits.fetchSessionPartitionsMax), or what `--memory` allows | a session idle for \(ns: MartletKafkaFront.Limits.fetchSessionNanoseconds) is evicted, or the consumer sends full requests
    """,
    "records": """
    topics | \(n: MartletController.Limits.topicsMax) (tested with 10,000) | POLICY_VIOLATION
    partitions | \(n: MartletController.Limits.partitionsOfTopicMax) per topic, \(n: MartletController.Limits.partitionsMax) per cluster (tested with 50,000) | INVALID_PARTITIONS
    replicas on a node | its [replica limit](../operations/memory.md#the-replica-limit) | POLICY_VIOLATION
    record batch | `max.message.bytes`, at most \(bytes: RecordLimits.batchBytesMax); \(bytes: MartletCompression.Limits.payloadBytesMax) decompressed, or 1/8 of the smallest `--memory` if that is less | MESSAGE_TOO_LARGE
    Produce request | 1/16 of `--memory`, or 1/32 with several tenants | MESSAGE_TOO_LARGE for its first batch, and the retriable NOT_ENOUGH_REPLICAS for later ones; with `acks=0` it is split
    invalid records listed per batch | \(n: RecordLimits.invalidRecordsReportedMax) | the rest are not listed
    records in a node's memory | `--record-memory-bytes` | producers wait for the disk; at \(n: PartitionLimits.recordMemoryExcess) times the limit, KAFKA_STORAGE_ERROR
    disk space | all but [the reserve](../operations/recovery.md#disk-full) | KAFKA_STORAGE_ERROR
    end offset | \(n: RecordLimits.producedOffsetMax) for producers, \(n: RecordLimits.offsetMax) for imports | rejected
    segments of a partition | \(n: SegmentLimits.segmentsMax) of \(bytes: SegmentLimits.segmentBytes) | KAFKA_STORAGE_ERROR eventually, until retention deletes some
    segments open for writing | \(n: SegmentLimits.filesOpenMax) per node | the others are reopened for each flush
    batches in a write by a mirror or restore | \(n: RecordLimits.importedBatchesMax) | INVALID_RECORD
    """,
    "groups": """
    idempotent producers of a partition | \(n: StreamLimits.producersMax) | one idle for \(ms: StreamLimits.producerIdleMillisecondsMin) is evicted, or else THROTTLING_QUOTA_EXCEEDED
    transactional IDs | \(n: CoordinatorLimits.transactionalIDsMax) in each of \(n: MartletController.Limits.coordinators) coordinators (not tested at scale) | POLICY_VIOLATION
    partitions and groups in a transaction | \(n: CoordinatorLimits.transactionPartitionsMax) | INVALID_REQUEST
    transactions of a partition | \(n: StreamLimits.transactionsOpenMax) open, \(n: StreamLimits.transactionsAbortedMax) with retained aborted ones | THROTTLING_QUOTA_EXCEEDED
    consumer groups per coordinator | \(n: CoordinatorLimits.groupsMax); \(bytes: CoordinatorLimits.longGroupIDsBytesMax) of IDs longer than \(bytes: CoordinatorLimits.shortNameBytesMax) (tested with 100,000 in a cluster) | POLICY_VIOLATION
    protocol type of a group | \(bytes: CoordinatorLimits.shortNameBytesMax) | INVALID_REQUEST
    members of a group | \(n: CoordinatorLimits.membersMax) | GROUP_MAX_SIZE_REACHED
    subscription pattern | \(bytes: CoordinatorLimits.patternBytesMax), \(n: CoordinatorLimits.patternStepsMax) steps when expanded, and \(n: CoordinatorLimits.patternWorkMax) to match all topics | INVALID_REGULAR_EXPRESSION
    """,
    "share-groups": """
    IDs | \(bytes: ShareLimits.groupIDBytesMax) for a group, \(bytes: ShareLimits.memberIDBytesMax) for a member | INVALID_REQUEST
    size of a group | \(n: CoordinatorLimits.membersMax) members, \(n: CoordinatorLimits.subscribedTopicsMax) topics | GROUP_MAX_SIZE_REACHED
    groups | \(n: CoordinatorLimits.groupsMax) per coordinator, \(n: ShareLimits.groupsPerPartitionMax) per partition | POLICY_VIOLATION
    sessions | \(n: MartletKafkaFront.Limits.shareSessionsMax) per node, less one for every 64 partitions in them; \(n: MartletKafkaFront.Limits.shareSessionsPerConnectionMax) per connection and shard | SHARE_SESSION_LIMIT_REACHED
    partitions in a session | \(n: MartletKafkaFront.Limits.shareSessionPartitionsMax) | INVALID_REQUEST
    record copied to a dead letter | \(bytes: MartletKafkaFront.Limits.deadLetterRecordBytesMax) | only the headers are written
    """,
    "admin-api": """
    request target and headers | \(bytes: HTTPLimits().headBytes) | 431
    silence | \(ns: HTTPLimits().firstByteTimeout.nanoseconds) at first, then \(ns: HTTPLimits().idleTimeout.nanoseconds) | disconnected
    request body | \(bytes: APILimits.bodyBytesMax) | 413
    JSON values in a body | \(n: APILimits.bodyValuesMax) | 400
    requests in progress | \(n: APILimits.requestsMax) per node, \(n: APILimits.callerRequestsMax) per caller | 429
    bodies above \(bytes: APILimits.smallBodyBytes) (counted \(n: APILimits.bodyCopies) times), unread responses above \(bytes: HTTPLimits.smallResponseBytes), and scans | the tenant's [share of memory](../operations/tenants.md#isolation) | 429, after up to \(time: APILimits.memoryTimeout)
    items in a page | \(n: APILimits.pageSizeMax) | 400
    value in a list | \(bytes: MartletAdminAPI.Limits.previewBytes) | truncated: read the single record or key
    reading for a page of records | \(bytes: MartletAdminAPI.Limits.scanBytesMax), \(n: MartletAdminAPI.Limits.scanRecordsMax) records or \(time: MartletAdminAPI.Limits.scanDuration) | the page ends early, with a cursor
    partitions read together | \(n: MartletAdminAPI.Limits.browsedPartitionsMax) | 400: choose a `partition`
    `wait_ms` | \(ms: APILimits.waitMillisecondsMax) | 400
    """,
    "cache": """
    value or list element | \(bytes: MartletCacheStore.Store.valueBytesMax)
    request | \(bytes: MartletCacheFront.Limits.requestBytes) and \(n: MartletFormats.RequestParser.argumentsMax) arguments; \(bytes: MartletCacheFront.Limits.anonymousRequestBytes) for `AUTH`, and before a required login
    reply | \(bytes: MartletCacheStore.Batch.replyBytesMax)
    transaction | \(n: MartletCacheFront.Limits.transactionOperations) operations, \(bytes: MartletCacheFront.Limits.transactionBytes) and \(n: MartletCacheFront.Limits.watchedKeys) watched keys
    bytes that a transaction pads, searches or returns on a node | \(bytes: MartletCacheStore.Batch.workBytesMax); its later reads fail, and its writes are applied
    pipelined requests behind unread replies | \(bytes: MartletCacheFront.Limits.blockedBacklogBytes); a client that then does not read for \(ns: MartletCacheFront.Limits.stallNanoseconds) is disconnected
    client name | \(bytes: MartletCacheFront.Limits.clientNameBytes)
    pattern | \(bytes: ScanOptions.patternBytesMax)
    prefixes of a tenant, besides the empty one | \(n: CachePrefixResource.countMax), of \(bytes: MartletCacheFront.Limits.prefixBytes) each
    write-back delay | \(ms: CachePrefixResource.delayRangeMs.lowerBound) to \(ms: CachePrefixResource.delayRangeMs.upperBound)
    """,
    "durable": """
    what a command or transaction writes to one partition | \(bytes: MartletCacheStore.RowSet.unitBytesMax) and \(n: MartletCacheStore.RowSet.unitRowsMax) rows; a sorted set's member has two
    """,
    "scripts": """
    CPU time of a script, or of all in a transaction | \(ms: ScriptBudget.milliseconds)
    further time in the commands that they call | \(ms: ScriptBudget.exemptMilliseconds)
    source | \(bytes: MartletCacheStore.Script.bytesMax)
    cached scripts of a tenant on a node | \(n: TenantScripts.scriptsMax), or \(bytes: TenantScripts.sourceBytesMax) of source
    """,
    "discovery": """
    services of a tenant | \(n: DiscoveryLimits.servicesMax)
    instances | \(n: DiscoveryLimits.serviceInstancesMax) per service, \(n: DiscoveryLimits.tenantInstancesMax) per tenant
    labels of an instance or subset | \(n: DiscoveryLimits.labelsMax), with values of \(bytes: DiscoveryLimits.labelValueBytesMax)
    weight | \(n: DiscoveryLimits.weightMax)
    policy | \(bytes: DiscoveryLimits.policyBytesMax), \(n: DiscoveryLimits.routesMax) routes with \(n: DiscoveryLimits.headersMax) headers each, \(n: DiscoveryLimits.destinationsMax) subsets per split, \(n: DiscoveryLimits.callersMax) allowed callers
    retries and timeouts | \(n: DiscoveryLimits.retriesMax) attempts, \(ms: DiscoveryLimits.millisecondsMax)
    DNS on a node | \(n: DiscoveryLimits.queriesMax) queries in progress; \(n: DiscoveryLimits.dnsConnectionsMax) TCP connections, idle for up to \(s: DiscoveryLimits.dnsIdleSeconds)
    """,
    "xds": """
    streams on a connection | \(n: XDSServerLimits.connectionStreamsMax)
    time without an authenticated stream | \(time: XDSServerLimits.idleInterval), up to twice that
    request | \(bytes: XDSServerLimits.requestBytesMax), with \(n: XDSLimits.resourceNamesMax) names of \(bytes: XDSLimits.resourceNameBytesMax)
    `--upstream` listeners | \(n: XDSLimits.upstreamsMax)
    logged rejections and denials of a stream | \(n: XDSServerLimits.streamLogLinesMax)
    """,
    "flags": """
    flag sets of a tenant | \(n: FlagSetLimits.setsMax)
    definition | \(bytes: FlagLimits.definitionBytesMax) without white space, \(n: FlagLimits.flagsMax) flags, \(n: FlagLimits.variantsMax) variants per flag, \(n: FlagLimits.depthMax) levels
    text | \(bytes: FlagLimits.keyBytesMax) for a key or version, \(bytes: FlagLimits.metadataBytesMax) for `metadata`, \(bytes: FlagSetLimits.commentBytesMax) for a comment
    history of a set | \(n: FlagSetLimits.versionsMax) versions, within \(bytes: FlagSetLimits.historyBytesMax)
    evaluation request | \(bytes: FlagSetLimits.contextBytesMax)
    evaluation steps (an operator, a list item or \(bytes: FlagLimits.bytesPerStep) of text) | \(n: FlagLimits.stepsMax) per flag, \(n: FlagLimits.bulkStepsMax) for all flags
    evaluations and long polls in progress | \(n: APILimits.callerApplicationRequestsMax) per user and node
    """,
    "registry": """
    subjects of a tenant | \(n: RegistryLimits.subjects), with names of \(bytes: RegistryLimits.nameBytes)
    versions, including soft-deleted ones | \(n: RegistryLimits.versionsPerSubject) per subject, \(n: RegistryLimits.versions) per tenant
    schemas of a tenant | \(n: RegistryLimits.schemas), with \(bytes: RegistryLimits.schemaBytes) in total
    one schema | \(bytes: SchemaLimits.textBytes), with \(n: SchemaLimits.nesting) levels of JSON and names of \(bytes: SchemaLimits.nameBytes)
    its metadata | \(bytes: RegistryLimits.metadataBytes)
    its direct and indirect references | \(n: SchemaLimits.references), with \(bytes: SchemaLimits.referencedBytes) in total
    compatibility check | \(time: RegistryLimits.requestDuration); \(n: SchemaLimits.comparisonSteps) steps per comparison, and \(n: SchemaLimits.reasons) reasons per direction
    schema text in a response to `GET /schemas` | \(bytes: RegistryLimits.listedBytes)
    different schema IDs in a batch | \(n: RecordLimits.schemaIDsPerBatchMax)
    memory of a decoded record | \(bytes: SchemaLimits.decodedBytes)
    """,
]
