import Configuration
import ArgumentParser
import Bytes

#if canImport(Glibc)
import Glibc
#endif

/// Where commands write what is not their data.
enum Output {
    static func printError(_ error: CLIError) { writeError("\(error)\n") }

    /// What flags and files say; what is wrong with them is wrong usage.
    static func usage<Value>(
        _ body: () throws(CLIError) -> Value
    ) throws(ExitCode) -> Value {
        do throws(CLIError) {
            return try body()
        } catch {
            printError(error)
            throw .usage
        }
    }

    /// Bytes as they are, with a line feed behind them; values need not be text.
    static func line(_ bytes: ByteSlice) {
        bytes.withUnsafeBytes { for byte in $0 { putchar(Int32(byte)) } }
        putchar(0x0a)
    }

    /// Bytes as they are, at once; false if nobody reads them any longer.
    static func write(_ bytes: [UInt8]) -> Bool {
        var rest = bytes[...]
        while !rest.isEmpty {
            let count = Glibc.write(STDOUT_FILENO, [UInt8](rest), rest.count)
            guard count > 0 || errno == EINTR else { return false }
            rest = rest.dropFirst(max(0, count))
        }
        return true
    }

    /// For whoever does not want to wait for an orderly end.
    static func endAtOnce() -> Never { _exit(130) }

    /// So that whoever reads a pipe sees each line at once.
    static func flush() { fflush(nil) }

    static func writeError(_ text: String) {
        text.withCString { bytes in
            _ = Glibc.write(STDERR_FILENO, bytes, strlen(bytes))
        }
    }
}

extension ExitCode {
    /// As sysexits.h numbers it; the parser's own for what it does not understand.
    static let usage = ExitCode(64)

    /// The node has left its cluster for good: to start it again is of no use.
    static let removed = ExitCode(3)
}
