internal import MartletKeyspace

/// The threads that run a job; reads of files have their own, so that a slow disk delays nothing else.
enum JobPool: Sendable {
    case workers
    case readers

    init(reading keyspace: Keyspace) { self = keyspace.evictedByteCount > 0 ? .readers : .workers }
}
