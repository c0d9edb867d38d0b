/// What one connection allows its peer; the defaults are those of `HTTP2Limits`, with the reasons.
public struct HTTP2Settings: Sendable {
    public var concurrentStreams = HTTP2Limits.concurrentStreams

    /// Receive windows of each stream and of the connection; a message may be larger.
    public var streamWindowBytes = HTTP2Limits.streamWindowBytes
    public var connectionWindowBytes = HTTP2Limits.connectionWindowBytes

    public var headerListBytesMax = HTTP2Limits.headerListBytesMax

    /// Waiting bytes: where a stream stops being writable, and where it refuses more.
    public var streamWritableBytes = HTTP2Limits.streamWritableBytes
    public var streamQueuedBytesMax = HTTP2Limits.streamQueuedBytesMax
    public var queuedBytesMax = HTTP2Limits.queuedBytesMax
    public var outputBytesMax = HTTP2Limits.outputBytesMax

    public var resets = HTTP2Limits.resets
    public var provokedResets = HTTP2Limits.provokedResets
    public var settingsFrames = HTTP2Limits.settings
    public var pings = HTTP2Limits.pings
    public var control = HTTP2Limits.control
    public var emptyFrames = HTTP2Limits.emptyFrames
    public var tinyFragments = HTTP2Limits.tinyFragments

    public init() {}
}
