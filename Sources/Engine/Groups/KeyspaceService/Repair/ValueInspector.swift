internal import MartletKeyspace
internal import MartletModel

/// Reads a copy of a keyspace for a repair, of this replica or of a peer's; its calls block.
struct ValueInspector: Sendable {
    struct Inspection: Sendable {
        var damaged: [DamagedValue] = []

        /// Those of the damaged values that are still in memory.
        var copies: [ChangePosition: ByteSlice] = [:]
    }

    /// A read error may pass.
    private static let readsMax = 3

    /// See `Keyspace.histories`.
    let histories: [Keyspace]
    let files: any ValueSource

    /// Finds the retained versions whose values cannot be read from their file.
    func inspect(_ positions: some Sequence<ChangePosition>, of history: HistoryID) -> Inspection {
        var inspection = Inspection()
        for position in positions {
            guard let (version, handle) = version(at: position, of: history), read(handle) == nil
            else { continue }
            inspection.damaged.append(DamagedValue(key: version.record.key, handle: handle))
            if version.digest == nil { inspection.copies[position] = version.record.value }
        }
        return inspection
    }

    func copy(of wanted: ValueHandle) -> ValueCopy {
        guard let (version, handle) = version(at: wanted.position, of: wanted.history),
            handle == wanted
        else { return .absent }
        let value = version.digest == nil ? version.record.value : read(handle)
        return value.map { .intact($0) } ?? .damaged
    }

    /// Nil unless the version is retained, and its value is too large for the index.
    private func version(
        at position: ChangePosition,
        of history: HistoryID
    ) -> (IndexRecord, ValueHandle)? {
        guard let keyspace = histories.first(where: { $0.valueLayout?.history == history }),
            let layout = keyspace.valueLayout,
            let version = keyspace.indexRecords(from: position, limit: 1).records.first,
            version.record.position == position
        else { return nil }
        let digest = version.digest ?? ValueDigest(of: version.record.value)
        guard digest.byteCount > layout.inlineBytesMax else { return nil }
        return (version, ValueHandle(history: history, position: position, digest: digest))
    }

    private func read(_ handle: ValueHandle) -> ByteSlice? {
        for _ in 0..<Self.readsMax {
            if let value = try? files.value(of: handle) { return value }
        }
        return nil
    }
}
