internal import FoundationEssentials
public import MartletModel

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
        open(body, firstIndex: 0, endsBody: true, context: context)
    }

    public func sealedRange(of range: Range<Int>, inBodyOf byteCount: Int) -> Range<Int> {
        let stride = Self.bodyRecordBytes + Self.overheadBytes
        let first = range.lowerBound / Self.bodyRecordBytes
        let last = (range.upperBound - 1) / Self.bodyRecordBytes
        return first * stride..<min((last + 1) * stride, sealedByteCount(byteCount))
    }

    public func open(
        _ range: Range<Int>,
        inBodyOf byteCount: Int,
        from sealed: ByteSlice,
        context: ByteSlice
    ) -> ByteSlice? {
        let (index, start) = range.lowerBound.quotientAndRemainder(dividingBy: Self.bodyRecordBytes)
        let end = sealedRange(of: range, inBodyOf: byteCount).upperBound
        let endsBody = end == sealedByteCount(byteCount)
        let records = open(sealed, firstIndex: index, endsBody: endsBody, context: context)
        return records?[start..<start + range.count]
    }

    private func open(
        _ records: ByteSlice,
        firstIndex: Int,
        endsBody: Bool,
        context: ByteSlice
    ) -> ByteSlice? {
        var source = SliceReader([records])
        var plaintext: [UInt8] = []
        plaintext.reserveCapacity(records.count)
        var index = firstIndex
        repeat {
            let record = source.take(upTo: Self.bodyRecordBytes + Self.overheadBytes)
            let isLast = endsBody && source.remaining == 0
            let context = Self.context(context, index: index, isLast: isLast)
            guard let opened = openRecord(record, context: context) else { return nil }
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
