internal import MartletFormats
internal import MartletModel

/// A consumer group of a `StreamValue`, whose conventions its rows follow.
///
/// The rows are under a number that is never reused, so those of a destroyed group can be reclaimed later.
///
///     01 · name → number · last delivered ID · entries read + 1, or 0
///     02 · number · 00 · consumer → seen time · active time + 1, or 0
///     02 · number · 01 · ID → delivery time · delivery count · consumer
///     02 · number · 02 · consumer · ID → nothing
final class ConsumerGroup {
    typealias Consumer = StreamContents.Consumer

    /// An entry that a consumer has got and not acknowledged.
    struct Delivery {
        let id: StreamEntryID
        var consumer: ByteSlice
        var time: Int64
        var count: UInt64

        func idleTime(at now: Int64) -> Int64 { max(0, now &- time) }
    }

    let name: ByteSlice
    let number: UInt64

    /// `save` must follow a change of these two.
    var lastDelivered: StreamEntryID
    var entriesRead: Int64?

    let pending: IDIndex
    private let rows: any OrderedRows

    init(_ row: OrderedRows.Row, in rows: any OrderedRows) {
        var reader = ByteReader(row.value)
        self.rows = rows
        name = row.key.dropping(1)
        number = reader.number()
        lastDelivered = reader.id()
        let count = Int64(truncatingIfNeeded: reader.number() &- 1)
        entriesRead = count == -1 ? nil : count
        pending = IDIndex(rows: rows, prefix: Self.prefix(of: number) { $0.byte(1) })
    }

    static func key(of name: ByteSlice) -> ByteSlice { ByteSlice([1] + name.array) }

    static func prefix(
        of number: UInt64,
        _ rest: (inout ByteWriter) -> Void = { _ in }
    ) -> ByteSlice {
        ByteSlice {
            $0.byte(2)
            $0.varint(number)
            rest(&$0)
        }
    }

    func save() {
        rows[Self.key(of: name)] = ByteSlice {
            $0.varint(number)
            $0.id(lastDelivered)
            $0.varint(UInt64(truncatingIfNeeded: entriesRead ?? -1) &+ 1)
        }
    }

    var consumerRanks: Range<Int> { rows.ranks(withPrefix: key(ofConsumer: .empty)) }

    /// They do not have their pending entries.
    var consumers: [Consumer] {
        let prefixBytes = key(ofConsumer: .empty).count
        return rows.rows(at: consumerRanks).map { consumer($0.key.dropping(prefixBytes), $0.value) }
    }

    func consumer(_ name: ByteSlice) -> Consumer? {
        rows[key(ofConsumer: name)].map { consumer(name, $0) }
    }

    func save(_ consumer: Consumer) {
        rows[key(ofConsumer: consumer.name)] = ByteSlice {
            $0.varint(UInt64(truncatingIfNeeded: consumer.seenAt))
            $0.varint(UInt64(truncatingIfNeeded: consumer.activeAt) &+ 1)
        }
    }

    /// Creates the consumer if necessary; it is active if it has got pending entries.
    func noteAttempt(by name: ByteSlice, at now: Int64, isActive: Bool) {
        var consumer = isActive ? Consumer(name) : consumer(name) ?? Consumer(name)
        consumer.seenAt = now
        if isActive { consumer.activeAt = now }
        save(consumer)
    }

    func remove(consumer name: ByteSlice) {
        let owned = pending(of: name)
        for id in owned.ids(at: owned.ranks()) { _ = acknowledge(id) }
        rows[key(ofConsumer: name)] = nil
    }

    /// The pending entries of one consumer, or of all.
    func pending(of consumer: ByteSlice?) -> IDIndex {
        guard let consumer else { return pending }
        let prefix = Self.prefix(of: number) {
            $0.byte(2)
            $0.lengthPrefixed(consumer)
        }
        return IDIndex(rows: rows, prefix: prefix)
    }

    func delivery(_ id: StreamEntryID) -> Delivery? {
        guard let value = rows[pending.key(of: id)] else { return nil }
        var reader = ByteReader(value)
        let (time, count) = (Int64(truncatingIfNeeded: reader.number()), reader.number())
        return Delivery(id: id, consumer: value.dropping(reader.position), time: time, count: count)
    }

    /// Takes ranks of `index`, which is one of this group's.
    func deliveries(at ranks: Range<Int>, in index: IDIndex) -> [Delivery] {
        index.ids(at: ranks).compactMap(delivery)
    }

    /// Takes the entry from any other consumer.
    func save(_ delivery: Delivery) {
        let former = self.delivery(delivery.id)?.consumer
        if former != delivery.consumer {
            if let former { rows[pending(of: former).key(of: delivery.id)] = nil }
            rows[pending(of: delivery.consumer).key(of: delivery.id)] = .empty
        }
        rows[pending.key(of: delivery.id)] = ByteSlice {
            $0.varint(UInt64(truncatingIfNeeded: delivery.time))
            $0.varint(delivery.count)
            $0.slice(delivery.consumer)
        }
    }

    func acknowledge(_ id: StreamEntryID) -> Bool {
        guard let former = delivery(id) else { return false }
        rows[pending(of: former.consumer).key(of: id)] = nil
        rows[pending.key(of: id)] = nil
        return true
    }

    private func key(ofConsumer name: ByteSlice) -> ByteSlice {
        Self.prefix(of: number) {
            $0.byte(0)
            $0.slice(name)
        }
    }

    private func consumer(_ name: ByteSlice, _ value: ByteSlice) -> Consumer {
        var (reader, consumer) = (ByteReader(value), Consumer(name))
        consumer.seenAt = Int64(truncatingIfNeeded: reader.number())
        consumer.activeAt = Int64(truncatingIfNeeded: reader.number() &- 1)
        return consumer
    }
}
