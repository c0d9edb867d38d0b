public import MartletModel
public import MartletNodeRuntime

/// The tiered objects in a leaving member's directory, for the staying members to compare (docs/design/membership.md).
public struct TieredListing: PeerPayload, Sendable, Equatable {
    /// It keeps a note near 1 MB.
    public static let objectsMax = 10_000

    public var sizes: [String: Int] = [:]

    /// The first 64 bits of each object's SHA-256; nil unless they were asked for and are all known.
    public var digests: [String: UInt64]?
    public var isComplete = true

    public init() {}

    public init(from reader: inout ByteReader) throws(DecodeError) {
        isComplete = try reader.byte() != 0
        digests = try reader.byte() != 0 ? [:] : nil
        let count = try reader.integer(UInt32.self)
        guard count <= Self.objectsMax else { throw .malformed("too many listed objects") }
        for _ in 0..<count {
            let key = try reader.lengthPrefixed(limit: StoreInventory.textBytesMax).text
            sizes[key] = Int(clamping: try reader.integer(UInt64.self))
            if digests != nil { digests?[key] = try reader.integer(UInt64.self) }
        }
    }

    public func write(to writer: inout ByteWriter) {
        writer.byte(isComplete ? 1 : 0)
        writer.byte(digests != nil ? 1 : 0)
        writer.integer(UInt32(sizes.count))
        for (key, size) in sizes.sorted(by: { $0.key < $1.key }) {
            writer.lengthPrefixed(ByteSlice(key))
            writer.integer(UInt64(size))
            if let digests { writer.integer(digests[key] ?? 0) }
        }
    }
}
