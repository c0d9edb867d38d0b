internal import MartletEnvironment
internal import MartletKeyspace
internal import MartletModel
internal import MartletStorage
internal import Synchronization

/// Reads one keyspace's values from the first survivor whose snapshot has them intact.
///
/// Snapshots hold only committed versions, so a handle means the same value in all of them.
final class SurvivorValues: ValueSource {
    /// What reading all values of a recovered keyspace has found.
    struct Finding: Sendable, Equatable {
        /// The recovering node's files that must be rewritten, without repeats.
        var damagedFiles: [UInt64] = []
        var lacksValues = false
    }

    private let choice: CopyChoice
    private let readFailure = Mutex<StorageError?>(nil)

    init(_ choice: CopyChoice) { self.choice = choice }

    /// The recovering node's files; its snapshot is a prefix of the best log, so they stay valid.
    var ownFiles: ValueManifest {
        guard case .keyspace(let own) = choice.own.replica.source else { return ValueManifest() }
        return own.files
    }

    func value(of handle: ValueHandle) throws(ValueError) -> ByteSlice {
        do throws(StorageError) {
            if let value = try fetch(handle) { return value }
        } catch {
            readFailure.withLock { $0 = error }
        }
        throw .unreadable(handle)
    }

    /// A failed read has tried every survivor, so only an I/O error leaves the loss in doubt.
    func isLost(_ handle: ValueHandle) -> Bool { readFailure.withLock { $0 == nil } }

    /// Throws the I/O error for which `value(of:)` has failed, if there was one.
    func checkLastRead() throws(StorageError) {
        if let failure = readFailure.withLock({ $0 }) { throw failure }
    }

    /// Nil if every copy is corrupt or lacks the value; an I/O error proves neither, and is thrown.
    func fetch(_ handle: ValueHandle) throws(StorageError) -> ByteSlice? {
        var failure: StorageError?
        for copy in choice.copies {
            do throws(StorageError) {
                if let value = try copy.value(of: handle) { return value }
            } catch .damaged {
                continue
            } catch {
                failure = error
            }
        }
        if let failure { throw failure }
        return nil
    }

    func survey(_ keyspace: Keyspace) -> Finding {
        var finding = Finding()
        for history in keyspace.histories {
            guard let layout = history.valueLayout else { continue }
            var cursor: SnapshotCursor? = SnapshotCursor()
            while let start = cursor {
                let page = history.indexRecords(
                    from: start,
                    limit: ShardLimits.snapshotRecordsPerChunk
                )
                for version in page.records { check(version, of: layout, into: &finding) }
                cursor = page.next
            }
        }
        return finding
    }

    private func check(_ version: IndexRecord, of layout: ValueLayout, into finding: inout Finding)
    {
        let digest = version.digest ?? ValueDigest(of: version.record.value)
        guard digest.byteCount > layout.inlineBytesMax else { return }
        let handle = ValueHandle(
            history: layout.history,
            position: version.record.position,
            digest: digest
        )
        if let file = ownFiles.file(holding: handle) {
            if (try? choice.own.value(of: handle)) != nil { return }
            if finding.damagedFiles.last != file.number { finding.damagedFiles.append(file.number) }
        }
        if version.digest != nil, (try? fetch(handle)) == nil { finding.lacksValues = true }
    }
}

extension GroupCopy {
    /// Nil if the snapshot does not include the version.
    fileprivate func value(of handle: ValueHandle) throws(StorageError) -> ByteSlice? {
        guard case .keyspace(let stored) = replica.source else { return nil }
        if stored.files.file(holding: handle) != nil {
            return try readValue(handle, stored.files, replica.id, shard)
        }
        let history = stored.keyspace.histories.first { $0.valueLayout?.history == handle.history }
        let tail = history?.indexRecords(from: handle.position, to: handle.position.next, limit: 1)
        return tail?.records.map(\.record.value).first { ValueDigest(of: $0) == handle.digest }
    }
}
