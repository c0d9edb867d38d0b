/// What a client may cost before it is told to stop.
public enum Limits {
    /// Connections of one node; each costs a socket and some kilobytes.
    public static let connectionsMax = 20_000

    /// The node's own open calls; they are counted apart, so that clients cannot crowd them out.
    static let directCallsMax = 20_000

    /// The bytes of a direct stream that may wait for its reader before the stream pauses.
    static let directWindowBytes = 1 << 20

    /// How long a connection may take to say whether it speaks HTTP/2 or HTTP/1: longer than any
    /// client and network need, and short beside what it takes to fill all places.
    public static let silenceNanosecondsMax: UInt64 = 30_000_000_000

    /// How long an HTTP/1 connection is kept between two requests, or within one that does not
    /// come to its end: Prometheus asks once a minute.
    public static let http1IdleNanosecondsMax: UInt64 = 120_000_000_000

    /// How often it is looked whether a stream that wants a leader still has one, in the time that it may
    /// be without.
    static let leaderChecksPerTimeout: UInt64 = 3

    /// The streams that one connection may have open, according to the node's memory; clients queue further calls.
    static let streamsPerConnectionMin = 8_192
    static let streamsPerConnectionMax = 65_536

    /// The streams that calls without an end may not take, so that they cannot block their connection.
    static let streamsReserved = 1_024

    /// The default of `--max-request-bytes`, as in etcd.
    public static let requestBytesDefault = 1_536 * 1024

    /// How much larger than a request a gRPC message may be, as in etcd.
    static let messageOverheadBytes = 512 * 1024

    /// The leases, users, roles and versions in one chunk of an import, which is applied at once.
    static let importChunkItemsMax = 8_192

    /// Messages of the largest size that one connection may be sending at once.
    static let messagesGatheredMin = 8

    /// The least limit on the bytes of incomplete messages of one connection, which keeps a client
    /// from filling the memory with requests that never end.
    static let gatheredBytesMin = 64 << 20

    /// What a message between shards is charged beyond its payload.
    static let hopOverheadBytes = 128

    /// A range that passes more keys, deleted ones too, is read by workers, so that it does not hold
    /// up the loop: to read, encode and send as many takes a fifth of a millisecond.
    ///
    /// Pages of a list have 500 keys or more, as kube-apiserver asks for them.
    public static let keysReadOnLoopMax = 400

    /// A range that passes no more keys is read in one, without being measured first.
    static let keysOfPageMax = 5_000

    /// And encoded in one if it has no more bytes: they wait for the client.
    static let pageBytesMax = 1 << 20

    /// The values in a page that a direct call reads from files; the smallest node may load as much.
    static let directPageBytesMax = 4 << 20

    /// A transaction that reads ranges goes to the workers where the keyspace has more keys.
    public static let keysInTransactionOnLoopMax = 5_000

    /// More leases than these are listed by workers: as many take about a millisecond.
    public static let leasesReadOnLoopMax = 5_000

    /// A keyspace of more bytes is hashed on another thread; as many take some milliseconds.
    public static let bytesHashedOnLoopMax = 4 << 20

    /// Renewals of one stream in the log at once; the rest waits, so that one client's leases do not
    /// crowd out the others' writes.
    public static let keepAlivesInFlightMax = 1_024

    /// Renewals of one stream that wait behind those, eight bytes each.
    public static let keepAlivesWaitingMax = 100_000

    /// Calls of Lock and Election that one connection may have wait; each costs a watch.
    public static let recipesPerConnectionMax = 1_024

    /// The same for the whole node, with those whose callers have gone and that leave their queues.
    public static let recipesMax = 50_000

    /// The default of `--auth-token-ttl`, and the interval at which expired tokens are forgotten.
    static let tokenNanoseconds: UInt64 = 300_000_000_000

    /// Tokens that a node remembers: some dozen megabytes.
    static let tokensMax = 100_000

    /// OIDC tokens that one shard has waiting for their verification.
    static let pendingBearerTokensMax = 1_024

    /// The entries of each of a shard's caches of callers and keyspace names; a full cache starts over.
    static let cachedCallersMax = 20_000

    /// Calls of one shard that wait for the metadata to be brought up to date, or for a replica to catch up.
    static let metadataWaitersMax = 50_000

    /// How often one connection's denied calls may bring the metadata up to date.
    static let metadataRefreshNanoseconds: UInt64 = 1_000_000_000

    /// The tenants whose calls one connection may carry, as a proxy's does.
    static let tenantsPerConnectionMax = 64

    /// The description of a changed resource in an audit event, which quotes names from the request.
    static let auditResourceCharactersMax = 512

    /// Of the key that signs tokens: as long as the hash's words are worth.
    static let tokenKeyBytes = 32

    /// Of a token's signature: to guess one takes longer than anybody has.
    static let tokenSignatureBytes = 16

    /// Keys under the prefix of a lock or an election: so many are looked through in about a
    /// millisecond, each time that one who waits moves up.
    public static let queueKeysMax = 5_000

    /// How long a promotion is not answered while groups do not count the new vote: etcdctl waits for
    /// five seconds.
    public static let promotionNanosecondsMax: UInt64 = 4_000_000_000

