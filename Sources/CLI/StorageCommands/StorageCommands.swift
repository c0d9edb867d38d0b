package import ArgumentParser

/// The commands that work with keys, snapshots, backups and stored files.
package enum StorageCommands {
    package static let kv: any ParsableCommand.Type = KV.self
    package static let keyspaces: any ParsableCommand.Type = Keyspaces.self
    package static let trash: any ParsableCommand.Type = TrashCommand.self
    package static let leases: any ParsableCommand.Type = Leases.self
    package static let alarms: any ParsableCommand.Type = Alarms.self
    package static let backup: any ParsableCommand.Type = BackupCommand.self
    package static let snapshot: any ParsableCommand.Type = Snapshot.self
    package static let encryption: any ParsableCommand.Type = EncryptionCommand.self
    package static let objectStore: any ParsableCommand.Type = ObjectStoreCommand.self
}
