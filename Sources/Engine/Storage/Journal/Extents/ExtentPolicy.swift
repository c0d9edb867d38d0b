/// Decides which payloads of a journal may be referenced instead of copied, and how their space is freed.
public struct ExtentPolicy: Sendable {
    /// The smallest payload that is referenced at any load.
    ///
    /// A producer with the common `batch.size` of 64 KiB sends batches just below that size.
    public var payloadBytesMin = 48 << 10

    /// The smallest payload that is referenced under load; Java's default `batch.size` is 16 KiB.
    ///
    /// Small payloads cost more to read and to free in the journal, and at a low rate copying costs little.
    public var smallPayloadBytesMin = 8 << 10

    /// The share of a file that such payloads must fill, because a referenced file is not recycled.
    public var percentMin = 50

    /// The most references to one journal, at up to 20 bytes of memory each.
    public var referencesMax = 2_000_000

    /// The references from which on small payloads are copied, so that the rest is left to large ones.
    public var smallReferencesMax = 1_000_000

    /// The unit in which space is freed.
    public var blockBytes = 4 << 10

    /// The holes after which a file waits for its next turn; each can take milliseconds.
    public var holesAtOnce = 64

    /// Whether the file system frees the space of a hole; if not, mostly dead files are rewritten.
    public var holesFreeSpace = true

    public init() {}
}
