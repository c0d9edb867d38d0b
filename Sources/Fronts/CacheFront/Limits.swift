/// The limits and timings of the cache's front end; docs/services/cache.md lists those that users meet.
enum Limits {
    /// One request: the largest value, with room for more arguments.
    static let requestBytes = 32 << 20

    /// One request before a required login; it fits an OIDC token.
    static let anonymousRequestBytes = 64 << 10

    /// Input that waits for earlier commands, beyond which the connection is not read.
    static let backlogBytes = 256 << 10

    /// The same while the client is not reading, as some send a whole pipeline first, or is blocked.
    static let blockedBacklogBytes = 64 << 20

    /// How long a client that is no longer read may leave its replies unread, before it is disconnected.
    static let stallNanoseconds: UInt64 = 30_000_000_000

    /// How long a node works on a `CacheQuery`; its sender waits for 4 s.
    static let queryNanoseconds: UInt64 = 3_000_000_000

    /// How long writes are committed at once after such a flush; it outlasts the proposal of the deletion.
    static let flushHoldNanoseconds: UInt64 = 15_000_000_000

    /// Replies that are gathered before they are handed to the socket.
    static let outputBytes = 64 << 10

    /// What a connection gets without waiting; within these bounds, all together get an eighth of the buffers.
    static let smallConnectionBytes = (16 << 10)...(1 << 20)

    /// The same for a batch from another node.
    static let smallBatchBytes = 64 << 10

    /// The copies of a request or reply under way: in a link or log entry, in a frame, and at its destination.
    static let transitCopies = 3

    /// How long a client may keep memory that others wait for, and the rate at which a large claim gets more time.
    static let slowClientNanoseconds: UInt64 = 2_000_000_000
    static let slowClientNanosecondsPerByte: UInt64 = 120

    /// The time between searches for such clients.
    static let sheddingNanoseconds: UInt64 = 250_000_000

    /// How long a batch from another node may wait for memory, before its sender has to authorize it again.
    static let admissionNanoseconds: UInt64 = 1_500_000_000

    /// Commands of one connection, or runs of `PlainCommands`, before the shard does its other work.
    static let commandsPerBurst = 4_096

    /// The time after which a burst of costly commands ends early.
    static let burstNanoseconds: UInt64 = 10_000_000

    /// Pipelined commands that are sent to their owners together.
    static let roundOperations = 256
    static let roundBytes = 1 << 20

    /// The memory that an argument of a waiting command takes beside its bytes.
    static let argumentBytes = 16

    /// A request with more arguments reserves their memory before it becomes an operation.
    static let unreservedArguments = 16

    /// The memory that a waiting command takes beside its arguments.
    static let operationBytes = 256

    /// Replies that wait for an earlier command's, beyond which only that command proceeds.
    static let heldReplyBytes = 8 << 20

    static let transactionOperations = 1 << 18
    static let transactionBytes = 64 << 20
    static let watchedKeys = 1_024
    static let clientNameBytes = 256

    /// How long a command waits for its key's owner; a failover takes about half of this.
    static let commandNanoseconds: UInt64 = 5_000_000_000

    /// How long a client has to read its last reply.
    static let lingerNanoseconds: UInt64 = 2_000_000_000

    static let prefixBytes = 256

    /// What a revision takes in a keyspace beyond its key and value, with a lease.
    static let revisionBytes = 320

    /// How long a flush may take after its prefix's delay before that is reported; it spans an election.
    static let flushGraceNanoseconds: UInt64 = 8_000_000_000

    /// How long after its last tick a shard starts batches, so that a backlog cannot make its node seem dead.
    static let turnNanoseconds: UInt64 = 200_000_000

    /// Unflushed writes to one keyspace, beyond which they are flushed at once.
    static let unflushedKeys = 8_192
    static let unflushedBytes = 8 << 20
}
