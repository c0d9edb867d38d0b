internal import MartletBackup
internal import MartletBackupService
internal import MartletNodeSettings

extension NodeConfiguration {
    /// Opens the backup store without contacting it; the wrapping key is read again for each job.
    func backupOptions() throws(CLIError) -> BackupJobs.Options {
        BackupJobs.Options(BackupRepository(try backupStore.open()), isShared: backupStore.isShared)
        {
            [wrappingKey] in try wrappingKey.map { try BackupKeyWrapper($0) }
        }
    }
}
