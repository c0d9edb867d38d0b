import ArgumentParser
import MartletCLISupport
import MartletFormats
import MartletHost
import MartletServiceModel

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
            let root = try YAMLNode.parse(text, depthMax: FlagLimits.depthMax)
            return try FlagDefinition(document: value(of: root, in: path))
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
        let bytes: [UInt8]
        do throws(FileError) {
            let source = path == "-" ? "/dev/stdin" : path
            bytes = try FileSystem.read(source, bytesMax: FlagLimits.sourceBytesMax)
        } catch {
            let excess = "it is larger than \(FlagLimits.sourceBytesMax) bytes"
            throw CLIError(
                failure: "cannot read \(path)",
                cause: error.isTooLarge ? excess : error.reason,
                fix: "check that this is the right file"
            )
        }
        return try TextFile.utf8(bytes, of: path)
    }

    private static func value(of node: YAMLNode, in path: String) -> FlagValue {
        switch node.content {
        case .null: return .null
        case .sequence(let items): return .array(items.map { value(of: $0, in: path) })
        case .mapping(let entries):
            let pairs = entries.map { ($0.key, value(of: $0.value, in: path)) }
            return .object(Dictionary(pairs) { _, last in last })
        case .scalar(let text):
            if let flag = node.boolean { return .bool(flag) }
            guard let number = node.number else { return .string(text) }
            // These may be postal codes, phone numbers or hashes.
            if text != number, !text.contains(".") {
                Output.warn(
                    "\(path):\(node.line): \(text) is the number \(number); quote it if it is text"
                )
            }
            return (try? FlagValue(parsing: Array(number.utf8))) ?? .string(text)
        }
    }
}