    /// Partitions named in a rejected removal; gRPC clients limit the error's trailer to 8 KiB.
    static let lostGroupsNamedMax = 25

    /// How long the lease lives that a lock or a campaign without one gets; etcd's for sessions.
    public static let sessionSeconds: Int64 = 60

    /// Claims of successful Lock and Campaign calls that a node remembers per keyspace.
    static let grantedClaimsMax = 256

    /// Attempts of a Lock or Campaign call to claim a key that other calls keep changing.
    static let adoptionsMax = 16

    /// After a refusal, a recipe that must not give up tries again after this.
    public static let recipeRestNanoseconds: UInt64 = 500_000_000

    /// A stream's response bytes that wait for the client before no more are encoded for it.
    public static let streamBacklogBytes = 256 * 1024

    /// Bytes of a saved keyspace in one message: etcd's.
    public static let snapshotBlockBytes = 32 * 1024

    /// Keys of a streamed range's first message, so that it comes at once: etcd's.
    public static let streamedKeysAtFirst = 10

    /// Bytes after which a message of a streamed range ends; gRPC clients accept 4 MiB by default.
    static let streamedBytesMax = 1_536 * 1024

    /// Keys in one such message; keys of usual size reach `streamedBytesMax` long before.
    public static let streamedKeysMax = 65_536

    /// How much of a large response is encoded at once on the loop.
    public static let pieceBytes = 64 * 1024

    /// The least limit on a JSON body: a request of the default size in base64, with its field names.
    static let gatewayBodyBytesMin = 4 << 20

    /// The JSON field names of one comparison and one operation in each branch of a transaction.
    static let gatewayBytesPerOperation = 256

    /// Requests of a stream in one body.
    public static let gatewayMessagesMax = 1_024

    /// The JSON of one message that is held back, so that an error can still replace it; more is streamed.
    static let gatewayBufferBytes = 4 << 20

    /// The events of a watch response that are encoded at once; more are encoded as the client reads.
    static let wholeEventBytesMax = 4 << 20

    /// How much of a long range a worker encodes at once: the way to it and back costs a tenth of
    /// that, and to send it holds the loop for less than a tenth of a millisecond.
    public static let workerPieceBytes = 64 * 1024

    /// The largest answer, as etcd's server sends none above: 2 GiB less a byte.
    public static let responseBytesMax = Int(Int32.max)

    /// The request line and headers of an HTTP/1 request, including a browser's cookies.
    public static let http1HeadBytesMax = 16 * 1024

    /// The bytes of a metrics page that are copied and encrypted at a time.
    static let http1BodyPieceBytes = 256 * 1024

    /// The bytes of pipelined HTTP/1 requests at which a connection stops reading.
    static let http1PipelinedBytesMax = 64 * 1024

    /// Monitoring requests that one HTTP/2 connection may have in progress; more get status 429.
    static let probesPerConnectionMax = 256

    /// Unread response bytes above which an HTTP/2 connection gets status 429 instead of a large page.
    static let probeBacklogBytesMax = 4 << 20

    /// What the gzip requests in one read from a socket may expand to, in messages of the largest size.
    static let messagesInflatedPerReadMax = 16

    /// Peer URLs of one member: each is dialled in turn.
    static let peerURLsMax = 16
}

// Forwarding between nodes.
extension Limits {
    /// The response bytes of a forwarded call that may wait for its client before the holder pauses it.
    static let forwardedCallWindowBytes = 256 << 10

    /// How long a link without calls stays open.
    static let linkIdleNanoseconds: UInt64 = 10_000_000_000

    /// The number of times that one call is sent to a holder.
    static let forwardingAttemptsMax = 8

    /// The links that one shard accepts, one for each origin and keyspace; the origin tries another holder.
    static let inboundLinksMax = 131_072

    /// The open calls of one link; further calls fail with "too many requests".
    static let callsPerLinkMax = 262_144

    /// The queries for the state of other nodes' keyspaces that one shard has open.
    static let keyspaceQueriesMax = 131_072
}

// Shares of the node's budgets.
extension Limits {
    /// The memory that an open call, a watch and a waiting watch response without events are counted for.
    static let callBytes = 2_048
    static let watchBytes = 512
    static let decodedOperationBytes = 160
    static let heldNoticeBytes = 256

    /// Calls that a connection may have open even if its holder's share is used up.
    static let callsAlwaysAdmitted = 4

    /// Request bytes that a connection may buffer before its login, whatever other such connections hold.
    static let loginBytes = 2_048

    /// A connection with fewer unread bytes gets its replies even if the response budget is used up.
    static let promptClientBytes = 64 << 10

    /// A reply or an event of up to this size does not wait behind larger ones.
    static let smallOutputBytes = 16 << 10

    /// The unread bytes at which a connection's streams pause: half of what HTTP/2 queues.
    static let pacedBytesMax = 128 << 20

    /// While the response budget is short, a client must read what waits for it within this time.
    static let slowReaderNanoseconds: UInt64 = 5_000_000_000

    /// How often, at most, the copies that paused responses keep are counted.
    static let pinCountNanoseconds: UInt64 = 50_000_000

    /// Worker jobs of one shard that tenants divide; they are enough to keep the workers busy.
    static let sharedJobsMax = 8
}
