public import MartletModel

/// The start of a transfer in which the files that a snapshot names follow the snapshot's own file.
///
///     MRTLPRCL · length of the snapshot's file: UInt64
public struct BundleHead {
    public static let byteCount = 16
    private static let magic: ByteSlice = "MRTLPRCL"

    public let snapshotBytes: Int

    public init(snapshotBytes: Int) { self.snapshotBytes = snapshotBytes }

    /// Nil unless a transfer's first chunk starts with a head.
    public init?(of chunk: ByteSlice) {
        guard chunk.count >= Self.byteCount, chunk[0..<8] == Self.magic else { return nil }
        var reader = ByteReader(chunk[8..<Self.byteCount])
        guard let length = try? reader.integer(UInt64.self), length < 1 << 48 else { return nil }
        snapshotBytes = Int(length)
    }

    /// The offset at which the snapshot's file ends and the other files begin.
    public var fileEnd: UInt64 { UInt64(Self.byteCount + snapshotBytes) }

    public func encode(into writer: inout ByteWriter) {
        writer.slice(Self.magic)
        writer.integer(UInt64(snapshotBytes))
    }
}
