package import ArgumentParser

#if canImport(Glibc)
import Glibc
#endif

/// The terminal on standard output, redrawn in place; its modes are left alone, so nothing needs restoring.
package enum Screen {
    package static var isAvailable: Bool { Terminal.canRedraw(STDOUT_FILENO) }

    /// Shows as much of the lines as fits without wrapping or scrolling.
    package static func draw(_ lines: [String]) throws(ExitCode) {
        let (columns, rows) = Terminal.size(of: STDOUT_FILENO)
        let text = lines.prefix(max(1, rows - 1)).map {
            TerminalText.escape($0).prefix(columns - 1) + "\u{1b}[K\n"
        }
        try Output.sendUnescaped(Array(("\u{1b}[H" + text.joined() + "\u{1b}[J").utf8))
    }
}
