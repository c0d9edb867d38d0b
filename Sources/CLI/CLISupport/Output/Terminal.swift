import MartletHost

#if canImport(Glibc)
import Glibc
#endif

/// The terminal on standard input, where a question is seen wherever the output is redirected to.
enum Terminal {
    static var isPresent: Bool { isatty(STDIN_FILENO) == 1 }

    static var showsStandardError: Bool { isatty(STDERR_FILENO) == 1 }

    /// Whether the descriptor is a terminal that can move its cursor.
    static func canRedraw(_ descriptor: Int32) -> Bool {
        isatty(descriptor) == 1 && getenv("TERM").map { String(cString: $0) } != "dumb"
    }

    static func size(of descriptor: Int32) -> (columns: Int, rows: Int) {
        var size = winsize()
        let hasSize = ioctl(descriptor, UInt(TIOCGWINSZ), &size) == 0 && size.ws_col > 0
        return hasSize ? (Int(size.ws_col), Int(size.ws_row)) : (80, 24)
    }

    /// Shows the lines, of which the last is the question, and reads the answer.
    static func ask(_ lines: [String]) -> String? {
        let text = lines.map { TerminalText.escape($0) }.joined(separator: "\n")
        Output.flush()
        if showsStandardError || !write(Array(text.utf8)) { Output.writeError(text) }
        return readLine()
    }

    private static func write(_ bytes: [UInt8]) -> Bool {
        if Output.write(bytes, to: STDIN_FILENO) { return true }
        // After `< /dev/tty`, standard input is open only for reading.
        guard let device = try? OpenFile("/dev/tty", .readWrite) else { return false }
        defer { device.close() }
        return Output.write(bytes, to: device.descriptor)
    }
}
