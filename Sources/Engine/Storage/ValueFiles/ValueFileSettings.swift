/// The sizes of value files, before compression; they affect only writing, and may differ by replica.
public struct ValueFileSettings: Sendable, Equatable {
    /// A block or a file ends with the version that makes it reach this size.
    public var blockBytes = ValueFileLimits.blockBytes
    public var fileBytes = ValueFileLimits.fileBytes

    /// The newest versions stay in the snapshot until they reach this size.
    public var flushBytesMin = ValueFileLimits.flushBytesMin

    /// Adjacent small files are merged once this many of them follow another.
    public var smallFilesMax = ValueFileLimits.smallFilesMax

    /// A snapshot cleans no further file once it has copied this much.
    public var bytesCleanedAtOnce = ValueFileLimits.bytesCleanedAtOnce

    public init() {}

    /// A file with fewer live bytes is small.
    var smallFileBytes: Int { max(fileBytes / 32, min(fileBytes / 2, 4 * flushBytesMin)) }
}
