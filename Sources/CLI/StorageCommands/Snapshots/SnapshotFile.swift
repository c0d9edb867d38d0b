import MartletBackup
import MartletCLISupport
import MartletClientCore
import MartletCryptography
import MartletEnvironment
import MartletGroups
import MartletKeyspace
import MartletMirroring
import MartletModel
import MartletNodeSettings
import MartletSystemEnvironment

/// An open snapshot file of Martlet or etcd, whose digest has been verified.
final class SnapshotFile {
    private enum Content {
        case martlet(KeyspaceFileReader)
        case etcd(EtcdSnapshot)
    }

    /// Adapts the file to the readers, whose callback cannot throw.
    private final class Source {
        let disk: SystemDisk
        let file: FileID

        /// The first read that failed.
        ///
        /// The readers took it for the file's end, so their result is void.
        private(set) var failure: DiskError?

        init(_ file: FileID, on disk: SystemDisk) { (self.file, self.disk) = (file, disk) }

        func read(at offset: Int, count: Int) -> ByteSlice {
            guard failure == nil else { return .empty }
            do throws(DiskError) {
                return ByteSlice(try disk.read(file, at: offset, count: count))
            } catch {
                failure = error
                return .empty
            }
        }

        /// Throws if a read has failed.
        func check() throws(DiskError) { if let failure { throw failure } }
    }

    /// The bytes that are read at once, and the items of an etcd snapshot that are added at once.
    private static let bytesReadAtOnce = 1 << 20
    private static let itemsAddedAtOnce = 64

    let byteCount: Int
    private let path: String
    private let source: Source
    private let content: Content

    /// The file's digest, which identifies its content.
    var digest: ByteSlice {
        switch content {
        case .martlet(let reader): reader.digest
        case .etcd(let snapshot): snapshot.digest
        }
    }

    init(_ path: String) throws(CLIError) {
        let location = FilePath(path)
        let disk = SystemDisk(root: location.directory)
        let file: FileID
        let byteCount: Int
        do throws(DiskError) {
            file = try disk.open(location.name, .read)
            byteCount = try disk.size(of: file)
        } catch {
            throw Self.invalid(error, path)
        }
        let source = Source(file, on: disk)
        let read = source.read
        do {
            if read(0, KeyspaceFile.magic.count) != KeyspaceFile.magic,
                try EtcdSnapshot.recognizes(read)
            {
                content = .etcd(try EtcdSnapshot(byteCount: byteCount, read: read))
            } else {
                content = .martlet(try KeyspaceFileReader(byteCount: byteCount, read: read))
            }
            try source.check()
        } catch {
            throw Self.invalid(source.failure ?? error, path)
        }
        (self.path, self.source, self.byteCount) = (path, source, byteCount)
    }

    /// Loads the keyspace, and leaves it to `spool` which values stay in memory.
    func keyspace(through spool: inout ValueSpool) throws(CLIError) -> Keyspace {
        do {
            let keyspace: Keyspace
            switch content {
            case .martlet(var reader): keyspace = try reader.keyspace { try spool.drain(&$0) }
            case .etcd(let snapshot): keyspace = try Self.assemble(snapshot, &spool)
            }
            try source.check()
            return keyspace
        } catch {
            throw error as? CLIError ?? Self.invalid(source.failure ?? error, path)
        }
    }

    /// Passes the content to an import, without holding more than a chunk of it.
    func send(to importer: KeyspaceImporter) async throws {
        do {
            guard case .etcd(var snapshot) = content else {
                for offset in stride(from: 0, to: byteCount, by: Self.bytesReadAtOnce) {
                    let bytes = source.read(at: offset, count: Self.bytesReadAtOnce)
                    try source.check()
                    try await importer.write(bytes)
                    Progress.update("importing \(path): \(offset >> 20) MiB")
                }
                return
            }
            while let item = try snapshot.next() {
                try await importer.add(item)
                guard case .version(let version) = item else { continue }
                Progress.update("importing \(path): revision \(version.revision)")
            }
            try source.check()
        } catch {
            guard error is KeyspaceFileError || error is EtcdSnapshotError || error is DiskError
            else { throw error }
            throw CommandFailure(Self.invalid(source.failure ?? error, path))
        }
    }

    /// The names of its etcd users, which precede the keys.
    private func userNames() throws -> [String] {
        if case .etcd(let snapshot) = content { return snapshot.access.users.map(\.name) }
        var decoder = KeyspaceFileDecoder()
        var names: [String] = []
        for offset in stride(from: 0, to: byteCount, by: Self.bytesReadAtOnce) {
            for item in try decoder.append(source.read(at: offset, count: Self.bytesReadAtOnce)) {
                if case .version = item { return names }
                if case .access(let access) = item, case .user(let user) = access.record {
                    names.append(user.name)
                }
            }
        }
        return names
    }

    /// Prints who can log in, and what the user must know about a snapshot of etcd.
    func printNotes() {
        do {
            let names: String = try userNames().sorted().joined(separator: ", ")
            if !names.isEmpty {
                Output.note("these etcd users keep the file's passwords: \(names)")
            }
        } catch {
            Output.warn("cannot list the file's etcd users: \(error)")
        }
        guard case .etcd(let snapshot) = content else { return }
        let access = snapshot.access
        Output.note(
            "this is a snapshot of etcd, with \(access.users.count) users and \(access.roles.count) "
                + "roles; authentication is \(access.isEnabled ? "enabled" : "disabled")."
        )
        if !snapshot.hasDigest {
            Output.note(
                "the file has no SHA-256 digest, so damage may go unnoticed, and a copy of etcd's "
                    + "database may lack the latest writes. Prefer 'etcdctl snapshot save'."
            )
        }
        for name in access.usersWithUnusablePasswords {
            Output.note(
                "user '\(name)' needs a new password: its hash is not bcrypt with a cost of at most "
                    + "\(BcryptHash.costs.upperBound)."
            )
        }
    }

    /// Validates and builds the keyspace as a running cluster's import does.
    private static func assemble(
        _ snapshot: EtcdSnapshot,
        _ spool: inout ValueSpool
    ) throws -> Keyspace {
        var snapshot = snapshot
        guard case .header(let header) = try snapshot.next() else {
            preconditionFailure("a snapshot begins with its header")
        }
        var pending = try PendingImport(id: 1, header)
        var chunk = ImportChunk()
        while let item = try snapshot.next() {
            chunk.append(item)
            guard chunk.itemCount == itemsAddedAtOnce else { continue }
            try pending.add(chunk)
            chunk = ImportChunk()
            var content = pending.content
            try spool.drain(&content)
            pending = PendingImport(
                id: pending.id,
                chunkCount: pending.chunkCount,
                content: content
            )
        }
        try pending.add(chunk)
        return try pending.finished(at: .zero)
    }

    static func invalid(_ error: any Error, _ path: String) -> CLIError {
        if error is DiskError {
            return CLIError(failure: "cannot read \(path)", cause: "\(error)", fix: "ls -l \(path)")
        }
        var cause = "\(error)"
        var fix = "use another copy, or save a new one: martlet snapshot save FILE"
        if case ImportError.invalid(let reason) = error {
            cause = "its content is malformed: \(reason)"
        }
        if case KeyspaceFileError.newerFormat = error { fix = "use the version that saved it" }
        if error is EtcdSnapshotError {
            fix = "use another copy, or save a new one: etcdctl snapshot save FILE"
        }
        return CLIError(failure: "\(path) is not a usable snapshot", cause: cause, fix: fix)
    }
}
