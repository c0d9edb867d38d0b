internal import MartletEnvironment
public import MartletModel

/// The paths of a group's value files.
public struct ValueFolder: Sendable {
    public static let suffix = ".values"

    public let path: String

    /// `directory` holds the folders of a shard's groups.
    public init(in directory: String, of group: GroupID) { path = "\(directory)/\(group)/values" }

    public func path(of number: UInt64) -> String {
        "\(path)/\(FileNumber.text(number))\(Self.suffix)"
    }

    func numbers(on disk: some Disk) throws(StorageError) -> [UInt64] {
        try disk.attempt { (disk) throws(DiskError) in try disk.list(path) }.compactMap(number)
    }

    /// Nil if the name is not that of a value file.
    func number(of name: String) -> UInt64? {
        guard let number = UInt64(name.dropLast(Self.suffix.count), radix: 16), number < 1 << 62
        else { return nil }
        return path(of: number) == "\(path)/\(name)" ? number : nil
    }
}

extension Disk {
    func attempt<Value>(_ body: (Self) throws(DiskError) -> Value) throws(StorageError) -> Value {
        do throws(DiskError) {
            return try body(self)
        } catch .full(let path) {
            throw .full(path: path)
        } catch {
            throw .failed(error)
        }
    }
}
