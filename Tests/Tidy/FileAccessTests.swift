import Foundation
import Testing

/// A failed call must not pass for an answer, so only Host/Files calls the file system (docs/design/journal.md).
struct FileAccessTests {
    private static let layer = [
        "Sources/Platform/Host/Files/", "Sources/Platform/SystemEnvironment/OpenFile+Linux.swift",
    ]

    private static let systemCalls = [
        "opendir", "fdopendir", "readdir", "scandir", "glob", "nftw", "fts_open", "stat", "lstat",
        "fstat", "fstatat", "statx", "statfs", "fstatfs", "statvfs", "fstatvfs", "faccessat",
        "openat", "creat", "fopen", "freopen", "fdopen", "fread", "pread", "preadv", "pwrite",
        "pwritev", "lseek", "fsync", "fdatasync", "ftruncate", "posix_fallocate", "posix_fadvise",
        "flock", "mkdir", "mkdirat", "mkdtemp", "mkstemp", "rmdir", "unlinkat", "renameat",
        "linkat", "symlink", "readlink", "realpath", "getcwd", "chmod", "fchmod", "chown",
        "martlet_sync_all", "martlet_file_system", "martlet_begin_writing", "martlet_punch_hole",
        "martlet_set_direct", "mincore",
    ]

    /// Library calls that hide errors or read files themselves, and the arguments of open(2) and access(2).
    private static let otherWords = [
        "FileManager", "FileHandle", "InputStream", "Data(contentsOf:", "String(contentsOf",
        ".write(to: URL", ".write(toFile:", "resolvingSymlinksInPath", "fromPEMFile", "Key(file:",
        "Certificate(file:", "O_RDONLY", "O_WRONLY", "O_RDWR", " F_OK", " R_OK", " W_OK", " X_OK",
    ]

    private static let directCall = LineRule(
        name: "call the file system through Host/Files",
        layers: Set(SourceFile.sources.map(\.layer)),
        words: systemCalls.map { $0 + "(" } + otherWords + ["unlink(", "rename(", "Glibc.remove("],
        caught: [
            "while let entry = readdir(stream) {", "guard Glibc.stat(path, &status) == 0 else {",
            "if access(path, F_OK) == 0 {", "let file = open(path, O_RDONLY)", "unlink(path)",
            "rename(next, file) == 0", "FileManager.default.fileExists(atPath: path)",
            "try Data(contentsOf: url)", "NIOSSLCertificate.fromPEMFile(path)",
        ],
        spared: [
            "try disk.rename(path, to: target)", "unlink(at: rank)", "names.unlink(path)",
            "case rename(String, to: String)", "case unlink(String)", "reply.flag(try rename())",
            "bytes.append(contentsOf: more)", "try access(tls)", "restat(path)",
        ]
    ) { line in
        if otherWords.contains(where: line.contains) || line.contains("Glibc.remove(") {
            return true
        }
        let call = /(?:^|[^\w.]|Glibc\.|Darwin\.)(\w+)\((?=([^:]*?)\)|)/
        return line.matches(of: call).contains { match in
            if systemCalls.contains(String(match.1)) { return true }
            // Other types have methods of these names, with labels or without arguments.
            return ["unlink", "rename"].contains(match.1) && match.2?.isEmpty == false
                && !line.contains("case ")
        }
    }

    private static let droppedError = LineRule(
        name: "handle the error of a file system call",
        layers: Set(SourceFile.sources.map(\.layer)).subtracting(["Verification"]),
        words: ["try?"],
        caught: [
            "let names = (try? FileSystem.list(path)) ?? []", "try? file.sync()",
            "guard let bytes = try? disk.read(id, at: 0, count: 8) else { return false }",
            "(try? TextFile.read(path))", "try? OpenFile(path, .read)",
            "try? self.disk.list(folder)",
        ],
        spared: [
            "try? reader.integer(UInt32.self)", "try? await Task.sleep(for: pause)",
            "try? file.get()",
        ]
    ) { line in
        let types =
            /FileSystem|OpenFile|SystemDisk|DataDirectory|DirectoryKeys|\w*(Text|Token|PEM|Input|Keyring|Scratch)File/
        let values = /\w*([dD]isk|[fF]ile|fileSystem|[hH]andle)/
        return line.matches(of: /try\? (?:self\.)?(\w+)[?]?[.(](\w*)/).contains { match in
            match.1.wholeMatch(of: types) != nil
                || match.1.wholeMatch(of: values) != nil && match.2 != "get"
        }
    }

    /// The files that may break a rule, and why no failure there is taken for an answer.
    private static let exceptions: [String: [String: String]] = [
        directCall.name: [
            "StandardStreams.swift": "occupies closed descriptors, and reads nothing",
            "SessionHandler.swift": "hands a descriptor to sendfile, whose failure ends the stream",
        ],
        droppedError.name: [
            "CredentialCache.swift": "keeps the last credentials until the next attempt",
            "DataDirectory.swift": "reserves space for the next start, if there is any",
            "DiskStatistics.swift": "nil means unknown",
            "ExtentCleaner.swift": "a failed read keeps the file, and its erasure stays incomplete",
            "Journal+Recovery.swift": "without holes, records are copied instead of referenced",
            "JournalWatermarks.swift": "an outdated watermark is still a lower bound",
            "MemoryChannel.swift": "ends the stream",
            "Output.swift": "chooses only the layout",
            "PathProblem.swift": "explains an error that has happened already",
            "ProcessStatistics.swift": "an unknown metric is left out",
            "RecordWorkers.swift": "nil means unknown",
            "ResidentMemory.swift": "nil means unknown",
            "SessionHandler.swift": "only keeps NIO from closing a shared descriptor",
            "SnapshotStore+Rollback.swift": "the next start deletes a temporary file that remains",
            "SystemDisk.swift": "falls back to reading the bytes, and to freeing blocks at once",
            "Terminal.swift": "asks on standard error instead",
            "ValueFileOutput.swift": "the next snapshot deletes an abandoned file that remains",
            "VaultTokenRenewal.swift": "reading the token reports the error",
        ],
    ]

    @Test(arguments: [directCall, droppedError])
    func theRuleHolds(_ rule: LineRule) {
        var unused = Set(Self.exceptions[rule.name, default: [:]].keys)
        var faults: [String] = []
        for file in SourceFile.sources where !Self.layer.contains(where: file.path.hasPrefix) {
            let found = rule.faults(in: [file])
            guard !found.isEmpty else { continue }
            if unused.remove(URL(filePath: file.path).lastPathComponent) == nil { faults += found }
        }
        #expect(faults == [])
        #expect(unused == [], "these files no longer need their exception")
    }

    @Test(arguments: [directCall, droppedError])
    func theRuleFindsWhatItShould(_ rule: LineRule) {
        for line in rule.caught + rule.spared {
            let faults = rule.faults(in: [SourceFile(layer: "Engine", lines: [line])])
            #expect(faults.isEmpty == rule.spared.contains(line), "\(line)")
        }
    }
}
