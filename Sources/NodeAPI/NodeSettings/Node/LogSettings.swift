public import MartletNodeRuntime

/// The level and format of a node's log.
public struct LogSettings: Sendable, Equatable {
    public var level = LogLevel.info
    public var format = LogFormat.text

    public init() {}

    /// Parses the values of `--log-level` and `--log-format`; nil keeps the default.
    public init(level: String?, format: String?) throws(CLIError) {
        func flag(_ setting: Setting, _ text: String?) -> SettingValue? {
            text.map { SettingValue(text: $0, spelling: setting.flag, origin: .flag) }
        }
        try self.init(flag(.logLevel, level), flag(.logFormat, format))
    }

    init(_ level: SettingValue?, _ format: SettingValue?) throws(CLIError) {
        // etcd has higher levels, and another name for text.
        if let level {
            self.level =
                ["dpanic", "panic", "fatal"].contains(level.text) ? .error : try level.word()
        }
        if let format { self.format = format.text == "console" ? .text : try format.word() }
    }

    public func open(node: String) -> Log { Log(node: node, level: level, format: format) }
}
