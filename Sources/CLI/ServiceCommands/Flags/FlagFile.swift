import ArgumentParser
import MartletCLISupport
import MartletFiles
import MartletFlagModel
import MartletUserInput
import MartletYAML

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
            return try definition(YAMLNode.parse(text, depthMax: FlagLimits.depthMax), path: path)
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
        let isUTF16 = bytes.starts(with: [0xff, 0xfe]) || bytes.starts(with: [0xfe, 0xff])
        return isUTF16 ? Array(TextFile.decode(bytes).utf8) : bytes
    }

    /// Earlier releases read only JSON's notation as numbers, and a file that needs that stays valid.
    private static func definition(_ root: YAMLNode, path: String) throws -> FlagDefinition {
        var respelled: [(line: Int, text: String, number: String)] = []
        let document = value(of: root) { line, text, number in
            if text != number { respelled.append((line, text, number)) }
            return true
        }
        do {
            let definition = try FlagDefinition(document: document)
            // These may be postal codes, phone numbers or hashes.
            for (line, text, number) in respelled where !text.contains(".") {
                Output.warn(
                    "\(path):\(line): \(text) is the number \(number); quote it if it is text"
                )
            }
            return definition
        } catch {
            let former = value(of: root) { _, text, number in text == number }
            guard let definition = try? FlagDefinition(document: former) else { throw error }
            for (line, text, _) in respelled {
                Output.warn(
                    "\(path):\(line): \(text) is read as text, because the file is invalid with "
                        + "YAML's numbers (\(error)); quote the values that are text"
                )
            }
            return definition
        }
    }

    private static func value(
        of node: YAMLNode,
        isNumber: (_ line: Int, _ text: String, _ number: String) -> Bool
    ) -> FlagValue {
        switch node.content {
        case .null: return .null
        case .sequence(let items): return .array(items.map { value(of: $0, isNumber: isNumber) })
        case .mapping(let entries):
            let pairs = entries.map { ($0.key, value(of: $0.value, isNumber: isNumber)) }
            return .object(Dictionary(pairs) { _, last in last })
        case .scalar(let text):
            if let flag = node.boolean { return .bool(flag) }
            guard let number = node.number, isNumber(node.line, text, number) else {
                return .string(text)
            }
            return (try? FlagValue(parsing: Array(number.utf8))) ?? .string(text)
        }
    }
}
