public import MartletModel

/// The front's identifier for a stream, which multiplexes watches.
public struct WatchStreamID: Sendable, Hashable {
    public var client: UInt32
    public var request: UInt64

    public init(client: UInt32, request: UInt64) {
        self.client = client
        self.request = request
    }
}

/// A response for a stream; the header says the revision, the front adds the rest of it.
public struct WatchDelivery: Sendable, Equatable {
    public var stream: WatchStreamID
    public var response: WatchResponse

    /// The bytes that were read from files for this delivery alone, and so are not shared with the keyspace.
    public var loadedBytes = 0

    /// What the receiver must read to complete the events; see `WatchHub.allowOmittedValues`.
    public var omitted: OmittedValues?

    public init(stream: WatchStreamID, response: WatchResponse) {
        self.stream = stream
        self.response = response
    }
}
