public import MartletModel

/// What another replica's hub needs to continue a stream without a gap or a repeated event.
public struct WatchStreamState: Sendable {
    /// Each watch's request with its assigned ID, and the first revision that it has not received.
    public var watches: [(request: WatchCreateRequest, next: Int64)] = []

    /// The next candidate for an automatic watch ID.
    public var nextID: Int64 = 0
    public var awaitsProgress = false

    public init() {}
}
