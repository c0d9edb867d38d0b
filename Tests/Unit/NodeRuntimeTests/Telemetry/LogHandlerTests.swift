import FoundationEssentials
import Logging
import Synchronization
import Testing

@testable import MartletNodeRuntime

@Suite struct LogHandlerTests {
    private struct Failure: Error {}

    private func lines(
        _ level: LogLevel = .info,
        _ format: LogFormat = .text,
        _ body: (Log) -> Void
    ) -> [String] {
        let lines = Mutex([String]())
        let handler = LineLogHandler(
            node: "n1",
            level: level,
            format: format,
            now: { Date(timeIntervalSince1970: 1_797_609_600.0622) },
            output: { line in lines.withLock { $0.append(String(decoding: line, as: UTF8.self)) } }
        )
        body(Log(handler))
        return lines.withLock { $0 }
    }

    @Test func fieldsKeepTheirOrderAndType() {
        let record = LogRecord(
            .warn,
            "a b",
            [.number("z", .max), .text("a", "1"), .number("m", 0)]
        )
        #expect(
            lines(.info, .text) { $0.tell(record) } == [
                #"time=2026-12-18T16:00:00.062Z level=warn node=n1 msg="a b" "#
                    + "z=18446744073709551615 a=1 m=0\n"
            ]
        )
        #expect(
            lines(.info, .json) { $0.tell(record) } == [
                #"{"time":"2026-12-18T16:00:00.062Z","level":"warn","node":"n1","msg":"a b","#
                    + #""z":18446744073709551615,"a":"1","m":0}"# + "\n"
            ]
        )
    }

    @Test(arguments: [
        (LogLevel.debug, ["debug", "info", "info", "warn", "error", "error"]),
        (.warn, ["warn", "error", "error"]),
    ])
    func libraryLevelsAreMappedAndFiltered(threshold: LogLevel, expected: [String]) {
        let written = lines(threshold) { log in
            for level in Logger.Level.allCases { log.logger.log(level: level, "x") }
        }
        #expect(written.map { $0.split(separator: " ")[1] } == expected.map { "level=\($0)" })
    }

    @Test func libraryMetadataCannotBreakTheFormat() throws {
        let written = lines { log in
            var logger = log.logger
            logger[metadataKey: "request.id"] = "7"
            logger.error("failed\n", error: Failure(), metadata: ["level": "x", "a b=\n": "c d"])
        }
        #expect(
            try #require(written.first).hasSuffix(
                #"level=error node=n1 msg="failed\n" _level=x a_b__="c d" error=Failure() request.id=7"#
                    + "\n"
            )
        )
    }
}
