internal import MartletEnvironment
internal import MartletHost
internal import MartletModel
internal import MartletRemote
internal import Synchronization

/// An object that tells the garbage collector that a job is using chunks which no manifest may list.
///
/// It is not a lock: any number of jobs may run at once.
public final class BackupLease: Sendable {
    let key: String
    private let store: any ObjectStore

    /// When the last successful write began; nil once the lease may have expired.
    private let renewed = Mutex<Runtime.Instant?>(.now)

    private let written = Mutex(false)
    private let isKept = Mutex(false)

    /// Whether the store has accepted the lease, which a full one does not.
    var isWritten: Bool { written.withLock { $0 } }

    fileprivate init(_ store: any ObjectStore, name: String) {
        self.store = store
        key = BackupRepository.leases + name
    }

    /// Throws if the collector may have taken this job for failed.
    func check() throws(CLIError) {
        guard !isIntact else { return }
        throw CLIError(
            failure: "the backup's lease in \(store.location) has expired",
            cause: "the store was unreachable or the node was paused for several minutes",
            fix: "take the backup again"
        )
    }

    /// Protects the chunks beyond the job's end, for a manifest whose write may still take effect.
    func keepUntilExpiry() { isKept.withLock { $0 = true } }

    fileprivate func release() async throws {
        if !isKept.withLock({ $0 }) { try await store.delete(key) }
    }

    private var isIntact: Bool {
        let margin = Duration.milliseconds(BackupLimits.leaseMilliseconds / 2)
        return renewed.withLock { $0.map { $0.duration(to: .now) < margin } ?? false }
    }

    fileprivate func renew() async throws {
        let began = Runtime.now
        try await store.put(key, ByteSlice("in use\n"))
        written.withLock { $0 = true }
        let isIntact = isIntact
        renewed.withLock { $0 = isIntact ? began : nil }
    }
}

extension BackupRepository {
    /// Deletes the lease of a job that is known to be dead.
    public func breakLease(_ name: String) async throws {
        try await store.delete(Self.leases + name)
    }

    /// Runs `body` while no chunk is collected.
    ///
    /// Unless the lease `isRequired`, a store that refuses writes is no error.
    public func withLease<Value>(
        named name: String? = nil,
        isRequired: Bool = true,
        _ body: (BackupLease) async throws -> Value
    ) async throws -> Value {
        let name = name ?? String(Runtime.random(in: 0...UInt64.max), radix: 16)
        let lease = BackupLease(store, name: name)
        do {
            try await lease.renew()
        } catch {
            guard !isRequired else { throw error }
        }
        let renewer = Runtime.task {
            while (try? await Runtime.sleep(for: BackupLimits.leaseRenewal)) != nil {
                try? await lease.renew()
            }
            // In a task of its own, which is not cancelled. A lease that stays behind expires.
            await Runtime.task { try? await lease.release() }.value
        }
        let result: Result<Value, any Error>
        do {
            result = .success(try await body(lease))
        } catch {
            result = .failure(error)
        }
        renewer.cancel()
        await renewer.value
        return try result.get()
    }
}
