public import MartletEnvironment
public import MartletModel

/// The paths of a partition's segment files, relative to the data directory.
public struct SegmentFiles: Sendable, Equatable {
    public let folder: String
    let group: GroupID

    static let suffix = ".log"
    static let indexSuffix = ".index"
    static let referencesSuffix = ".refs"
    static let temporarySuffix = ".tmp"

    public init(in directory: String, of group: GroupID) {
        folder = "\(directory)/\(group)/segments"
        self.group = group
    }

    public func path(of state: SegmentState) -> String {
        "\(folder)/\(Self.name(of: state))\(Self.suffix)"
    }

    public func referencesPath(of state: SegmentState) -> String {
        "\(folder)/\(Self.name(of: state))\(Self.referencesSuffix)"
    }

    func indexPath(of state: SegmentState) -> String {
        "\(folder)/\(Self.name(of: state))\(Self.indexSuffix)"
    }

    /// Returns the segment of `manifest` in whose files `error` reports damage.
    public func segment(of error: StorageError, in manifest: SegmentManifest) -> SegmentState? {
        guard case .damaged(let path, _, _) = error else { return nil }
        return manifest.segments.first { path.hasPrefix("\(folder)/\(Self.name(of: $0)).") }
    }

    /// Returns the file name without a suffix: the base offset, then the edition unless it is zero.
    static func name(of state: SegmentState) -> String {
        let base = FileNumber.text(UInt64(state.baseOffset.number))
        return state.edition == 0 ? base : "\(base)-\(state.edition)"
    }

    /// Returns the edition in a file name, or nil if the name does not belong to a segment.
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
