import ArgumentParser
import MartletCLISupport
import MartletFlagModel
import MartletUserInput
import MartletYAML

#if canImport(Glibc)
import Glibc
#endif

/// Reads a flag definition from a JSON or YAML file, as flagd does.
enum FlagFile {
    /// Reads a file, or JSON from standard input for `-`.
    static func read(_ path: String) throws -> FlagDefinition {
        let bytes = try contents(of: path)
        let isYAML = [".yaml", ".yml"].contains(where: path.lowercased().hasSuffix)
        do {
            guard isYAML else { return try FlagDefinition(utf8: bytes) }
            guard let text = String(validating: bytes, as: UTF8.self) else {
                throw FlagFormatError(at: "", "the text is not UTF-8")
            }
            return try FlagDefinition(
                document: value(of: YAMLNode.parse(text, depthMax: FlagLimits.depthMax))
            )
        } catch {
            throw CommandFailure(
                failure: "\(path == "-" ? "standard input" : path) is not a valid flag definition",
                cause: (error as? YAMLError).map { "line \($0.line): \($0.reason)" } ?? "\(error)",
                fix: "correct the file; nothing was changed"
            )
        }
    }

    /// An indented definition can be larger than `TextFile` allows.
    private static func contents(of path: String) throws(CLIError) -> [UInt8] {
        func unreadable(_ cause: String) -> CLIError {
            CLIError(
                failure: "cannot read \(path)",
                cause: cause,
                fix: "check that this is the right file"
            )
        }
        guard let file = fopen(path == "-" ? "/dev/stdin" : path, "r") else {
            throw unreadable(String(cString: strerror(errno)))
        }
        defer { fclose(file) }
        var bytes = [UInt8](repeating: 0, count: FlagLimits.sourceBytesMax + 1)
        let count = fread(&bytes, 1, bytes.count, file)
        guard ferror(file) == 0 else { throw unreadable(String(cString: strerror(errno))) }
        guard count <= FlagLimits.sourceBytesMax else {
            throw unreadable("it is larger than \(FlagLimits.sourceBytesMax) bytes")
        }
        bytes.removeLast(bytes.count - count)
        let isUTF16 = bytes.starts(with: [0xff, 0xfe]) || bytes.starts(with: [0xfe, 0xff])
        return isUTF16 ? Array(TextFile.decode(bytes).utf8) : bytes
    }

    /// Follows YAML 1.2, in which `on` and `off`, the usual names of variants, are strings.
    private static func value(of node: YAMLNode) -> FlagValue {
        switch node.content {
        case .null: return .null
        case .sequence(let items): return .array(items.map(value))
        case .mapping(let entries):
            return .object(
                Dictionary(entries.map { ($0.key, value(of: $0.value)) }) { _, last in last }
            )
        case .scalar(let text):
            let json = ["True", "TRUE", "False", "FALSE"].contains(text) ? text.lowercased() : text
            return (node.isPlain ? try? FlagValue(parsing: Array(json.utf8)) : nil) ?? .string(text)
        }
    }
}
