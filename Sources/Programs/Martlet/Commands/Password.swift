import Configuration
import Bytes

#if canImport(Glibc)
import Glibc
#endif

/// A password as a person types it, or a program writes it.
///
/// None is taken from an argument, which every user of the machine could read, and shells remember.
enum Password {
    /// From the terminal, twice and unseen; else the first line of the standard input.
    static func read(for user: String) throws(CLIError) -> ByteSlice {
        guard isatty(STDIN_FILENO) == 1 else {
            return try sound(readLine(strippingNewline: true) ?? "")
        }
        let first = try sound(ask("Password for \(user): "))
        guard try sound(ask("Once more: ")) == first else {
            throw CLIError(
                failure: "the two passwords differ",
                cause: "one of them was mistyped",
                fix: "try again"
            )
        }
        return first
    }

    private static func ask(_ question: String) -> String {
        getpass(question).map { String(cString: $0) } ?? ""
    }

    /// The first line of a file.
    static func read(from path: String) throws(CLIError) -> String {
        let line = try TextFile.read(path).prefix { !$0.isNewline }
        return try sound(String(line)).text
    }

    private static func sound(_ text: String) throws(CLIError) -> ByteSlice {
        guard !text.isEmpty, !text.utf8.contains(0) else {
            throw CLIError(
                failure: "the password is empty",
                cause: "it is typed, or is the first line of a file or of the standard input",
                fix: "put it into the first line"
            )
        }
        return ByteSlice(text)
    }
}
