internal import MartletFormats
internal import MartletModel

// Whole keys of any type. The exported form is part of the peer protocol:
//
//     expiry: 8 bytes · the payload of `DUMP`
extension KeySlot {
    /// Nil if the key is absent; it throws if it `isBounded` by the limits of a command, and exceeds them.
    func contents(isBounded: Bool = true) throws(CommandError) -> KeyContents? {
        guard let entry else { return nil }
        let count = entry.container?.count ?? 0
        if isBounded {
            // No element has twice the usual overhead, so this rejects only what cannot fit.
            try store.requireSmallCopy(
                entry.heapBytes - 2 * count * Container.elementOverheadBytes,
                of: "a copy of the key"
            )
            // This pays for restoring too, which must not fail halfway through a transaction's writes.
            try store.spend(changing: count, bytes: entry.heapBytes)
        }
        let table = entry.container?.elements(at: now)
        let (elements, expiring) = (table?.elements ?? [], table as? ExpiringFields)
        switch entry.type {
        case .string: return .string(try string() ?? .empty)
        case .list: return .list(entry.container?.list?[0..<count] ?? [])
        case .set: return .set(elements.map(\.key))
        case .zset: return .zset(elements.map { .init($0.key, score: $0.score) })
        case .stream: return try stream().map { .stream($0.contents) }
        case .hash:
            return .hash(
                elements.map {
                    let time = expiring?.expiry(of: $0.key) ?? 0
                    return .init($0.key, table?.value(of: $0) ?? .empty, expiresAt: time)
                }
            )
        }
    }

    /// Replaces the key, or removes it if no element is left that has not expired.
    ///
    /// Unless it `isBounded`, a value may be larger than commands can make one.
    mutating func replace(
        with contents: KeyContents,
        expiresAt: Int64 = 0,
        isBounded: Bool = true
    ) throws(CommandError) {
        if case .string(let value) = contents {
            try isBounded ? requireRoom(forString: value.count) : requireRoom(value.count)
            return set(value, expiresAt: expiresAt)
        }
        let container = try container(with: contents)
        store.charge(changing: container.count, bytes: container.byteCount)
        if isBounded || container.byteCount > store.limitBytes {
            try requireRoom(container.byteCount)
        }
        container.count == 0 ? remove() : set(.empty, container: container, expiresAt: expiresAt)
    }

    /// See `contents`.
    func exported(isBounded: Bool = true) throws(CommandError) -> ByteSlice? {
        guard let payload = try contents(isBounded: isBounded)?.dump(keepsActiveTimes: true) else {
            return nil
        }
        if isBounded { try store.requireSmallCopy(payload.count, of: "a copy of the key") }
        var writer = ByteWriter(capacity: 8 + payload.count)
        writer.integer(expiresAt)
        writer.slice(payload)
        return writer.slice
    }

    /// Replaces the key by an exported one, or removes it if `bytes` is empty.
    mutating func restore(_ bytes: ByteSlice) throws(CommandError) {
        guard !bytes.isEmpty else { return remove() }
        var reader = ByteReader(bytes)
        let limits = RDBLimits(bytes: 8 * bytes.count, elements: bytes.count)
        guard let expiresAt: Int64 = try? reader.integer(), expiresAt >= 0,
            let contents = try? KeyContents(dump: bytes.dropping(reader.position), limits: limits)
        else { throw CommandError("ERR the exported key is invalid") }
        try replace(with: contents, expiresAt: expiresAt, isBounded: false)
    }

    private func container(with contents: KeyContents) throws(CommandError) -> Container {
        func checked(_ name: ByteSlice) throws(CommandError) -> ByteSlice {
            guard name.count <= CacheKey.bytesMax else { throw .memberTooLarge }
            return name
        }
        switch contents {
        case .string: preconditionFailure("a string is no collection")
        case .list(let values):
            let list = ValueList()
            for value in values { list.insert(value, at: list.count) }
            return .list(list)
        case .set(let names):
            let table = EntryTable()
            for name in names { table.set(try checked(name), to: .empty) }
            return .set(table)
        case .zset(let members):
            let set = SortedSet()
            for member in members {
                guard !member.score.isNaN else { throw .notFloat }
                set.set(try checked(member.name), score: member.score)
            }
            return .zset(set)
        case .hash(let fields):
            let (table, rows) = (EntryTable(), MemoryRows())
            let expiries = ExpiringFields(table, expiries: rows, now: now)
            for field in fields where field.expiresAt == 0 || field.expiresAt >= now {
                table.set(try checked(field.name), to: field.value)
                if field.expiresAt != 0 { expiries.setExpiry(of: field.name, to: field.expiresAt) }
            }
            expiries.summarize()
            return rows.count == 0 ? .hash(table) : .expiringHash(table, rows)
        case .stream(let contents):
            let rows = MemoryRows()
            try StreamValue(rows).fill(with: contents)
            return .stream(rows)
        }
    }
}

extension StreamValue {
    fileprivate var contents: StreamContents {
        var contents = StreamContents()
        contents.entries = entries(at: ranks()).map {
            .init($0.id, fields: Self.fields(in: $0.fields ?? .empty))
        }
        (contents.lastID, contents.maxDeletedID) = (lastID, maxDeletedID)
        contents.entriesAdded = entriesAdded
        contents.groups = groups.map { group in
            var copy = StreamContents.Group(group.name)
            (copy.lastDelivered, copy.entriesRead) = (group.lastDelivered, group.entriesRead)
            copy.consumers = group.consumers.map {
                var consumer = $0
                let index = group.pending(of: consumer.name)
                consumer.pending = group.deliveries(at: index.ranks(), in: index).map {
                    .init($0.id, time: $0.time, count: $0.count)
                }
                return consumer
            }
            return copy
        }
        return contents
    }

    /// Fills and saves a new stream.
    fileprivate func fill(with contents: StreamContents) throws(CommandError) {
        for entry in contents.entries {
            guard entry.id > lastID else { throw .invalidStreamID }
            append(entry.id, fields: entry.fields)
        }
        (lastID, maxDeletedID) = (max(lastID, contents.lastID), contents.maxDeletedID)
        entriesAdded = contents.entriesAdded
        for source in contents.groups {
            let names = [source.name] + source.consumers.map(\.name)
            guard names.allSatisfy({ $0.count <= CacheKey.bytesMax }) else { throw .keyTooLarge }
            let group = group(source.name) ?? makeGroup(source.name)
            (group.lastDelivered, group.entriesRead) = (source.lastDelivered, source.entriesRead)
            group.save()
            for consumer in source.consumers {
                group.save(consumer)
                for each in consumer.pending {
                    group.save(
                        .init(
                            id: each.id,
                            consumer: consumer.name,
                            time: each.time,
                            count: each.count
                        )
                    )
                }
            }
        }
        save()
    }
}
