internal import MartletHost
internal import MartletRemote

extension BackupRepository {
    /// Wraps an encrypted backup's data key with `new`, by replacing only its manifest.
    ///
    /// - Throws: `CLIError` if neither key opens the backup, which is then unchanged.
    public func rewrap(
        _ id: String,
        from old: any KeyUnwrapper,
        to new: any KeyWrapper
    ) async throws {
        // The lease keeps the chunks if the backup is deleted before its manifest is written again.
        try await withLease { lease in
            let reader: BackupReader
            do {
                reader = try await BackupReader(id, in: self, wrapper: old)
            } catch {
                guard let done = try? await BackupReader(id, in: self, wrapper: new) else {
                    throw error
                }
                reader = done
            }
            guard let key = reader.key else { return }
            var manifest = reader.manifest
            manifest.summary.key = try await new.wrap(key.secret)
            try lease.check()
            try await store.put(Self.manifests + id, manifest.encoded())
        }
    }
}
