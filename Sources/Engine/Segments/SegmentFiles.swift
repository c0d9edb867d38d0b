internal import MartletEnvironment
public import MartletModel

/// What a partition's segments are called, below the data directory.
public struct SegmentFiles: Sendable, Equatable {
    public let folder: String

    static let suffix = ".log"
    static let indexSuffix = ".index"
    static let temporarySuffix = ".tmp"

    /// Below `directory`, in a folder of the group's.
    public init(in directory: String, of group: GroupID) {
        folder = "\(directory)/\(group)/segments"
    }

    func path(of state: SegmentState) -> String {
        "\(folder)/\(Self.name(of: state))\(Self.suffix)"
    }

    func indexPath(of state: SegmentState) -> String {
        "\(folder)/\(Self.name(of: state))\(Self.indexSuffix)"
    }

    /// Its base offset, and the edition if it is not the first.
    static func name(of state: SegmentState) -> String {
        let base = FileNumber.text(UInt64(state.baseOffset.number))
        return state.edition == 0 ? base : "\(base)-\(state.edition)"
    }

    /// The edition of a file of that name; nil if it is no segment's.
    static func edition(of name: String) -> UInt32? {
        let parts = name.prefix { $0 != "." }.split(
            separator: "-",
            omittingEmptySubsequences: false
        )
        guard let base = parts.first, base.count == 16, UInt64(base, radix: 16) != nil else {
            return nil
        }
        return parts.count == 1 ? 0 : UInt32(parts[1])
    }
}
