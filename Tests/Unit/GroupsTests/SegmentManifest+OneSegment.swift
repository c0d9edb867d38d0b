import MartletModel
import MartletStorage

extension SegmentManifest {
    /// One segment of 900 bytes with all records up to `end`.
    init(upTo end: Int64) throws {
        var writer = ByteWriter()
        writer.byte(0)
        writer.integer(UInt32(1))
        writer.integer(Int64(0))
        writer.integer(UInt32(0))
        writer.integer(end)
        writer.integer(UInt64(900))
        writer.integer(Int64(1_000))
        writer.integer(Int64(1_000))
        writer.integer(UInt32(0))
        try self.init(decoding: writer.slice)
    }
}
