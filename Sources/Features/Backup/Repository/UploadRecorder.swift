internal import MartletEnvironment
internal import MartletModel
internal import MartletRemote

/// Writes the records of a running backup, which `UnfinishedBackup` describes.
actor UploadRecorder {
    /// About the most progress that a crash or an outage loses.
    private static let interval: Duration = .seconds(10)

    private let store: any ObjectStore
    private let id: String
    private let key: BackupKey?
    private var pending: [UnfinishedBackup.Upload] = []
    private var listCount: Int = 0
    private var due: Runtime.Instant = .now + interval

    init(_ header: UnfinishedBackup.Header, in store: any ObjectStore, key: BackupKey?) async throws
    {
        self.store = store
        self.key = key
        id = header.summary.id
        try await store.put(UnfinishedBackup.key(of: id), BackupJSON.encode(header))
    }

    func add(_ upload: UnfinishedBackup.Upload) async {
        pending.append(upload)
        if due <= .now { await flush() }
    }

    /// After a failure, the next list has these uploads.
    func flush() async {
        let uploads: [UnfinishedBackup.Upload] = exchange(&pending, with: [])
        guard !uploads.isEmpty else { return }
        (listCount, due) = (listCount + 1, .now + Self.interval)
        let name: String = UnfinishedBackup.key(of: id, number: listCount)
        do {
            let text: ByteSlice = try BackupJSON.encode(uploads).withChecksumLine
            try await store.put(name, key?.seal(text, as: name) ?? text)
        } catch {
            pending += uploads
        }
    }

    /// Deletes the records of a backup that has finished.
    func remove() async throws {
        try await store.delete(
            all: (0...listCount).map { UnfinishedBackup.key(of: id, number: $0) }
        )
    }
}
