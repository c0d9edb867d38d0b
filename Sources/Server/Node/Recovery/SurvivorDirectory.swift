internal import MartletGroups
internal import MartletHost
internal import MartletModel
internal import MartletNodeRuntime
internal import MartletNodeSettings
internal import MartletStorage
internal import MartletSystemEnvironment

/// A survivor's data directory, locked and read as at a start.
struct SurvivorDirectory {
    let directory: DataDirectory
    let survivor: Survivor
    let storage: any StoppedStorage

    init(
        _ directory: DataDirectory,
        of configuration: NodeConfiguration,
        cipher: DataCipher?,
        on machine: any NodeMachine,
        log: Log
    ) async throws(CLIError) {
        self.directory = directory
        storage = try await machine.openStorage(
            in: directory,
            of: configuration,
            cipher: cipher,
            log: log
        )
        survivor = Survivor(
            configuration.id,
            name: directory.nodeName,
            incarnation: directory.incarnation,
            seeded: storage.seeded,
            held: storage.held,
            map: ShardMap(directory.shards),
            readValue: storage.valueReader(at: directory.path)
        )
    }

    /// Opens another member's directory with the wrapping key and the memory of `own`.
    static func openCopy(
        _ path: String,
        of member: RecordedMembership,
        for own: NodeConfiguration,
        isDryRun: Bool,
        on machine: any NodeMachine,
        log: Log
    ) async throws(CLIError) -> SurvivorDirectory {
        var keys: UnlockedKeys?
        if let source = own.wrappingKey, let used = try dataKey(in: path) {
            let key = try WrappingKey(source, dataDirectory: path)
            keys = try await UnlockedKeys.unlock(path, requiring: used, with: key)
        }
        let directory = try DataDirectoryError.explained { () throws(DataDirectoryError) in
            try DataDirectory.openCopy(path, keys: keys?.directoryKeys, isDryRun: isDryRun)
        }
        var configuration = own
        configuration.shardCount = nil
        configuration.admission = JoinResponse(
            cluster: member.cluster,
            node: member.node,
            peers: []
        )
        return try await Self(
            directory,
            of: configuration,
            cipher: keys?.cipher,
            on: machine,
            log: log
        )
    }

    /// Nil if the directory is not encrypted.
    private static func dataKey(in path: String) throws(CLIError) -> String? {
        do throws(DataDirectoryError) {
            return try DirectoryKeys.recordedKey(in: path)
        } catch .notEncrypted {
            return nil
        } catch {
            throw error.complaint
        }
    }

    var isDamaged: Bool { storage.isDamaged }

    /// The folder of the object store that a node has without `--object-store`.
    var objectsPath: String { "\(directory.path)/\(ObjectStoreSettings.embeddedFolder)" }

    /// Whether that store has a file which the one of `other` lacks, or has only in part.
    func hasObjects(missingIn other: SurvivorDirectory) throws(FileError) -> Bool {
        let files = DataDirectory.fileSystem
        var paths = [""]
        while let path = paths.popLast() {
            guard let status = try files.status(of: objectsPath + path) else { continue }
            if status.kind == .directory {
                paths += try files.list(objectsPath + path).map { "\(path)/\($0)" }
            } else if try files.status(of: other.objectsPath + path)?.byteCount
                != status.byteCount
            {
                return true
            }
        }
        return false
    }
}

extension DataDirectoryError {
    static func explained<Value>(
        _ body: () throws(DataDirectoryError) -> Value
    ) throws(CLIError) -> Value {
        do throws(DataDirectoryError) { return try body() } catch { throw error.complaint }
    }
}
