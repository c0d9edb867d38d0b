public import MartletBytes
internal import FoundationEssentials
public import MartletJournal

/// A batch body is stored as one or more records, each small enough to stay in the CPU cache.
extension DataCipher: BatchCipher {
    /// The plaintext in every record of a body but the last; chosen like `Page.byteCount`.
    private static let bodyRecordBytes = 64_000

    public func sealedByteCount(_ byteCount: Int) -> Int {
        let records = max(1, (byteCount + Self.bodyRecordBytes - 1) / Self.bodyRecordBytes)
        return byteCount + records * Self.overheadBytes
    }

    public func seal(_ body: [ByteSlice], context: ByteSlice) -> [ByteSlice] {
        var source = SliceReader(body)
        var records: [ByteSlice] = []
        repeat {
            let plaintext = source.take(upTo: Self.bodyRecordBytes)
            let context = Self.context(context, index: records.count, isLast: source.remaining == 0)
            records.append(ByteSlice(sealRecord(plaintext, context: context)))
        } while source.remaining > 0
        return records
    }

    public func open(_ body: ByteSlice, context: ByteSlice) -> ByteSlice? {
        var source = SliceReader([body])
        var plaintext: [UInt8] = []
        plaintext.reserveCapacity(body.count)
        var index = 0
        repeat {
            let record = source.take(upTo: Self.bodyRecordBytes + Self.overheadBytes)
            let context = Self.context(context, index: index, isLast: source.remaining == 0)
            guard let opened = openRecord(record[...], context: context) else { return nil }
            plaintext.append(contentsOf: opened)
            index += 1
        } while source.remaining > 0
        return ByteSlice(plaintext)
    }

    /// Prevents records from being reordered, dropped from the end or moved to another batch.
    private static func context(_ batch: ByteSlice, index: Int, isLast: Bool) -> [UInt8] {
        var writer = ByteWriter(capacity: batch.count + 6)
        writer.byte(UInt8(ascii: "J"))
        writer.slice(batch)
        writer.integer(UInt32(index))
        writer.byte(isLast ? 1 : 0)
        return writer.bytes
    }
}
