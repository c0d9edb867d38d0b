internal import MartletModel
internal import MartletNodeRuntime
internal import MartletStreams

/// The topics of a run, and the records that clients write to them.
enum SimulatedTopic {
    static let name = "records"

    /// The topic whose writes are acknowledged before they are synced.
    static let unsyncedName = "unsynced"

    /// All names for which clients ask coordinators.
    static let coordinatedNames: [ByteSlice] = [
        "group", "producer 0", "producer 1", "offsets 0", "offsets 1", "consumers",
    ]

    /// The coordinator of a group or transactional ID.
    static func coordinator(of name: ByteSlice, in all: [GroupID]) -> GroupID {
        all[CoordinatorService.position(of: name, among: all.count)]
    }

    /// Who writes a batch, and where in its order.
    struct Signature {
        var producer: ProducerID
        var epoch: ProducerEpoch
        var sequence: Int32
        var isTransactional = false
    }

    /// Records that say whose they are, numbered from `first` on.
    ///
    /// In a compacted topic each has one of a few keys, and some delete it.
    static func batch(
        _ count: Int,
        from first: UInt64,
        of source: UInt64,
        by signature: Signature,
        in world: inout StreamsWorld
    ) -> ByteSlice {
        var builder = BatchBuilder(
            attributes: BatchAttributes(isTransactional: signature.isTransactional),
            producerID: signature.producer,
            producerEpoch: signature.epoch,
            baseSequence: signature.sequence
        )
        for number in first..<first + UInt64(count) {
            var label = ByteWriter(capacity: 16)
            label.integer(source)
            label.integer(number)
            guard world.keys > 0 else {
                builder.add(key: nil, value: label.slice, timestamp: world.nextTimestamp())
                continue
            }
            let key = ByteSlice("key \(world.random.below(world.keys))")
            let isTombstone = world.random.happens(permille: 200)
            builder.add(
                key: key,
                value: isTombstone ? nil : label.slice,
                timestamp: world.nextTimestamp(),
                headers: isTombstone ? [(ByteSlice("label"), label.slice)] : []
            )
        }
        return builder.batch
    }

    /// Whose a record is, and its number.
    static func label(of record: Record) -> (source: UInt64, number: UInt64)? {
        var headers = record.headers.makeIterator()
        guard let label = record.value ?? headers.next()?.value else { return nil }
        var reader = ByteReader(label)
        guard let source = try? reader.integer(UInt64.self),
            let number = try? reader.integer(UInt64.self)
        else { return nil }
        return (source, number)
    }
}
