import ArgumentParser
package import MartletHost
package import MartletModel

#if canImport(Glibc)
import Glibc
#endif

/// A command with arguments that need not be UTF-8.
package protocol TakesBytes: SendableMetatype {
    var data: [ByteArgument?] { get }
}

/// An argument that is data, and keeps its bytes.
///
/// The parser takes strings. So in a word that is not UTF-8, each byte beyond ASCII is escaped as NUL,
/// which no argument can contain, and two hexadecimal digits.
package struct ByteArgument: ExpressibleByArgument, CustomStringConvertible {
    package let escaped: String

    package init(argument: String) { escaped = argument }

    /// The escaped words after the program's name.
    package static var commandLine: [String] {
        (0..<Int(CommandLine.argc)).dropFirst().compactMap { CommandLine.unsafeArgv[$0] }.map {
            word in
            String(validatingCString: word)
                ?? (0..<strlen(word)).map { escape(UInt8(truncatingIfNeeded: word[$0])) }.joined()
        }
    }

    package static func escape(_ byte: UInt8) -> String {
        (1..<0x80).contains(byte)
            ? String(Unicode.Scalar(byte)) : "\0" + TerminalText.hex(byte, digits: 2)
    }

    package var bytes: [UInt8] {
        var bytes: [UInt8] = []
        var rest = ArraySlice(escaped.utf8)
        while let byte = rest.popFirst() {
            if byte == 0,
                let value = UInt8(String(decoding: rest.prefix(2), as: UTF8.self), radix: 16)
            {
                bytes.append(value)
                rest = rest.dropFirst(2)
            } else {
                bytes.append(byte)
            }
        }
        return bytes
    }

    package var slice: ByteSlice { ByteSlice(bytes) }

    package var isText: Bool { !escaped.utf8.contains(0) }

    package var description: String { TerminalText.escape(bytes: bytes) }

    /// Throws for the first word that is not UTF-8, unless it was parsed as one of `data`.
    package static func requireText(
        _ words: [String],
        except data: [ByteArgument?] = []
    ) throws(CLIError) {
        var allowed: [String: Int] = [:]
        for case let argument? in data where !argument.isText {
            allowed[argument.escaped, default: 0] += 1
        }
        for word in words where !ByteArgument(argument: word).isText {
            // An option's value may follow its name and "=".
            let spellings = [word, String(word.drop { $0 != "=" }.dropFirst())]
            guard let value = spellings.first(where: { allowed[$0, default: 0] > 0 }) else {
                throw CLIError(
                    failure: "the argument '\(ByteArgument(argument: word))' is not valid UTF-8",
                    cause: "names, paths and settings must be text",
                    fix: "convert it with iconv, or rename the file"
                )
            }
            allowed[value, default: 0] -= 1
        }
    }
}
