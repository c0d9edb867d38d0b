public import MartletModel

/// An open file that whoever has it may have the system send from, also after its disk has closed it.
///
/// What is sent must be there already, and never change: the system may look at it late.
public final class SharedFile: Sendable {
    public let descriptor: Int32
    private let close: @Sendable (Int32) -> Void

    public init(descriptor: Int32, close: @escaping @Sendable (Int32) -> Void) {
        self.descriptor = descriptor
        self.close = close
    }

    deinit { close(descriptor) }
}

/// Bytes that lie in a file: read from it, or left there for the system to send.
public struct FileBytes: Sendable, Equatable {
    /// Of bytes that were left, as many others stand here for them; nobody is to look at those.
    public let bytes: ByteSlice
    public let position: Int

    /// What the system sends them from; nil if they were read.
    public let file: SharedFile?

    /// How many can be left in a file at most.
    public static let leftMax = 2 << 20
    private static let standIns = ByteSlice([UInt8](repeating: 0, count: leftMax))

    public init(_ bytes: ByteSlice) {
        self.bytes = bytes
        position = 0
        file = nil
    }

    /// `count`, which is at most `leftMax`, from `position` on.
    public init(leaving count: Int, at position: Int, of file: SharedFile) {
        bytes = Self.standIns[0..<count]
        self.position = position
        self.file = file
    }

    public static func == (left: FileBytes, right: FileBytes) -> Bool {
        left.bytes == right.bytes && left.position == right.position && left.file === right.file
    }
}

extension [FileBytes] {
    public var byteCount: Int { reduce(0) { $0 + $1.bytes.count } }
}
