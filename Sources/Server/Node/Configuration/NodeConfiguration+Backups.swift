internal import MartletBackup
internal import MartletGroups
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletServices

extension NodeConfiguration {
    /// Opens the backup store without contacting it; the wrapping keys are read again for each job.
    func backupOptions(
        acceptsTokens: Bool,
        diskReserveBytes: Int
    ) throws(CLIError) -> BackupJobs.Options {
        for path in oldBackupKeyFiles {
            _ = try WrappingKey(.file(path), dataDirectory: dataDirectory)
        }
        let keys = BackupKeyRing(
            current: wrappingKey,
            oldKeyFiles: oldBackupKeyFiles,
            dataDirectory: dataDirectory
        )
        let reserve = backupStore.isShared ? 0 : diskReserveBytes
        return BackupJobs.Options(
            BackupRepository(try backupStore.open(), memoryBytes: pools.largeWorkBytes) {
                [dataDirectory] in
                guard reserve > 0 else { return .max }
                // Space that cannot be measured may be the reserve.
                guard let disk = DiskStatistics(of: dataDirectory) else { return 0 }
                // Rejected producers resume only at an eighth above the reserve.
                return Int(clamping: disk.usableBytes) - reserve - reserve / 8
            },
            pool: pools.requests,
            isShared: backupStore.isShared,
            nodeName: name,
            acceptsTokens: acceptsTokens,
            keys: wrappingKey == nil && oldBackupKeyFiles.isEmpty ? nil : keys,
            wrapper: { [wrappingKey] in try wrappingKey.map { try BackupKeyWrapper($0) } }
        )
    }
}
