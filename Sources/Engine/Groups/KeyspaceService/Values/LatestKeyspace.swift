public import MartletKeyspace
internal import Synchronization

/// A keyspace for a reader that may have to wait, for a thread or for its client.
///
/// A plain copy keeps the values that were cached when it was made, so each waiting reader could keep a
/// whole cache of its own. These readers share one copy instead, which is replaced after every eviction.
/// It stops following the keyspace at a compaction or an import, so a revision that was readable stays so.
public final class LatestKeyspace: Sendable {
    /// The copy that the readers of one replica share.
    final class SharedCopy: Sendable {
        fileprivate let state: Mutex<(keyspace: Keyspace, sources: ValueSourceFactory?)>

        init(_ keyspace: Keyspace, _ sources: ValueSourceFactory?) {
            state = Mutex((keyspace, sources))
        }

        /// Replaces the copy and returns true, unless `next` may lack some of its history.
        func advance(to next: Keyspace, _ sources: ValueSourceFactory?) -> Bool {
            // This also keeps the replaced copy from being freed under the lock.
            let old = state.withLock { $0.keyspace }
            guard old.isContinued(by: next) else { return false }
            state.withLock { $0 = (next, sources) }
            return true
        }
    }

    private let shared: SharedCopy
    private let bytesMax: Int
    private let admits: Bool
    private let opened = Mutex<(filesVersion: Int, source: any ValueSource)?>(nil)

    init(_ shared: SharedCopy, bytesMax: Int, admits: Bool) {
        self.shared = shared
        self.bytesMax = bytesMax
        self.admits = admits
    }

    /// A copy that reads evicted values from files; keep it only while a job runs.
    public var keyspace: Keyspace {
        let (keyspace, sources) = shared.state.withLock { $0 }
        guard let sources else { return keyspace }
        if let current = opened.withLock({ $0 }), current.filesVersion == sources.filesVersion {
            return keyspace.reading(from: current.source)
        }
        let source = sources.makeSource(bytesMax: bytesMax, admits: admits)
        opened.withLock { $0 = (sources.filesVersion, source) }
        return keyspace.reading(from: source)
    }
}

extension Keyspace {
    /// Whether a later state is known to have all the history of this one.
    public func isContinued(by next: Keyspace) -> Bool {
        valueLayout != nil && next.valueLayout?.history == valueLayout?.history
            && next.compactRevision == compactRevision && !next.isImporting
    }
}

extension KeyspaceMachine {
    /// Like ``readable(bytesMax:admits:)``, for a reader that accepts a later state.
    public func latest(bytesMax: Int? = nil, admits: Bool = true) -> LatestKeyspace {
        LatestKeyspace(values.share(keyspace), bytesMax: bytesMax ?? .max, admits: admits)
    }
}
