/// The limits that every `ObjectStore` enforces.
public enum ObjectLimits {
    /// The longest key, which leaves 256 of S3's 1,024 bytes to the store's prefix.
    public static let maxKeyBytes = 768
    /// The longest key component, which leaves room for a temporary suffix in a file name.
    public static let maxComponentBytes = 240
    /// The most bytes that one `get` returns.
    public static let maxReadBytes = 256 << 20
    /// The most objects in one page of a listing.
    public static let maxPageKeys = 1_000
    /// The smallest part that S3 accepts, except as the last one.
    public static let minPartBytes = 5 << 20
    /// The most parts in one multipart upload.
    public static let maxParts = 10_000
    /// The default size of the parts of a streamed upload or download.
    public static let partBytes = 8 << 20
    /// The most parts that one streamed upload or download has in flight.
    public static let maxInflightParts = 4
    /// The most requests in flight while objects are deleted one by one.
    public static let maxInflightDeletions = 16

    /// Throws unless one `get` may return `count` bytes.
    public static func checkRead(of count: Int, from key: String) throws(ObjectStoreError) {
        guard count > maxReadBytes else { return }
        throw ObjectStoreError(
            .tooLarge,
            "cannot read \(count) bytes of '\(key)' at once; the limit is \(maxReadBytes)"
        )
    }
}
