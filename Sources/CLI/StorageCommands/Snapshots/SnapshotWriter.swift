import MartletCLISupport
import MartletCryptography
import MartletEnvironment
import MartletHost
import MartletModel
import MartletNodeSettings
import MartletSystemEnvironment

/// Writes a snapshot under a temporary name, and renames it once it is complete and durable.
///
/// A signal that ends the process deletes the temporary file.
final class SnapshotWriter {
    private let disk: SystemDisk
    private let path: String
    private let location: FilePath
    private let file: FileID
    private let output = PartialOutput()
    private(set) var byteCount = 0
    private var digest = SHA256()

    /// The latest message.
    ///
    /// The stream's last message is the digest of all the others.
    private var tail: ByteSlice = .empty

    init(_ path: String) throws(CLIError) {
        self.path = path
        location = FilePath(path)
        disk = SystemDisk(root: location.directory)
        do throws(DiskError) {
            guard try !disk.list(".").contains(location.name) else {
                throw .alreadyExists(path: path)
            }
            file = try output.step { [disk, location] (discard) throws(DiskError) in
                let file = try disk.open(Self.partial(location), .create)
                discard = { FileSystem.discard(path + ".part") }
                return file
            }
        } catch {
            throw Self.unwritable(path, error)
        }
    }

    private static func partial(_ location: FilePath) -> String { "\(location.name).part" }

    func append(_ bytes: ByteSlice) throws(CLIError) {
        do throws(DiskError) {
            try disk.write(file, at: byteCount, [bytes])
        } catch {
            throw Self.unwritable(path, error)
        }
        byteCount += bytes.count
        digest.add(tail)
        tail = bytes
    }

    /// Verifies the digest and renames the file.
    ///
    /// Returns the file's size.
    func finish() throws(CLIError) -> Int {
        guard tail == digest.digest else {
            throw CLIError(
                failure: "\(path) was not saved",
                cause: "the data received does not match the SHA-256 digest that the node sent",
                fix: "try again"
            )
        }
        do throws(DiskError) {
            try disk.sync(file)
            try disk.rename(Self.partial(location), to: location.name)
            try disk.syncDirectory(".")
        } catch {
            throw Self.unwritable(path, error)
        }
        disk.close(file)
        return byteCount
    }

    /// Deletes the temporary file.
    func abandon() {
        disk.close(file)
        // It may have been renamed already.
        FileSystem.discard(path + ".part")
    }

    private static func unwritable(_ path: String, _ error: DiskError) -> CLIError {
        CLIError(
            failure: "cannot write \(path)",
            cause: "\(error)",
            fix: "choose a new file in a writable directory, and delete any leftover \(path).part"
        )
    }
}
